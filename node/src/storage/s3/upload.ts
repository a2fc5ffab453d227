/**
 * Uploads a stream of unknown length. A short stream takes one request, and a longer one is a multipart upload. Two
 * parts are in memory: one is being sent while the next is filled.
 */
import { createHash } from "node:crypto";
import { createPayload, type Payload, type S3Response, type SendRequest } from "./request.ts";
import { escapeText, readText } from "./xml.ts";

export type UploadOptions = {
  readonly send: SendRequest;
  readonly key: string;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Determines the size of the parts. The stream may be much longer or shorter. */
  readonly expectedBytes: number;
  /** Whether the store lists the object. No earlier object may have had its key. */
  readonly isStored: () => Promise<boolean>;
  readonly signal: AbortSignal;
};

type Part = Payload & { readonly isLast: boolean };

const mebibyte = 1_048_576;
const partBytesMin = 8 * mebibyte;
const abortMsMax = 10_000;

export async function uploadObject(options: UploadOptions): Promise<void> {
  const { send, key, chunks, expectedBytes, signal } = options;
  await using parts = splitIntoParts(chunks, expectedBytes, signal);
  const { value: first } = await parts.next();
  if (first?.isLast === false) return await uploadInParts(options, first, parts);
  const payload = first ?? createPayload("");
  requireEtag(await send({ operation: "PutObject", method: "PUT", key, payload, signal }));
}

/**
 * S3 allows 10,000 parts. Some stores require parts of equal size, so the size grows only for a stream that is longer
 * than expected. In the end there is room for seven times the expected size, and for at least 280 GiB.
 */
export function choosePartBytes(partNumber: number, expectedBytes: number): number {
  const bytes = Math.max(partBytesMin, Math.ceil(expectedBytes / 5_000 / mebibyte) * mebibyte);
  return bytes * 2 ** Math.max(0, Math.ceil(partNumber / 1_000) - 6);
}

export async function abortUpload(
  send: SendRequest,
  { key, uploadId }: { readonly key: string; readonly uploadId: string },
  signal: AbortSignal,
): Promise<void> {
  const query = { uploadId };
  await send({ operation: "AbortMultipartUpload", method: "DELETE", key, query, signal });
}

async function uploadInParts(
  { send, key, isStored, signal: callerSignal }: UploadOptions,
  first: Part,
  parts: AsyncIterator<Part, undefined>,
): Promise<void> {
  const ended = new AbortController();
  const signal = AbortSignal.any([callerSignal, ended.signal]);
  const created = await send({
    operation: "CreateMultipartUpload",
    method: "POST",
    key,
    query: { uploads: "" },
    expectedElement: "UploadId",
    signal,
  });
  const uploadId = readText(created.xml, "UploadId");

  async function sendPart(payload: Part, partNumber: number): Promise<string> {
    const query = { partNumber: String(partNumber), uploadId };
    const request = { operation: "UploadPart", method: "PUT", key, query, payload } as const;
    const etag = escapeText(requireEtag(await send({ ...request, signal })));
    return `<Part><PartNumber>${partNumber}</PartNumber><ETag>${etag}</ETag></Part>`;
  }

  try {
    const sent: string[] = [];
    for (let part: Part | undefined = first; part !== undefined;) {
      const [element, next]: [string, IteratorResult<Part, undefined>] = await Promise.all([
        sendPart(part, sent.length + 1),
        parts.next(),
      ]);
      sent.push(element);
      part = next.value;
    }
    await send({
      operation: "CompleteMultipartUpload",
      method: "POST",
      key,
      query: { uploadId },
      payload: createPayload(`<CompleteMultipartUpload>${sent.join("")}</CompleteMultipartUpload>`),
      expectedElement: "CompleteMultipartUploadResult",
      isSlow: true,
      signal,
    }).catch(async (error: unknown) => {
      // If only the response was lost, some stores refuse the retry with NoSuchUpload.
      if (!(await isStored().catch(() => false))) throw error;
    });
  } catch (error) {
    ended.abort();
    // If this fails too, the pruning after the next good backup removes the parts.
    await abortUpload(send, { key, uploadId }, AbortSignal.timeout(abortMsMax)).catch(() => null);
    throw error;
  }
}

/** A part's bytes are overwritten by the part after next. Each chunk is hashed as it arrives, so no step takes long. */
async function* splitIntoParts(
  chunks: AsyncIterable<Uint8Array>,
  expectedBytes: number,
  signal: AbortSignal,
): AsyncGenerator<Part, undefined> {
  const buffers: Buffer[] = [];

  function beginPart(number: number) {
    const bytes = choosePartBytes(number, expectedBytes);
    const used = buffers[number % 2];
    const buffer = used?.length === bytes ? used : Buffer.allocUnsafeSlow(bytes);
    buffers[number % 2] = buffer;
    return { number, buffer, length: 0, sha256: createHash("sha256"), md5: createHash("md5") };
  }

  function endPart(isLast: boolean): Part {
    const bytes = part.buffer.subarray(0, part.length);
    return { bytes, sha256: part.sha256.digest("hex"), md5: part.md5.digest("base64"), isLast };
  }

  let part = beginPart(1);
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    for (let offset = 0; offset < chunk.length;) {
      if (part.length === part.buffer.length) {
        yield endPart(false);
        part = beginPart(part.number + 1);
      }
      const piece = chunk.subarray(offset, offset + part.buffer.length - part.length);
      part.buffer.set(piece, part.length);
      part.sha256.update(piece);
      part.md5.update(piece);
      part.length += piece.length;
      offset += piece.length;
    }
  }
  yield endPart(true);
}

function requireEtag({ etag }: S3Response): string {
  if (etag !== undefined) return etag;
  throw new Error("the response to an upload has no ETag; check BACKUP_S3_ENDPOINT");
}
