/** Encodes a state as a backup file (format.ts), as fast as its reader takes it. */
import { createHash } from "node:crypto";
import { noBytes } from "../../store/bytes.ts";
import { writer, writtenSoFar } from "../../store/codec.ts";
import { writeRecord } from "../../store/snapshot.ts";
import type { Sha256 } from "../../store/stateTree.ts";
import type { Steps } from "../../store/steps.ts";
import { loadAhead, needsLoading } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { hashValue } from "../../store/writes.ts";
import { clientWork } from "../lib/clientWork.ts";
import { type BackupHeader, encodeFrame, frameKinds, magic, withheldKeys } from "./format.ts";

export type BackupContent = {
  readonly header: BackupHeader;
  readonly system: readonly Version[];
  readonly data: readonly Version[];
  /** The uploaded files, each with its verified content. */
  readonly files: AsyncIterable<{ readonly name: string; readonly parts: readonly Uint8Array[] }>;
  readonly sha256: Sha256;
};

/** Hashing and encrypting a frame of this size takes about a millisecond. */
const frameBytes = 131_072;
/** Records encoded per step, which takes about 0.1 ms. */
const recordsAtOnce = 128;

/** @throws ValueUnavailableError */
export async function* writeBackup(content: BackupContent): AsyncGenerator<Uint8Array, void> {
  const hash = createHash("sha256");
  for await (const chunk of writeContent(content)) {
    hash.update(chunk);
    yield chunk;
  }
  yield encodeFrame(frameKinds, "end", hash.digest());
}

async function* writeContent(content: BackupContent): AsyncGenerator<Uint8Array, void> {
  const { header, system, data, files, sha256 } = content;
  const isWithheld = ({ key }: Version) => withheldKeys.includes(key);
  const withheld = system.filter(isWithheld).map((record) => {
    const value = hashValue({ salt: record.salt, value: record.value ?? noBytes }, sha256);
    return { ...record, salt: noBytes, value };
  });
  yield Buffer.from(magic);
  yield encodeFrame(frameKinds, "header", JSON.stringify(header));
  yield* writeList("withheld", withheld);
  yield* writeList(
    "system",
    system.filter((record) => !isWithheld(record)),
  );
  yield* writeList("data", data);
  for await (const { name, parts } of files) {
    yield encodeFrame(frameKinds, "file", name);
    for (const part of parts) {
      for (let offset = 0; offset < part.length; offset += frameBytes) {
        const content = part.subarray(offset, offset + frameBytes);
        yield await clientWork.runLater(() => encodeFrame(frameKinds, "part", content));
      }
    }
  }
}

async function* writeList(
  kind: "withheld" | "system" | "data",
  records: readonly Version[],
): AsyncGenerator<Uint8Array, void> {
  const output = writer();
  let index = 0;

  function* fillFrame(): Steps<void> {
    output.length = 0;
    for (let record = records[index]; record !== undefined; record = records[index]) {
      if (needsLoading(record)) yield* loadAhead(records, index);
      writeRecord(output, record);
      index += 1;
      if (output.length >= frameBytes) return;
      if (index % recordsAtOnce === 0) yield;
    }
  }

  while (index < records.length) {
    await clientWork.runSteps(fillFrame());
    // The reader hashes and encrypts the frame at once, so each frame waits for a new turn of the event loop.
    yield await clientWork.runLater(() => encodeFrame(frameKinds, kind, writtenSoFar(output)));
  }
}
