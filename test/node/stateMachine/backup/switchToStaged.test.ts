/** Logs and snapshots hold staged batches, so these bytes must give the same store in every later release. */
import { expect, test } from "vitest";
import {
  isSwitchDue,
  switchToStaged,
} from "../../../../node/src/stateMachine/backup/switchToStaged.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { type Keyspace, put } from "../../../../node/src/store/keyspace.ts";
import { recordsAt } from "../../../../node/src/store/snapshot.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { currentMoment, emptyStore } from "../../../../node/src/store/store.ts";
import { openStagedValues } from "../../../../scripts/store/directoryValues.ts";

const [salt, valueHash] = [`00000010 ${"73".repeat(16)}`, `00000020 ${"68".repeat(32)}`];
const layout1 = `00000000000f 00000064 0000013c
  01 0000000173 000000000007 000000000008 000000000002 00000000 ${salt} 01 0000000131
  03 0000000177 000000000007 000000000007 000000000001 00000000 00000000 01 ${valueHash}
  02 000000016c 000000000004 000000000004 000000000001 00000000 00000000 01 ${valueHash}
  00 0000000161 000000000002 000000000003 000000000002 00000000 ${salt} 01 0000000132
  04 0000000162 000000000008 000000000009 000000000002 00000000 00000000 01 ${valueHash} 0000012c`;

const list = (space: Keyspace) =>
  [...recordsAt(space, Infinity)].filter((record) => record !== null);

test("the switch turns a batch of layout 1 into keys, without reading its file", () => {
  const store = emptyStore();
  store.data.revision = 5;
  const batch = Buffer.from(layout1.replaceAll(/\s/g, ""), "hex").toString("latin1");
  const internal = { "restore/staged/0000000000000000": batch, "restore/switch": "" };
  for (const [key, value] of Object.entries(internal))
    put(
      store.system,
      { key: toBytes(key), value: toBytes(value), lease: noBytes, salt: noBytes },
      15,
    );
  expect(isSwitchDue(store)).toBe(true);
  finish(switchToStaged(store, openStagedValues("missing")));
  expect(currentMoment(store)).toEqual({ data: 9, system: 16, compacted: 0 });
  expect(list(store.system)).toMatchObject([{ key: "s", value: "1", modRevision: 16, version: 1 }]);
  expect(list(store.data)).toMatchObject([
    { key: "a", value: "2", salt: "s".repeat(16), createRevision: 2, modRevision: 6, version: 2 },
    {
      key: "b",
      modRevision: 9,
      file: { name: "00000000000000000000000f.values" },
      offset: 100,
      valueBytes: 300,
      valueHash: "h".repeat(32),
    },
  ]);
});
