/**
 * Stores files in a Kubo node, through its RPC API. The files are pinned, so that Kubo never garbage-collects them.
 *
 * Safety assumes: nothing about the Kubo node. Its data is verified like data from disk, and a response longer than
 * requested is rejected.
 *
 * @see https://docs.ipfs.tech/reference/kubo/rpc/
 */
import { unescape as percentDecoded } from "node:querystring";
import { Readable } from "node:stream";
import { getErrorMessage } from "../../errors.ts";
import { openRequest } from "../../lib/httpRequest.ts";
import { readResponseBody, waitForResponse } from "../../lib/httpResponse.ts";
import { chunkSize, cid as cidSchema, maxChildrenPerNode } from "../../services/cid.ts";
import type { FileStore } from "./files.ts";
import { partBytes } from "./parts.ts";

/** Shorter than the timeout between members, so that a requesting member still receives the reason for the failure. */
const requestTimeoutMs = 20_000;

/** Sets every option that affects the CID, because the Kubo node may have different defaults. */
const cidOptions = {
  "cid-version": "1",
  "raw-leaves": "true",
  hash: "sha2-256",
  trickle: "false",
  chunker: `size-${chunkSize}`,
  "max-file-links": String(maxChildrenPerNode),
};

/** @param url the http origin of its API, with user and password if it has `API.Authorizations` */
export function createKuboFileStore(url: string): FileStore {
  const { origin, username, password } = new URL(url);
  const login = Buffer.from(percentDecoded(`${username}:${password}`)).toString("base64");
  const headers = username + password === "" ? {} : { authorization: `Basic ${login}` };
  const call = (command: string, query: Readonly<Record<string, string>>, form?: FormData) =>
    callKubo(`${origin}/api/v0/${command}?${new URLSearchParams(query)}`, headers, form);
  const has = async (cid: string) =>
    (await call("pin/ls", { arg: cidSchema.parse(cid), type: "recursive" })).succeeded;
  return {
    has,
    listUnmasked: async () => [],
    async readPart(cid, offset) {
      // Check first that the file is pinned. Otherwise Kubo would search the whole IPFS network for a missing file.
      if (offset === 0 && !(await has(cid))) return null;
      const range = { offset: String(offset), length: String(partBytes) };
      const { succeeded, bytes } = await call("cat", { arg: cid, offline: "true", ...range });
      if (succeeded) return bytes;
      // Some Kubo nodes refuse to read at the end of a file. If a part is really missing, verification of the whole
      // file fails.
      return offset === 0 ? null : new Uint8Array(0);
    },
    async write(cid, parts) {
      const form = new FormData();
      form.set("file", new Blob(parts as Uint8Array<ArrayBuffer>[]));
      const { succeeded, bytes } = await call(
        "add",
        { ...cidOptions, pin: "true", quieter: "true" },
        form,
      );
      if (succeeded && (await has(cid))) return;
      throw new Error(
        `the Kubo node of IPFS_API_URL failed to store ${cid}: ${Buffer.from(bytes)}`,
      );
    },
    async delete(cid) {
      await call("pin/rm", { arg: cidSchema.parse(cid) });
    },
  };
}

type KuboResponse = { readonly succeeded: boolean; readonly bytes: Uint8Array };

/** @throws Error if the Kubo node is unreachable */
async function callKubo(
  url: string,
  headers: Readonly<Record<string, string>>,
  form?: FormData,
): Promise<KuboResponse> {
  const encoded = new Response(form);
  const signal = AbortSignal.timeout(requestTimeoutMs);
  const request = openRequest(new URL(url), {
    method: "POST",
    headers: {
      ...headers,
      ...Object.fromEntries(encoded.headers),
      // A new connection for each call, because the Kubo node may be closing an idle one.
      connection: "close",
    },
    signal,
  });
  Readable.from(encoded.body ?? []).pipe(request);
  const response = await waitForResponse(request).catch((error: Error) => {
    throw unreachableError(getErrorMessage(signal.aborted ? signal.reason : error), error);
  });
  // The body is cut off if the Kubo node finds that a block is missing.
  const bytes = await readResponseBody(response, partBytes).catch(() => null);
  const { statusCode = 0 } = response;
  const isOk = statusCode >= 200 && statusCode < 300;
  // Kubo responds with 500 if it cannot execute a command.
  if (!isOk && statusCode !== 500) throw unreachableError(`it responded with status ${statusCode}`);
  return { succeeded: isOk && bytes !== null, bytes: bytes ?? new Uint8Array(0) };
}

export class KuboUnreachableError extends Error {}

const unreachableError = (reason: string, cause?: Error) =>
  new KuboUnreachableError(`the Kubo node of IPFS_API_URL is unreachable: ${reason}`, { cause });
