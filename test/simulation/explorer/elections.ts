/**
 * Elections that the contract has not recorded (protocol.md, section 13). A quorum may vote for any member at any time.
 * The successor accepts the certificate first, and passes it on. The contract may later record it, or go another way.
 */
import type { Election } from "../../../node/src/consensus/message.ts";
import { listUnrecorded } from "../../../node/src/consensus/state/elections.ts";
import type { Boot } from "../../../node/src/consensus/state/ids.ts";
import { type Cluster, type Draft, formatBootName, type Machine } from "./cluster.ts";
import { applyInput } from "./machine.ts";
import type { Option } from "./option.ts";

export function* electionOptions({ machines }: Cluster, at: number): Generator<Option> {
  const { boot, replica, site } = machines[at] as Machine;
  const { view } = replica;
  const peers = machines.filter((other) => !other.ended && other.site !== site);
  const [voter] = peers;
  if (view === null || view.leader === null || voter === undefined) return;
  const name = formatBootName(boot.bootKey);
  if (view.leader !== boot.member) {
    const { mandate, leader, roster } = view;
    const signatures = roster.members.map(({ id: member }) => ({ member, signature: "" }));
    const election = { mandate, leader, successor: boot.member, deadline, signatures };
    yield {
      text: `elect ${name} without the chain`,
      costs: ["elections"],
      change: (draft) => tellElections(draft, at, voter.boot, [election]),
    };
  }
  for (const peer of peers) {
    const unrecorded = listUnrecorded(peer.replica.elections);
    if (unrecorded.length === 0 || peer.replica.view?.roster.hash !== view.roster.hash) continue;
    yield {
      text: `tell ${name} the elections of ${formatBootName(peer.boot.bootKey)}`,
      costs: [],
      change: (draft) => tellElections(draft, at, peer.boot, unrecorded),
    };
  }
}

/** No certificate expires here. */
const deadline = Number.MAX_SAFE_INTEGER;

/** @returns false if the machine does not accept them */
function tellElections(
  draft: Draft,
  at: number,
  from: Boot,
  unrecorded: readonly Election[],
): boolean {
  const { view } = (draft.machines[at] as Machine).replica;
  if (view === null) return false;
  const message = {
    kind: "elections",
    rosterHash: view.roster.hash,
    recorded: null,
    needsView: false,
    unrecorded,
  } as const;
  applyInput(draft, at, { kind: "received", from, message });
  return (draft.machines[at] as Machine).replica.view !== view;
}
