/** Checks that the model is faithful: after each action of a walk, each of its boots must be in the state of the real one. */
import assert from "node:assert/strict";
import type { Hash } from "../../../node/src/consensus/state/ids.ts";
import type { Outcome } from "../allHosts/simulate.ts";
import type { Process } from "../allHosts/world.ts";
import { apply, createModel, type Walk } from "./actions.ts";
import { isVoid } from "./boot.ts";
import type { Clause } from "./clauses.ts";
import { replay } from "./replay.ts";
import type { Boot } from "./state.ts";

/**
 * @param without the clause that the core of this process lacks
 * @returns the real core's outcome. A difference shows as its violation.
 */
export function compare(walk: Walk, without: Clause | null): Outcome {
  const model = createModel(walk.settings, without);
  let count = 0;
  return replay(walk, {
    afterAction({ world, processes }, action) {
      count += 1;
      apply(model, action);
      const { beginnings, anchor } = world.head.ledger;
      const real = {
        anchorIndex: anchor?.index,
        boots: [...processes.values()].map((process) => describeProcess(process, beginnings)),
      };
      const modelled = {
        anchorIndex: model.head.anchor?.mark.index,
        boots: [...model.boots.values()].map((boot) => describeBoot(boot, beginnings.length)),
      };
      const after = `action ${count}, ${JSON.stringify(action)}`;
      assert.deepEqual({ after, ...modelled }, { after, ...real });
    },
  });
}

function describeProcess({ isAlive, replica }: Process, beginnings: readonly Hash[]): string {
  if (!isAlive) return "ended";
  const { log, snapshot, leftAt, leadership } = replica;
  return JSON.stringify({
    isNormal: replica.status === "normal",
    term: replica.promised?.term ?? 0,
    last: [log.last.index, log.last.term, beginnings.indexOf(replica.membership.beginning)],
    commitIndex: replica.commitIndex,
    snapshotIndex: snapshot?.at.index ?? 0,
    leadership: leadership && [leadership.stage, leadership.cold],
    leftAt: [leftAt.index, leftAt.term],
    voided: beginnings.map((beginning) => replica.voidBeginnings.has(beginning)),
    signedIndex: replica.certification.ownSigned?.checkpoint.index,
  });
}

function describeBoot(boot: Boot, beginningCount: number): string {
  if (!boot.isAlive) return "ended";
  const { log, snapshot, leftAt, leadership } = boot;
  return JSON.stringify({
    isNormal: boot.isNormal,
    term: boot.term,
    last: [log.index, log.term, log.membership.beginning],
    commitIndex: boot.commitIndex,
    snapshotIndex: snapshot.index,
    leadership: leadership && [leadership.stage, leadership.isCold],
    leftAt: [leftAt.index, leftAt.term],
    voided: Array.from({ length: beginningCount }, (_, beginning) => isVoid(boot, beginning)),
    signedIndex: boot.lastSigned?.mark.index,
  });
}
