/**
 * The files in a data directory. Integers are big-endian. CRC is CRC-32 (IEEE 802.3, as in zlib).
 *
 *   lock, lock.holder   see lock.ts
 *   promises            two slots, at 0 and 4096: if one is damaged, the other is still there
 *   snapshot            the latest one; written as `snapshot.new`, then renamed
 *   00000001.segment …  the log; `spare.segment` is prepared for the next one
 *   *.values, *.index   the store, if the snapshot's state is a manifest: see storeFiles/
 *   lost-data.*         empty files that mark the disk as having lost data: see damageMark.ts
 *   omissions.json      the members that cold starts went on without: see omissionsFile.ts
 *   *.damaged           data that recovery could not use, kept for analysis
 *
 * Preamble, at the start of every slot, snapshot and segment, in every version:
 *   magic (8, ASCII)  version (4)  CRC of these 12 (4)
 *
 * Slot:      preamble  generation (6)  term (6)  leader boot key (32)
 *            CRC of the 44 bytes after the preamble (4)
 * Snapshot:  preamble  header length (4)  header (JSON)  state  CRC of all after the preamble (4)
 *            The header has everything except the state, and names the first segment that is
 *            still needed. The state fills the rest of the file.
 * Segment:   preamble  sequence (4)  previous end (4)  marker (4)  CRC of these 12 (4)
 *            frames, then zeros to the end of the file
 * Frame:     marker (4)  body length (4)  CRC of length and body (4)  body
 * Body:      runs: after (6)  count (4), then for each entry: length (4)  hash (32)  bytes
 *            A run replaces all entries of the log after index `after`. It may be empty.
 *
 * Each write makes one frame durable, so a frame is either complete or does not count. Each segment
 * has a random marker, which is never 0. With it, frames can be found after damage, and no client can
 * forge a frame in a payload. `previous end` is the number of valid bytes in the previous segment:
 * nothing before that position may be missing, and after it there may be remains of a failed write.
 *
 * In version 5, a frame's body and a snapshot's state are masked, and begin with their key (16): see mask.ts.
 * Slots always have version 4.
 */
import { dirname } from "node:path";
import { crc32 } from "node:zlib";
import { StorageError } from "./faults.ts";

export const formatVersion = 4;
const maskedFormatVersion = 5;
/** The format of commit d805584. Its logs were written for a different membership contract, so no current cluster can start from them. */
export const legacyFormatVersion = 2;
export const magics = { promises: "dsc-prom", snapshot: "dsc-snap", segment: "dsc-segm" } as const;
type Magic = (typeof magics)[keyof typeof magics];

export const preambleBytes = 16;
const magicBytes = 8;

export function writePreamble(target: Buffer, magic: Magic, isMasked = false): void {
  target.write(magic, 0, "latin1");
  target.writeUInt32BE(isMasked ? maskedFormatVersion : formatVersion, magicBytes);
  target.writeUInt32BE(crc32(target.subarray(0, 12)), 12);
}

/**
 * Returns false when the bytes are not a valid preamble with this magic, which indicates damage.
 *
 * @throws StorageError storage.versionUnknown when the preamble is intact, but has another version
 */
export function readPreamble(
  source: Buffer,
  magic: Magic,
  path: string,
  expected = formatVersion,
): boolean {
  if (source.length < preambleBytes) return false;
  if (source.toString("latin1", 0, magicBytes) !== magic) return false;
  if (source.readUInt32BE(12) !== crc32(source.subarray(0, 12))) return false;
  const version = source.readUInt32BE(magicBytes);
  const newest =
    expected === formatVersion && magic !== magics.promises ? maskedFormatVersion : expected;
  if (version >= expected && version <= newest) return true;
  const supported =
    newest === expected ? `version ${expected}` : `versions ${expected} and ${newest}`;
  const remedy =
    version === legacyFormatVersion
      ? `start a new cluster, and run \`dstack-cluster store restore ${dirname(path)}\`, which carries the counter and its idempotency keys over`
      : "start the release that wrote it";
  throw new StorageError(
    { code: "storage.versionUnknown", path, version, versionSupported: newest },
    `${path} has format version ${version}, and this release supports ${supported} only: ${remedy}`,
  );
}

/** @param source begins with a valid preamble */
export function hasMaskedFormat(source: Buffer): boolean {
  return source.readUInt32BE(magicBytes) === maskedFormatVersion;
}

export const segmentHeaderBytes = preambleBytes + 16;

export type SegmentHeader = {
  /** The segment's number, starting at 1. */
  readonly sequence: number;
  /** Number of valid bytes in the previous segment. */
  readonly previousEnd: number;
  readonly marker: number;
  readonly isMasked: boolean;
};

export function encodeSegmentHeader(header: SegmentHeader): Buffer {
  const bytes = Buffer.alloc(segmentHeaderBytes);
  writePreamble(bytes, magics.segment, header.isMasked);
  bytes.writeUInt32BE(header.sequence, preambleBytes);
  bytes.writeUInt32BE(header.previousEnd, preambleBytes + 4);
  bytes.writeUInt32BE(header.marker, preambleBytes + 8);
  bytes.writeUInt32BE(crc32(bytes.subarray(preambleBytes, preambleBytes + 12)), preambleBytes + 12);
  return bytes;
}

/** @throws StorageError storage.versionUnknown */
export function readSegmentHeader(
  source: Buffer,
  path: string,
  version = formatVersion,
): SegmentHeader | null {
  const isPreamble = readPreamble(source, magics.segment, path, version);
  if (!isPreamble || source.length < segmentHeaderBytes) return null;
  const crc = crc32(source.subarray(preambleBytes, preambleBytes + 12));
  if (source.readUInt32BE(preambleBytes + 12) !== crc) return null;
  return {
    sequence: source.readUInt32BE(preambleBytes),
    previousEnd: source.readUInt32BE(preambleBytes + 4),
    marker: source.readUInt32BE(preambleBytes + 8),
    isMasked: hasMaskedFormat(source),
  };
}

const segmentName = /^([0-9]{8,10})\.segment$/;

export function formatSegmentName(sequence: number): string {
  return `${String(sequence).padStart(8, "0")}.segment`;
}

/** @returns null when this is not the name of a segment */
export function parseSegmentName(name: string): number | null {
  const digits = segmentName.exec(name)?.[1];
  return digits === undefined || formatSegmentName(Number(digits)) !== name ? null : Number(digits);
}
