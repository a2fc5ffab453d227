/** Encodes a state as a backup file (format.ts), as fast as its reader takes it. */
import { createHash } from "node:crypto";
import { type Bytes, noBytes } from "../../store/bytes.ts";
import { writer, writtenSoFar } from "../../store/codec.ts";
import { isPrivateRecord } from "../../store/privateKeys.ts";
import { writeRecord } from "../../store/snapshot.ts";
import type { Sha256 } from "../../store/stateTree.ts";
import type { Steps } from "../../store/steps.ts";
import { isLost, loadAhead, needsLoading, type StoredVersion } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { hashValue } from "../../store/writes.ts";
import { clientWork } from "../lib/clientWork.ts";
import {
  type BackupHeader,
  encodeFrame,
  frameKinds,
  magic,
  privateMagic,
  withheldKeys,
} from "./format.ts";
import { type PrivateRecords, writePrivateRecords } from "./privateRecords.ts";
import type { Sealer } from "./privateSeal.ts";

export type BackupContent = {
  readonly header: BackupHeader;
  readonly system: readonly Version[];
  readonly data: readonly Version[];
  /** Absent if the state has no private records. */
  readonly sealed?: { readonly records: PrivateRecords; readonly sealer: Sealer } | undefined;
  /** The uploaded files, each with its verified content. */
  readonly files: AsyncIterable<{ readonly name: string; readonly parts: readonly Uint8Array[] }>;
  readonly sha256: Sha256;
  /** Receives each key whose value no member supplies. It may throw to end the backup. */
  readonly onLost: (record: Version) => void;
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
  const { header, system, data, sealed, files, sha256 } = content;
  const isWithheld = ({ key }: Version) => withheldKeys.includes(key);
  const withhold = (records: readonly Version[]) =>
    clientWork.runSteps(replaceByHashes(records, sha256));
  yield Buffer.from(sealed === undefined ? magic : privateMagic);
  yield encodeFrame(frameKinds, "header", JSON.stringify(header));
  yield* writeList("withheld", await withhold(system.filter(isWithheld)));
  if (sealed !== undefined) {
    const hidden = sealed.records.system.filter(({ key }) => !isPrivateRecord("system", key));
    yield* writeList("hidden", await withhold(hidden));
    yield* writePrivateRecords(sealed.records, sealed.sealer, sha256);
  }
  yield* writeList(
    "system",
    system.filter((record) => !isWithheld(record)),
  );
  const lost: Version[] = [];
  yield* writeList("data", data, (record) => {
    content.onLost(record);
    lost.push(replaceValue(record, record.valueHash));
  });
  yield* writeList("lost", lost);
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

function* replaceByHashes(records: readonly Version[], sha256: Sha256): Steps<readonly Version[]> {
  const replaced: Version[] = [];
  for (const record of records) {
    const valueHash = hashValue({ salt: record.salt, value: record.value ?? noBytes }, sha256);
    if (replaced.push(replaceValue(record, valueHash)) % recordsAtOnce === 0) yield;
  }
  return replaced;
}

/** A copy without the salt. It does not read the record's own value. */
function replaceValue(record: Version, value: Bytes): Version {
  const { key, createRevision, modRevision, version, lease } = record;
  return {
    key,
    createRevision,
    modRevision,
    version,
    lease,
    salt: noBytes,
    value,
    previous: null,
  };
}

async function* writeList(
  kind: "withheld" | "hidden" | "system" | "data" | "lost",
  records: readonly Version[],
  onLost?: (record: StoredVersion) => void,
): AsyncGenerator<Uint8Array, void> {
  const output = writer();
  let index = 0;

  /** The members have been asked for all values before this index, so a lost one among them is not requested again. */
  let loadedEnd = 0;

  function* fillFrame(): Steps<void> {
    output.length = 0;
    for (let record = records[index]; record !== undefined; record = records[index]) {
      const isKnownLost = index < loadedEnd && isLost(record);
      if (!isKnownLost && needsLoading(record)) loadedEnd = yield* loadAhead(records, index);
      if (onLost !== undefined && isLost(record)) onLost(record);
      else writeRecord(output, record);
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
