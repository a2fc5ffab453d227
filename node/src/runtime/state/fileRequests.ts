/**
 * Requests between members about the store's files. These are service messages.
 * A request begins with its kind (1 byte):
 *
 * 1. a piece of a file: name, offset (6), length (4), hash. The response is 1 and the bytes, or 0.
 * 2. values: for each its key and mod revision (6). The response has salt ‖ value for each, or an empty text.
 * 3. whether the disk has free space. The response is 1 or 0, then 1 if space is being reclaimed or else 0, and the
 *    spare bytes (6).
 * 4. which batches of a restore are verified on the disk. The response has their revisions (6 each).
 *
 * Texts follow their length (4).
 */
import type { Boot } from "../../consensus/state/ids.ts";
import { toBytes } from "../../store/bytes.ts";
import {
  isFullyRead,
  type Reader,
  reader,
  readNumber,
  readText,
  type Writer,
  writeBytes,
  writeNumber,
  writer,
  writeText,
  writtenSoFar,
} from "../../store/codec.ts";
import { findVersion, type Keyspace } from "../../store/keyspace.ts";
import { StoredVersion } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import type { Peers } from "../ports.ts";
import { limitPieces } from "./pieceWindow.ts";
import type { DiskRoom, FetchPiece, FetchValues, StoreFiles } from "./storeFiles.ts";

/** A service name whose messages the node handles itself. */
export const filesService = "dstack-cluster-files";

const kinds = { piece: 1, values: 2, freeSpace: 3, verifiedBatches: 4 } as const;
/** Keys can be as long as values, so the total size of the keys in a request is limited too. */
const keyBytesMax = 65_536;
const pieceMsMax = 10_000;
/** A client may wait for the value, and the next member must be asked in time. */
const valuesMsMax = 2_000;
const freeSpaceMsMax = 1_000;
const spareBytesMax = 2 ** 48 - 1;

/** @throws Error if the request is malformed */
export async function handleFileRequest(
  payload: Uint8Array,
  { files, data }: { readonly files: StoreFiles; readonly data: Keyspace },
): Promise<Uint8Array> {
  const input = reader(payload);
  const kind = readNumber(input, 1);
  if (kind === kinds.freeSpace) return encodeRoom(await files.measureRoom());
  if (kind === kinds.verifiedBatches) return encodeRevisions(files.staged.verified());
  if (kind === kinds.values) return encodeValues(readRequestedVersions(input, data), files);
  const name = readText(input);
  const [offset, length, hash] = [readNumber(input, 6), readNumber(input, 4), readText(input)];
  if (kind !== kinds.piece || !isFullyRead(input)) throw new Error("expected a request for files");
  const piece = await files.readPiece({ name, offset, length, hash });
  return piece === null ? Uint8Array.of(0) : Buffer.concat([Uint8Array.of(1), piece]);
}

function encodeRoom({ level, spareBytes }: DiskRoom): Uint8Array {
  const output = writer();
  writeNumber(output, Number(level === "free"), 1);
  writeNumber(output, Number(level === "reclaiming"), 1);
  writeNumber(output, Math.min(Math.floor(spareBytes), spareBytesMax), 6);
  return writtenSoFar(output);
}

function decodeRoom(body: Uint8Array): DiskRoom {
  if (body[0] !== 1) return { level: body[1] === 1 ? "reclaiming" : "full", spareBytes: 0 };
  return { level: "free", spareBytes: readNumber(reader(body.subarray(2)), 6) };
}

function encodeRevisions(revisions: Iterable<number>): Uint8Array {
  const output = writer();
  for (const revision of revisions) writeNumber(output, revision, 6);
  return writtenSoFar(output);
}

function readRequestedVersions(input: Reader, data: Keyspace): (Version | null)[] {
  const requested: (Version | null)[] = [];
  while (!input.failed && !isFullyRead(input)) {
    requested.push(findVersion(data, toBytes(readText(input)), readNumber(input, 6)));
  }
  if (input.failed) throw new Error("expected a request for values");
  return requested;
}

async function encodeValues(requested: readonly (Version | null)[], files: StoreFiles) {
  const valuesByVersion = new Map<Version, Uint8Array>();
  const stored = requested.filter((version) => version instanceof StoredVersion);
  await files.readValues(stored, (version, bytes) =>
    valuesByVersion.set(version, Uint8Array.from(bytes)),
  );
  const output = writer();
  for (const version of requested) {
    if (version instanceof StoredVersion) {
      const bytes = valuesByVersion.get(version) ?? new Uint8Array();
      writeNumber(output, bytes.length, 4);
      writeBytes(output, bytes);
    } else writeText(output, (version?.salt ?? "") + (version?.value ?? ""));
  }
  return writtenSoFar(output);
}

export type FileClient = {
  fetchPieceFrom(member: Boot): FetchPiece;
  readonly fetchValues: FetchValues;
  /** @returns null if the member does not respond */
  measureRoom(member: Boot): Promise<DiskRoom | null>;
  /** @returns null if the member does not respond */
  listVerifiedBatches(member: Boot): Promise<ReadonlySet<number> | null>;
};

/** @param listConnectedMembers the members that are connected */
export function createFileClient(
  peers: () => Peers | null,
  listConnectedMembers: () => readonly Boot[],
): FileClient {
  async function send(member: Boot, request: Writer, msMax: number): Promise<Uint8Array | null> {
    const payload = writtenSoFar(request);
    const response = await peers()
      ?.request(member, { kind: "service", service: filesService, payload }, msMax)
      .catch(() => null);
    return response?.kind === "service" ? response.answer : null;
  }

  async function fetchPiece(member: Boot, ...[piece]: Parameters<FetchPiece>) {
    const request = beginRequest("piece");
    writeText(request, piece.name);
    writeNumber(request, piece.offset, 6);
    writeNumber(request, piece.length, 4);
    writeText(request, piece.hash);
    const body = await send(member, request, pieceMsMax);
    return body?.[0] === 1 ? body.subarray(1) : null;
  }

  /** @returns the versions that this member has not supplied */
  async function fetchValuesFrom(member: Boot, ...[versions, onValue]: Parameters<FetchValues>) {
    const missing: StoredVersion[] = [];
    for (let nextIndex = 0; nextIndex < versions.length;) {
      const { request, included } = encodeValuesRequest(versions.slice(nextIndex));
      const body = await send(member, request, valuesMsMax);
      if (body === null) return [...missing, ...versions.slice(nextIndex)];
      const input = reader(body);
      for (const version of included) {
        const length = readNumber(input, 4);
        input.offset += length;
        if (!onValue(version, body.subarray(input.offset - length, input.offset)))
          missing.push(version);
      }
      nextIndex += included.length;
    }
    return missing;
  }

  return {
    fetchPieceFrom: (member) =>
      limitPieces(
        (piece) => fetchPiece(member, piece),
        () => performance.now(),
      ),
    async fetchValues(versions, onValue) {
      let missing = versions;
      for (const member of listConnectedMembers())
        missing = await fetchValuesFrom(member, missing, onValue);
    },
    async listVerifiedBatches(member) {
      const body = await send(member, beginRequest("verifiedBatches"), valuesMsMax);
      const input = body && reader(body);
      return (
        input && new Set(Array.from({ length: input.bytes.length / 6 }, () => readNumber(input, 6)))
      );
    },
    async measureRoom(member) {
      const body = await send(member, beginRequest("freeSpace"), freeSpaceMsMax);
      return body === null ? null : decodeRoom(body);
    },
  };
}

function beginRequest(kind: keyof typeof kinds): Writer {
  const request = writer();
  writeNumber(request, kinds[kind], 1);
  return request;
}

function encodeValuesRequest(versions: readonly StoredVersion[]) {
  const request = beginRequest("values");
  const included: StoredVersion[] = [];
  for (const version of versions) {
    if (included.length > 0 && request.length + version.key.length > keyBytesMax) break;
    writeText(request, version.key);
    writeNumber(request, version.modRevision, 6);
    included.push(version);
  }
  return { request, included };
}
