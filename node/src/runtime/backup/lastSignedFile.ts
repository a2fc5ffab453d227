/**
 * The file `last-signed`, format 1: JSON after its length (4), and then replaced versions. Each has its space (1), the
 * revision that replaced it (6), a record as in store/snapshot.ts, and a text. A record without a salt has only its value's
 * hash. The text is the hash of a value that was copied from a file, and is otherwise empty.
 *
 * The file needs no seal, because the state that is built with it must have the hash that the members signed.
 */
import { hash } from "node:crypto";
import { z } from "zod";
import { type Bytes, noBytes, toBytes } from "../../store/bytes.ts";
import {
  isFullyRead,
  reader,
  readNumber,
  readText,
  writeNumber,
  writer,
  writeText,
  writtenSoFar,
} from "../../store/codec.ts";
import { readRecord, writeRecord } from "../../store/snapshot.ts";
import type { Steps } from "../../store/steps.ts";
import { StoredVersion } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { createLostVersion } from "../state/rebuildState.ts";
import type { MarkedState, Replaced } from "../state/replacedVersions.ts";
import { type BackupHeader, headerSchema } from "./format.ts";
import { replaceValue } from "./writeBackup.ts";

export type SignedMark = MarkedState & Pick<BackupHeader, "certified" | "genesis" | "block">;

const count = z.int().nonnegative();
const headSchema = headerSchema.pick({ certified: true, genesis: true, block: true }).extend({
  format: z.literal(1),
  index: count,
  timeMs: headerSchema.shape.time,
  moment: z.object({ data: count, system: count, compacted: count }),
});
const versionsPerStep = 128;

export function* encodeSignedMark({ replaced, ...head }: SignedMark): Steps<Uint8Array> {
  const output = writer();
  writeText(output, JSON.stringify({ format: 1, ...head }));
  for (const [index, { space, replacedAt, version, valueHash = "" }] of replaced.entries()) {
    writeNumber(output, space === "data" ? 0 : 1, 1);
    writeNumber(output, replacedAt, 6);
    writeRecord(
      output,
      version instanceof StoredVersion ? replaceValue(version, version.valueHash) : version,
    );
    writeText(output, valueHash);
    if (index % versionsPerStep === 0) yield;
  }
  return writtenSoFar(output);
}

/** @returns null if the bytes are damaged, or have a later format */
export function decodeSignedMark(bytes: Uint8Array): SignedMark | null {
  const input = reader(bytes);
  const head = parseHead(readText(input));
  if (head === null) return null;
  const replaced: Replaced[] = [];
  while (!input.failed && !isFullyRead(input)) {
    const space = readNumber(input, 1) === 0 ? "data" : "system";
    const [replacedAt, record] = [readNumber(input, 6), readRecord(input)];
    replaced.push({ space, replacedAt, ...checkValue(record, toBytes(readText(input))) });
  }
  return input.failed ? null : { ...head, replaced };
}

/** The entry that the file names. It has the index twice, which reveals damage. @returns null as `decodeSignedMark` does */
export function decodeSignedEntry(bytes: Uint8Array): Pick<SignedMark, "index" | "timeMs"> | null {
  const head = parseHead(readText(reader(bytes)));
  return head !== null && head.index === head.certified.checkpoint.index ? head : null;
}

/** A damaged value counts as lost, so that the other keys can still be exported. */
function checkValue(record: Version, valueHash: Bytes): Pick<Replaced, "version" | "valueHash"> {
  if (record.salt === "") return { version: createLostVersion(record, record.value ?? noBytes) };
  if (valueHash === "") return { version: record };
  const salted = Buffer.from(record.salt + (record.value ?? ""), "latin1");
  if (hash("sha256", salted, "binary") === valueHash) return { version: record, valueHash };
  return { version: createLostVersion(record, valueHash) };
}

function parseHead(text: string): z.output<typeof headSchema> | null {
  try {
    return headSchema.parse(JSON.parse(text));
  } catch {
    return null;
  }
}
