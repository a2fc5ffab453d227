import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { createDiskSpaceMonitor } from "../../../../node/src/runtime/state/diskSpaceMonitor.ts";
import { makeBoot } from "../../consensus/support.ts";
import { createRecordingLog } from "../../storage/sample.ts";

function start(own: boolean, others: (boolean | null)[]) {
  let nowMs = 0;
  const boots = others.map((_, slot) => makeBoot(slot));
  const hasLocalFreeSpace = vi.fn(async () => own);
  const room = createDiskSpaceMonitor({
    listOtherMembers: () => boots,
    hasLocalFreeSpace,
    hasFreeSpace: async (boot) => others[boots.indexOf(boot)] ?? null,
    nowMs: () => nowMs,
    log: createRecordingLog().log,
  });
  async function passSecond(): Promise<void> {
    nowMs += 1_000;
    room.sweep();
    await nextTurn();
  }
  return { room, hasLocalFreeSpace, passSecond };
}

test.each<[string, boolean, (boolean | null)[], boolean]>([
  ["the only disk is full", false, [], true],
  ["one of three is full", false, [true, true], false],
  ["two of three are full", true, [false, false], true],
  ["two of four are full", true, [true, false, false], true],
  ["one is full and one does not answer", true, [false, null], false],
])(
  "puts are refused only if no majority of the members has free disk space: %s",
  async (_, own, others, areFull) => {
    const { room, passSecond } = start(own, others);
    room.areFull();
    await passSecond();
    expect(room.areFull()).toBe(areFull);
  },
);

test("free disk space is checked while the disks are full or being written to, and not in an idle cluster", async () => {
  const others = [false, false];
  const { room, hasLocalFreeSpace, passSecond } = start(true, others);
  room.areFull();
  await passSecond();
  others[0] = true;
  for (let seconds = 0; seconds < 5; seconds += 1) await passSecond();
  expect(hasLocalFreeSpace).toHaveBeenCalledTimes(2);
  expect(room.areFull()).toBe(false);
});
