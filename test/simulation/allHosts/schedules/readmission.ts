/** A member is removed and admitted again, and its host keeps the former boot (protocol.md, 3.5 and 3.6). */
import { entryAt } from "../../../../node/src/consensus/state/log.ts";
import { leave } from "../../contract/roster.ts";
import { mine } from "../chain.ts";
import { copyDisks, enrol, run, startClones, takeSnapshot } from "../hosts.ts";
import type { Envelope, World } from "../world.ts";
import { begin, elect, get, runUntil, select, settle } from "./steps.ts";

/** All know that E's removal is committed, but only A has the mark that shows it, and then loses it. */
export function readmission(world: World): void {
  const originals = begin(world);
  const { boot, disk } = get(originals, "E");
  const follower = get(originals, "B");
  const delays = ({ message }: Envelope) =>
    message.kind === "append" && message.entries.some(({ body }) => body.kind === "mark");
  const hasCommittedRemoval = () =>
    entryAt(follower.replica.log, follower.replica.commitIndex)?.body.kind === "term-start";
  mine(world, { name: "departure", call: leave(boot.member) });
  runUntil(world, originals, hasCommittedRemoval, { delays });
  const group = [...select(originals, "ABCD"), enrol(world, boot.member, disk)];
  runUntil(world, group, () => world.head.ledger.pending.length === 0, { delays });
  takeSnapshot(world, get(group, "C"));
  const restarted = startClones(world, copyDisks(select(group, "C")));
  elect(world, follower);
  settle(world, select(group, "BCDE"));
  run(world, [...select(group, "AB"), ...restarted], { ticks: 2 });
}
