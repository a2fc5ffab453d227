/** Counts what a step has really done, and reports writes and a leader's commits to the oracle. */
import type { Effect, Write } from "../../../node/src/consensus/effect.ts";
import { listUnrecorded } from "../../../node/src/consensus/state/elections.ts";
import type { Entry, TermStart } from "../../../node/src/consensus/state/entry.ts";
import {
  excusedBoot,
  isPlaceholder,
  noBoot,
  noHash,
  suspendedBoot,
} from "../../../node/src/consensus/state/ids.ts";
import { asLeader } from "../../../node/src/consensus/state/replica.ts";
import { hashAt } from "../world/disk.ts";
import { areOnOneChain, getEntry, recordEntries } from "./history.ts";
import { checkContinues, checkOneChain, checkValidBoots } from "./oracle.ts";
import type { Process, World } from "./world.ts";

export function observeStep(world: World, process: Process, effects: readonly Effect[]): void {
  const { counts } = world;
  for (const effect of effects) {
    if (effect.kind === "persist") checkValidBoots(world, process);
    if (effect.kind === "restore") counts["snapshots installed"] += 1;
    if (effect.kind === "note" && effect.event === "rollback-detected")
      counts["rollbacks refused"] += 1;
    if (effect.kind !== "commit") continue;
    const ownTerm = asLeader(process.replica)?.term;
    for (const entry of effect.entries)
      if (entry.term === ownTerm) observeCommit(world, process, entry);
  }
}

/** Call this before the disk changes. */
export function observeWrite(world: World, process: Process, write: Write): void {
  const { history } = world;
  if (write.kind === "snapshot") {
    // A later cold start believes that a snapshot's entries were committed under its beginning.
    const entry = getEntry(history, write.snapshot.at.hash);
    checkOneChain(world, process, { kind: "committed", beginning: entry.beginning, entry });
  }
  if (write.kind !== "entries" || write.entries[0] === undefined) return;
  const previous = hashAt(process.disk, write.after) ?? noHash;
  recordEntries(history, previous, write.entries);
  checkContinues(world, process, previous, getEntry(history, write.entries[0].hash));
}

function observeCommit(world: World, process: Process, { hash, body }: Entry): void {
  const { counts, tips, history } = world;
  const entry = getEntry(history, hash);
  if (body.kind === "rejoin" && body.bootKey === suspendedBoot) counts.suspensions += 1;
  if (body.kind === "rejoin" && !isPlaceholder(body.bootKey)) counts.rejoins += 1;
  if (body.kind === "term-start") {
    if (listUnrecorded(process.replica.elections).length > 0) counts["unrecorded leaders"] += 1;
    if (body.cold && !tips.committed.has(entry.beginning)) {
      countColdStart(world, body);
      if ([...tips.committed.values()].some((tip) => !areOnOneChain(tip, entry)))
        counts["forks committed"] += 1;
    }
  }
  checkOneChain(world, process, { kind: "committed", beginning: entry.beginning, entry });
}

function countColdStart({ counts, settings, processes }: World, { roster }: TermStart): void {
  const keys = roster.members.map(({ bootKey }) => bootKey);
  counts["cold starts committed"] += 1;
  if (keys.includes(excusedBoot)) counts["cold starts with a permit"] += 1;
  if (keys.includes(noBoot))
    counts[
      settings.coldStart === "all"
        ? "cold starts without a suspended member"
        : "cold starts by majority"
    ] += 1;
  if (keys.some((key) => processes.get(key)?.disk.damage?.isAccepted))
    counts["cold starts with accepted data loss"] += 1;
}
