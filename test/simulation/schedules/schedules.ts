/**
 * Schedules that random seeds rarely hit, by name. Each throws a Violation if the protocol fails, and another error
 * if it did not play out as described.
 */

import { asViolation, type Violation } from "../oracle/violation.ts";
import { type Schedule, type Stage, setStage } from "../stage.ts";
import { refusedMembers } from "./attestation.ts";
import { channelSchedules } from "./channels.ts";
import {
  coldStartDuringRemoval,
  damagedQuorum,
  keptFirstProcess,
  majorityColdStart,
  rollbackBehindAnchor,
} from "./coldStarts.ts";
import { electionSchedules } from "./elections.ts";
import { leaderCannotPay, nobodyCanPay } from "./emptyWallets.ts";
import { forgetfulPromise, replacedBootPromises, twoBootsOfOneLeader } from "./forgetful.ts";
import { formerBootsAware, formerBootsUnaware, removalsTakenBack } from "./formerBoots.ts";
import { lateColdStartSchedules } from "./lateColdStarts.ts";
import {
  coldStartBehindAnother,
  commitIndexOfItsOwn,
  madeUpLogLeads,
  twoMadeUpContracts,
} from "./madeUp.ts";
import {
  admissionUnderPartition,
  admittedBootIsDead,
  departureOfLeader,
  joinFarBehind,
  pendingNodeRestarts,
  reorganisedRemoval,
  shrinkingUnderClone,
} from "./members.ts";
import { restartSchedules } from "./restarts.ts";
import { snapshotBeforeSuffix } from "./snapshots.ts";
import {
  coldStartOnQuorum,
  replacedBootAsksAgain,
  staleLeader,
  unnamedBootsInColdStart,
} from "./stale.ts";
import { standstillSchedules } from "./standstills.ts";
import { suspensionSchedules } from "./suspensions.ts";
import { genesisOnSlowChain, leaderInMinority } from "./timeouts.ts";

export const schedules: Readonly<Record<string, Schedule>> = {
  "what a stale leader sends to restarted members costs nothing committed": staleLeader,
  "five members become three while a clone of one is about": shrinkingUnderClone,
  "a removal is reorganised away, and another member removed": reorganisedRemoval,
  "a boot that was replaced cannot rejoin by asking again": replacedBootAsksAgain,
  "a cold start that only a quorum holds commits nothing": coldStartOnQuorum,
  "old copies offer themselves to a cold start that names others": unnamedBootsInColdStart,
  "two boots of a leader are both alive": twoBootsOfOneLeader,
  "a member that forgot what it acknowledged is asked for a promise": forgetfulPromise,
  "a boot that was replaced is asked for a promise": replacedBootPromises,
  "a member is admitted as the network parts": admissionUnderPartition,
  "a node that is far behind joins": joinFarBehind,
  "the leader leaves": departureOfLeader,
  "a pending node restarts": pendingNodeRestarts,
  "the boot that was admitted is dead": admittedBootIsDead,
  "members are removed whose boots attestation refuses": refusedMembers,
  "a cold start needs the log of a member whose removal is not committed": coldStartDuringRemoval,
  "a majority goes on without a member that is gone": majorityColdStart,
  "a node that believed to be alone names a commit index of its own": commitIndexOfItsOwn,
  "a cold start is put behind a log that was made up": coldStartBehindAnother,
  "a node with a log that was made up is named leader": madeUpLogLeads,
  "a node is shown two made-up contracts, one after the other": twoMadeUpContracts,
  "former boots hear of the cold start that names them": formerBootsAware,
  "former boots do not hear of the cold start that names them": formerBootsUnaware,
  "two removals are taken back while former boots are about": removalsTakenBack,
  "a snapshot reaches the last member that holds what follows it": snapshotBeforeSuffix,
  "a leader is cut off from the majority with another member": leaderInMinority,
  "a cluster begins on a slow chain": genesisOnSlowChain,
  "a rollback of all disks behind the anchor is detected": rollbackBehindAnchor,
  "the leader cannot pay for a cold start": leaderCannotPay,
  "no member can pay for a cold start until one is funded": nobodyCanPay,
  "both disks that hold a write are damaged": damagedQuorum,
  "a host keeps the process from when its member was the only one": keptFirstProcess,
  ...electionSchedules,
  ...channelSchedules,
  ...restartSchedules,
  ...standstillSchedules,
  ...suspensionSchedules,
  ...lateColdStartSchedules,
};

/**
 * Plays the schedule on a stage of its own.
 *
 * @returns the broken invariant, or null; and the trace, if requested
 * @throws any other error, which means that it did not play out as described
 */
export function play(
  schedule: Schedule,
  recording = false,
): { readonly violation: Violation | null; readonly trace: readonly string[] } {
  const stages: Stage[] = [];
  const trace = () => stages.flatMap(({ world }) => world.trace.lines());
  try {
    schedule((memberCount, changes) => {
      const stage = setStage(memberCount, changes, recording);
      stages.push(stage);
      return stage;
    });
    return { violation: null, trace: trace() };
  } catch (error) {
    const violation = asViolation(error);
    if (violation !== null) return { violation, trace: trace() };
    if (recording) console.log(trace().join("\n"));
    throw error;
  }
}
