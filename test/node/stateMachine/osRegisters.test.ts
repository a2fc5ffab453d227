import { expect, test } from "vitest";
import {
  extendsRecord,
  readOsRegisters,
  recordOsRegistersService,
} from "../../../node/src/stateMachine/osRegisters.ts";
import { encodeRequest } from "../../../node/src/stateMachine/request.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import type { BackupCluster } from "../../support/backupCluster.ts";
import { declareBackup, recoverFrom } from "../../support/declaredRecovery.ts";
import { createPrivateCluster, plantMarks } from "../../support/privateState.ts";

const image = { osImageHash: "05", isPinned: true };
const registers = { MRTD: ["0a"], RTMR1: ["01"], RTMR2: ["02"] };

function record({ commit }: BackupCluster, added = registers): void {
  const command = JSON.stringify({ ...image, registers: added });
  const author = { caller: null, idempotencyKey: null };
  commit(encodeRequest({ ...author, service: recordOsRegistersService, command }));
}

function readRecord({ read }: BackupCluster) {
  return read((_store, _moment, lookup) => readOsRegisters(lookup, image));
}

test("a record of version 1 is read", () => {
  const stored = toBytes('{"MRTD":["0a"],"RTMR1":["01"],"RTMR2":["02"]}');
  const lookup = (key: string) => (key === "memberFormats/os/1/pinned/05" ? stored : null);
  expect(readOsRegisters(lookup, image)).toEqual(registers);
});

test("a host that keeps changing its member's memory displaces no value, and blocks no other register", () => {
  const cluster = createPrivateCluster();
  const sizes = Array.from({ length: 40 }, (_, size) => `${size}`);
  for (const size of sizes) record(cluster, { ...registers, RTMR1: [size] });
  expect(readRecord(cluster)).toEqual({ ...registers, RTMR1: sizes.slice(0, 32) });
  expect(extendsRecord(readRecord(cluster), registers)).toBe(false);
  expect(extendsRecord(readRecord(cluster), { ...registers, MRTD: ["0b"] })).toBe(true);
});

test("the record is written while the disks are full", () => {
  const cluster = createPrivateCluster({ areDisksFull: () => true });
  record(cluster);
  expect(readRecord(cluster)).toEqual(registers);
});

test.for([true, false])(
  "a restore brings the record only from a signed backup: %s",
  async (isSigned) => {
    const old = createPrivateCluster();
    record(old);
    if (isSigned) await plantMarks(old);
    const next = createPrivateCluster();
    await next.restore(await old.backUp());
    expect(readRecord(next).MRTD).toEqual(isSigned ? registers.MRTD : []);
  },
);

test("a recovery brings the record, even without private state", async () => {
  const old = createPrivateCluster();
  record(old);
  const file = await old.backUp();
  const declared = await declareBackup(file);
  const next = createPrivateCluster({ recovery: () => declared });
  await recoverFrom(next, file);
  expect(readRecord(next)).toEqual(registers);
});
