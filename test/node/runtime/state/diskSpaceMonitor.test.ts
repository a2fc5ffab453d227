import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { createDiskSpaceMonitor } from "../../../../node/src/runtime/state/diskSpaceMonitor.ts";
import type { DiskRoom } from "../../../../node/src/runtime/state/storeFiles.ts";
import { makeBoot } from "../../consensus/support.ts";
import { createRecordingLog } from "../../storage/sample.ts";

const free: DiskRoom = { level: "free", spareBytes: 900 };
const reclaiming: DiskRoom = { level: "reclaiming", spareBytes: 0 };
const full: DiskRoom = { level: "full", spareBytes: 0 };

function start(own: DiskRoom, others: (DiskRoom | null)[]) {
  let nowMs = 0;
  const boots = others.map((_, slot) => makeBoot(slot));
  const measureOwnRoom = vi.fn(async () => own);
  const room = createDiskSpaceMonitor({
    listOtherMembers: () => boots,
    measureOwnRoom,
    measureRoom: async (boot) => others[boots.indexOf(boot)] ?? null,
    nowMs: () => nowMs,
    log: createRecordingLog().log,
  });
  async function passSecond(isSelf = false): Promise<void> {
    nowMs += 1_000;
    room.sweep({ isSelf });
    await nextTurn();
  }
  return { room, measureOwnRoom, passSecond };
}

test.each<[string, DiskRoom, (DiskRoom | null)[], boolean]>([
  ["the only disk is full", full, [], true],
  ["one of three is full", full, [free, free], false],
  ["two of three are full", free, [full, full], true],
  ["two of four are full", free, [free, full, full], true],
  ["one is full and one does not answer", free, [full, null], false],
  ["one is full and two are freeing history", reclaiming, [full, reclaiming], false],
])(
  "puts are refused only if no majority of the members has free disk space: %s",
  async (_, own, others, areFull) => {
    const { room, passSecond } = start(own, others);
    room.areFull();
    await passSecond();
    expect(room.areFull()).toBe(areFull);
  },
);

test("free disk space is checked while the disks are full or being written to, and not by an idle follower", async () => {
  const others = [full, full];
  const { room, measureOwnRoom, passSecond } = start(free, others);
  room.areFull();
  await passSecond();
  others[0] = free;
  for (let seconds = 0; seconds < 5; seconds += 1) await passSecond();
  expect(measureOwnRoom).toHaveBeenCalledTimes(2);
  expect(room.areFull()).toBe(false);
});

test("an idle leader checks the majority's spare space every five seconds, and forgets it as a follower", async () => {
  const { room, measureOwnRoom, passSecond } = start(free, [full, { ...free, spareBytes: 70 }]);
  for (let seconds = 0; seconds < 10; seconds += 1) await passSecond(true);
  expect(measureOwnRoom).toHaveBeenCalledTimes(2);
  expect(room.spareBytes()).toBe(70);
  await passSecond();
  expect(room.spareBytes()).toBe(Number.POSITIVE_INFINITY);
});
