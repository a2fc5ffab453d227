import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Certificate } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import type { Body, Entry } from "../../../../node/src/consensus/state/entry.ts";
import { type Hash, noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import { boot, type Replica } from "../../../../node/src/consensus/state/replica.ts";
import type { Snapshot } from "../../../../node/src/consensus/state/snapshot.ts";
import { trackLastSigned } from "../../../../node/src/runtime/backup/lastSigned.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";
import { createCertificates } from "../../../../node/src/runtime/proofs/certificates.ts";
import {
  type CommitEvents,
  createReplicated,
} from "../../../../node/src/runtime/state/replicated.ts";
import type { StoreFiles } from "../../../../node/src/runtime/state/storeFiles.ts";
import { noBytes, singleKey, toBytes } from "../../../../node/src/store/bytes.ts";
import { encodeStore } from "../../../../node/src/store/snapshot.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { isLost } from "../../../../node/src/store/storedValues.ts";
import { encodeWrites, type SpaceName, type Write } from "../../../../node/src/store/writes.ts";
import { createLosableValues } from "../../../support/losableValues.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { cluster, recoverCheckpointSigner } from "../../../support/signedCheckpoints.ts";
import { storeOptions } from "../../../support/storeCommands.ts";
import { makeBoot, makeEntries, makeSetup } from "../../consensus/support.ts";

type Disk = {
  entries: Entry[];
  snapshot?: Snapshot;
  file?: Uint8Array;
  durable?: Replica["durable"];
};

const ignore = () => undefined;
const events: CommitEvents = {
  onOutcome: ignore,
  onStateHashed: ignore,
  onDivergence: ignore,
  onApplied: ignore,
};
const view = { view: { beginnings: [noHash] }, block: { number: 1n } } as unknown as ChainView;

/** A member without consensus. Like a real one without a quorum, it does not apply the log that it finds. */
async function startMember(disk: Disk) {
  const { entries } = disk;
  const { values, lostKeys } = createLosableValues();
  const files = { values, read: ignore, noteRestored: ignore } as unknown as StoreFiles;
  const replicated = createReplicated({ ...storeOptions, files });
  if (disk.snapshot !== undefined) await replicated.restore(disk.snapshot);
  const replica = () => ({
    ...boot(makeSetup(makeBoot(0)), { promised: null, snapshot: null, entries }, 0),
    ...(disk.durable && { durable: disk.durable }),
  });
  let certificate: Certificate | null = null;
  const lastSigned = trackLastSigned({
    replicated,
    replica,
    certificates: {
      ...createCertificates({ replica, recoverCheckpointSigner, cluster }),
      newest: async () => certificate,
    },
    chainView: () => ({ view }),
    lastSignedFile: {
      read: () => disk.file ?? null,
      write: async (file) => void Object.assign(disk, { file }),
    },
    nowMs: () => 0,
    log: recordingLog().log,
  });

  function commit(body: Body, onStateHashed = events.onStateHashed): void {
    entries.push(...makeEntries([[1, body]], entries.at(-1)));
    replicated.commit(entries.slice(-1), { ...events, onStateHashed });
  }

  const write = (change: Write) =>
    commit({ kind: "command", payload: encodeWrites([change], storeOptions.sha256) });

  return {
    lostKeys,
    put: (space: SpaceName, key: string, value: string) =>
      write({
        kind: "put",
        space,
        key: toBytes(key),
        value: toBytes(value),
        lease: noBytes,
        salt: storeOptions.makeSalt(),
      }),
    remove: (space: SpaceName, key: string) =>
      write({ kind: "delete", space, ...singleKey(toBytes(key)) }),
    compact: () => write({ kind: "compact", revision: entries.length + 1 }),
    /** @returns a function that delivers the signatures */
    async mark() {
      const stateHash = await new Promise<Hash>((resolve) =>
        commit({ kind: "mark" }, (_index, hash) => resolve(hash)),
      );
      const checkpoint = { beginning: noHash, logRoot: noHash, index: entries.length, stateHash };
      return () => {
        certificate = { checkpoint, signatures: [] };
        return lastSigned.save();
      };
    },
    async takeSnapshot() {
      const state = replicated.read((store, moment) => finish(encodeStore(store, moment)));
      await lastSigned.save();
      disk.snapshot = { at: replica().log.last, state } as Snapshot;
    },
    async readSigned() {
      const state = await lastSigned.list(function* () {
        yield;
      });
      return Object.fromEntries(
        (["system", "data"] as const).flatMap((space) =>
          state[space].map((record) => [
            `${space} ${record.key}`,
            isLost(record) ? null : record.value,
          ]),
        ),
      );
    },
  };
}

const action = fc.record({
  kind: fc.constantFrom("put", "put", "put", "remove", "compact", "mark", "sign", "takeSnapshot"),
  space: fc.constantFrom("data", "system"),
  key: fc.constantFrom("a", "b", "c"),
});

test("the last signed state survives any later writes, compactions and snapshots, and a restart", async () => {
  const property = fc.property(
    fc.array(action, { minLength: 15, maxLength: 50 }),
    async (actions) => {
      const disk: Disk = { entries: [] };
      const member = await startMember(disk);
      const current = new Map<string, string>();
      const mark = async () => ({ sign: await member.mark(), state: Object.fromEntries(current) });
      let signed = await mark();
      let unsigned: (typeof signed)[] = [];
      await signed.sign();
      for (const [index, { kind, space, key }] of actions.entries()) {
        if (kind === "put") current.set(`${space} ${key}`, String(index));
        if (kind === "remove") current.delete(`${space} ${key}`);
        if (kind === "mark") unsigned = [...unsigned.slice(-3), await mark()];
        else if (kind === "sign") {
          signed = unsigned.shift() ?? signed;
          await signed.sign();
        } else await member[kind](space, key, String(index));
      }
      expect(await member.readSigned()).toEqual(signed.state);
      expect(await (await startMember(disk)).readSigned()).toEqual(signed.state);
    },
  );
  await fc.assert(property, { numRuns: 60 });
});

test("a signed value that could not be saved before its compaction counts as lost", async () => {
  const disk: Disk = { entries: [] };
  const member = await startMember(disk);
  for (const key of ["a", "b"]) member.put("data", key, "signed");
  await (await member.mark())();
  member.remove("data", "a");
  member.put("data", "b", "later");
  member.compact();
  member.lostKeys.add("a");
  await member.takeSnapshot();
  expect(await (await startMember(disk)).readSigned()).toEqual({
    "data a": null,
    "data b": "signed",
  });
});

test("a damaged file or a shortened log is refused, and never gives another state", async () => {
  const disk: Disk = { entries: [] };
  const member = await startMember(disk);
  member.put("data", "a", "1");
  await (await member.mark())();
  const read = async (change: Partial<Disk>) =>
    (await startMember({ ...disk, ...change })).readSigned();
  await expect(read({ entries: [] })).rejects.toThrow("no longer has the state");
  await expect(read({ file: Buffer.alloc(99, 7) })).rejects.toThrow("has not seen a checkpoint");
});

test("a saved value that is damaged counts as lost, and the other keys are exported", async () => {
  const disk: Disk = { entries: [] };
  const member = await startMember(disk);
  for (const key of ["a", "b"]) member.put("data", key, `signed ${key}`);
  await (await member.mark())();
  for (const key of ["a", "b"]) member.remove("data", key);
  member.compact();
  await member.takeSnapshot();
  const file = Buffer.from(disk.file ?? []);
  file.write("S", file.indexOf("signed a"));
  const restarted = await startMember({ ...disk, file });
  expect(await restarted.readSigned()).toEqual({ "data a": null, "data b": "signed b" });
});

test.for([
  { lastIndex: 0, state: "lacks it" },
  { lastIndex: 9, state: "still has a former leader's longer log" },
])("a signed entry is not saved while the disk $state", async ({ lastIndex }) => {
  const disk: Disk = {
    entries: [],
    durable: { promisedTerm: term(1), lastIndex, lastHash: noHash },
  };
  const sign = await (await startMember(disk)).mark();
  await sign();
  expect(disk.file).toBeUndefined();
  delete disk.durable;
  await sign();
  expect(disk.file).toBeDefined();
});

test("a signed entry that a cold start has dropped is not saved again", async () => {
  const disk: Disk = { entries: [] };
  const first = await startMember(disk);
  first.put("system", "a", "old");
  for (const key of ["b", "c"]) first.put("data", key, "old");
  await (await first.mark())();
  disk.entries.length = 0;
  const second = await startMember(disk);
  delete disk.file;
  for (const value of ["old", "new"]) second.put("system", "a", value);
  await second.takeSnapshot();
  expect(disk.file).toBeUndefined();
});
