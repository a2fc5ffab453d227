/** What a running member does by itself, or its disk does to it. */
import type { Effect } from "../../../node/src/consensus/effect.ts";
import type { Term } from "../../../node/src/consensus/state/ids.ts";
import { admit, coldStart, remove } from "../contract/mandates.ts";
import { fastDigest } from "../digest.ts";
import {
  type Cluster,
  currentLedger,
  type Draft,
  formatBootName,
  type Machine,
} from "./cluster.ts";
import { publish } from "./contract.ts";
import { type Heard, waitFor } from "./conversations.ts";
import { advanceTime, applyInput, catchUp, stall, suspectAfterMs } from "./machine.ts";
import type { Option } from "./option.ts";

export function* memberOptions(cluster: Cluster, at: number): Generator<Option> {
  const { replica, unwritten, site, boot } = cluster.machines[at] as Machine;
  const name = formatBootName(boot.bootKey);
  const { leadership, log } = replica;
  if (leadership?.stage === "active") {
    const payload = Uint8Array.of(site, log.last.index);
    const input = { kind: "propose", wallMs: 0, commands: [{ ticket: 0, payload }] } as const;
    const change = (draft: Draft) => void applyInput(draft, at, input);
    yield { text: `write ${name}`, costs: ["writes"], change };
  }
  if (leadership !== null && boot.member === currentLedger(cluster).leader) {
    const change = (which: Heard) => (draft: Draft) => executeContractRequest(draft, at, which);
    yield { text: `wait ${name}`, costs: ["mandates"], change: change("newest") };
    if (hasClones(cluster)) {
      const text = `wait ${name}, hearing the oldest boots`;
      yield { text, costs: ["mandates"], change: change("oldest") };
    }
  }
  if (leadership !== null && leadership.blockedBy !== null) {
    const change = (draft: Draft) => raiseTerm(draft, at, leadership.term);
    yield { text: `raise ${name}`, costs: ["terms"], change };
  }
  if (unwritten === null) {
    yield { text: `stall ${name}`, costs: ["stalls"], change: (draft) => stall(draft, at) };
  } else {
    yield { text: `catch up ${name}`, costs: [], change: (draft) => catchUp(draft, at) };
  }
}

function hasClones({ machines }: Cluster): boolean {
  const sites = machines.filter(({ ended }) => !ended).map(({ site }) => site);
  return new Set(sites).size < sites.length;
}

type ContractEffect = Extract<Effect, { readonly kind: "cold-start" | "admit" | "remove" }>;

const isContractEffect = (effect: Effect): effect is ContractEffect =>
  effect.kind === "cold-start" || effect.kind === "admit" || effect.kind === "remove";

/** The leader waits long enough to take a term above the one that blocks it. */
function raiseTerm(draft: Draft, at: number, term: Term): boolean {
  advanceTime(draft, at, suspectAfterMs * 100);
  return ((draft.machines[at] as Machine).replica.leadership?.term ?? 0) > term;
}

/** The leader waits until it requests something from the contract, and the contract does it. */
function executeContractRequest(draft: Draft, at: number, which: Heard): boolean {
  const request = waitFor(draft, at, isContractEffect, which);
  if (request === null) return false;
  const { boot } = draft.machines[at] as Machine;
  const before = currentLedger(draft);
  const call = { ...request, sender: boot.member };
  if (call.kind === "cold-start") return publish(draft, coldStart(call, fastDigest)(before, 0));
  const known = [...before.roster.members, ...before.pending];
  const { slot } = known.find(({ id }) => id === call.member) ?? { slot: -1 };
  const change =
    call.kind === "admit"
      ? admit({ ...call, slot }, fastDigest)
      : remove({ ...call, slot }, fastDigest);
  return publish(draft, change(before, 0));
}
