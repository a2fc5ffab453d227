/** How the contract may change next, and who reads the change when. */

import { type Ledger, startTerm } from "../contract/ledger.ts";
import { leave, register } from "../contract/roster.ts";
import { fastDigest } from "../digest.ts";
import { letterAt, letterOf } from "../names.ts";
import { blankDisk } from "../world/disk.ts";
import { type Cluster, currentLedger, type Draft } from "./cluster.ts";
import { applyInput, readContract, startMachine } from "./machine.ts";
import type { Option } from "./option.ts";

/** Votes of no confidence may name any member at any time, and so may a leader that hands over. */
export function* contractOptions(cluster: Cluster): Generator<Option> {
  const { leader, roster, departing } = currentLedger(cluster);
  const newcomer = cluster.bootCounts.length;
  yield {
    text: `join ${letterAt(newcomer)}`,
    costs: ["joiners"],
    change: (draft) => join(draft, newcomer),
  };
  for (const { id } of roster.members) {
    if (id === leader) continue;
    const name = letterOf(id);
    yield {
      text: `elect ${name}`,
      costs: ["mandates"],
      change: (draft) => publish(draft, startTerm(currentLedger(draft), id)),
    };
    if (departing.has(id)) continue;
    yield {
      text: `leave ${name}`,
      costs: ["leavers"],
      change: (draft) => publish(draft, leave(id)(currentLedger(draft), 0)),
    };
  }
}

/** Registers a new node. Before mandate 1 it is a member at once, later it is pending first. */
export function join(draft: Draft, site: number): void {
  const machine = startMachine(site, 1, blankDisk());
  const { member: id, bootKey } = machine.boot;
  const listing = register({ id, bootKey }, fastDigest)(currentLedger(draft), 0);
  if (listing === null) throw new Error(`expected the contract to take ${letterAt(site)}`);
  draft.ledgers = [...draft.ledgers, listing];
  draft.machines.push(machine);
  draft.bootCounts = [...draft.bootCounts, 1];
  applyInput(draft, draft.machines.length - 1, { kind: "registered" });
}

/**
 * The newest boot of the new leader reads the change at once. The others read it when a message makes them.
 *
 * @param ledger null if the contract reverts
 */
export function publish(draft: Draft, ledger: Ledger | null): boolean {
  if (ledger === null) return false;
  if (draft.copies.size === 0 && ledger.mandate > currentLedger(draft).mandate) {
    const bad = draft.machines.filter(({ site }) => draft.badSites.includes(site));
    draft.copies = new Map(bad.map(({ site, disk }) => [site, disk]));
  }
  draft.ledgers = [...draft.ledgers, ledger];
  const leading = draft.machines.findLastIndex(({ boot }) => boot.member === ledger.leader);
  if (leading >= 0) readContract(draft, leading);
  return true;
}
