/**
 * `released/0082f1d0` is a data directory that the code of 0.4.0 wrote, without consensus. Its snapshot has the writes of
 * `plantMarks`. Its log goes on with one more call of the vault, and with the mark that `last-signed` names.
 */
import { cpSync, readFileSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { decodeSignedMark } from "../../node/src/runtime/backup/lastSignedFile.ts";
import {
  encodeRaiseVersion,
  newestVersion,
  readClusterVersion,
} from "../../node/src/stateMachine/clusterVersion.ts";
import { readDamageId } from "../../node/src/storage/damageMark.ts";
import { recordsAt } from "../../node/src/store/snapshot.ts";
import { openDiskMember, runSteps } from "../support/diskMember.ts";
import { temporaryFolder } from "../support/folders.ts";
import { mark, prefix } from "../support/privateState.ts";

function copyReleased(): string {
  const directory = temporaryFolder();
  cpSync(join(import.meta.dirname, "released/0082f1d0"), directory, { recursive: true });
  return directory;
}

test("private state of 0.4.0 opens with its signed hash, and stays whole when the version is raised", async () => {
  const directory = copyReleased();
  const { machine, lines, propose, close } = await openDiskMember(directory);
  onTestFinished(close);
  expect(lines).toEqual([]);
  await runSteps(machine.buildTree());
  const stateHash = Buffer.from(await runSteps(machine.hash()), "latin1").toString("hex");
  const signed = decodeSignedMark(readFileSync(join(directory, "last-signed")));
  expect(`0x${stateHash}`).toBe(signed?.certified.checkpoint.stateHash);

  await propose(encodeRaiseVersion(newestVersion));
  const [store, moment] = [machine.store(), machine.committed()];
  expect(readClusterVersion(store, moment)).toBe(newestVersion);
  const records = [
    ...recordsAt(store.data, moment.data),
    ...recordsAt(store.system, moment.system),
  ];
  const list = (start: string) => records.filter((record) => record?.key.startsWith(start));
  const lease = "\x07".padStart(8, "\0");
  expect(list("dstack-cluster/.private/")).toMatchObject([
    { key: `${prefix}${mark}-lock`, value: `${mark}-holder`, lease },
    { key: `${prefix}${mark}-name`, value: `${mark}-value` },
    { key: `dstack-cluster/.private/tables/vault/items/${mark}-id`, value: `"${mark}-row"` },
    { key: `dstack-cluster/.private/tables/vault/items/${mark}-logged`, value: `"${mark}-later"` },
  ]);
  expect(list(`private/lease/${lease}`)).toMatchObject([{ value: prefix }]);
  expect(list("service/timer/").map((timer) => JSON.parse(timer?.value ?? ""))).toMatchObject([
    { service: "vault", input: `${mark}-id` },
    { service: "vault", input: `${mark}-logged` },
  ]);
});

test("the file last-signed of 0.4.0 reveals that the log was cut", async () => {
  const directory = copyReleased();
  const segment = join(directory, "00000001.segment");
  truncateSync(segment, statSync(segment).size - 5);
  await (await openDiskMember(directory)).close();
  expect(readDamageId(directory)).not.toBeNull();
});
