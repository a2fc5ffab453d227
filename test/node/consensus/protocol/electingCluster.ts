/** Clusters for tests of elections, in which each member's endpoint shows what the test decides. */
import type { Effect } from "../../../../node/src/consensus/effect.ts";
import type { Election, ElectionReport } from "../../../../node/src/consensus/message.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { listUnrecorded } from "../../../../node/src/consensus/state/elections.ts";
import { type Boot, mandate } from "../../../../node/src/consensus/state/ids.ts";
import type { Setup } from "../../../../node/src/consensus/state/replica.ts";
import { a } from "../boots.ts";
import { findEffects, makeRoster, makeView, wallMsAt } from "../support.ts";
import { createServingCluster } from "./cluster.ts";

/**
 * A cluster under A whose members sign votes at once. Only the `readers` read the contract, twice a second. The
 * members in `stuck` keep reading its first view.
 */
export function createElectingCluster(boots: readonly Boot[], changes: Partial<Setup> = {}) {
  const cluster = createServingCluster(boots, changes);
  const roster = makeRoster(boots);
  const first = makeView(roster, 1, a);
  const chain = { view: first, readers: [] as readonly Boot[], stuck: [] as readonly Boot[] };
  const handled = new Set<Effect>();

  function signVotes(member: Boot): void {
    for (const effect of findEffects(cluster.effects(member), "sign-vote")) {
      if (handled.has(effect)) continue;
      handled.add(effect);
      const { leader: _, ...statement } = effect;
      const vote = { ...statement, kind: "no-confidence", signature: "0x" } as const;
      cluster.take(member, { kind: "vote-signed", vote });
    }
  }

  return {
    ...cluster,
    roster,
    chain,
    signVotes,
    run(ms: number): void {
      for (let passedMs = 0; passedMs < ms; passedMs += 100) {
        if (passedMs % 500 === 0 && chain.readers.length > 0)
          cluster.show(chain.view, ...chain.readers);
        if (passedMs % 500 === 0 && chain.stuck.length > 0) cluster.show(first, ...chain.stuck);
        cluster.pass(100);
        for (const member of boots) signVotes(member);
        cluster.deliver();
      }
    },
    record(number: number, leader: Boot, change: Partial<ContractView> = {}): void {
      chain.view = { ...makeView(roster, number, leader), ...change };
    },
    findActive: (among: readonly Boot[]) =>
      among.filter((member) => cluster.replica(member).leadership?.stage === "active"),
    listSubmitted: (member: Boot) => findEffects(cluster.effects(member), "submit-no-confidence"),
    unrecordedAt: (member: Boot) => listUnrecorded(cluster.replica(member).elections),
  };
}

/** B has replaced A while nobody read the contract. */
export function electWithoutChain(boots: readonly Boot[]) {
  const cluster = createElectingCluster(boots);
  cluster.crash(a);
  cluster.run(2_000);
  cluster.forget();
  return cluster;
}

export function makeElection(
  number: number,
  leader: Boot,
  successor: Boot,
  voters: Boot[],
): Election {
  return {
    mandate: mandate(number),
    leader: leader.member,
    successor: successor.member,
    deadline: wallMsAt(0) / 1_000 + 100,
    signatures: voters.map(({ member }) => ({ member, signature: "0x" })),
  };
}

export function makeElectionReport(boots: Boot[], fields: Partial<ElectionReport>): ElectionReport {
  const rosterHash = makeRoster(boots).hash;
  return {
    kind: "elections",
    rosterHash,
    recorded: null,
    needsView: false,
    unrecorded: [],
    ...fields,
  };
}
