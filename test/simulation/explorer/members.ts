/** What a running member does by itself, or its disk does to it. */
import type { Effect } from "../../../node/src/consensus/effect.ts";
import type { Term } from "../../../node/src/consensus/state/ids.ts";
import { admit, coldStart, remove } from "../contract/mandates.ts";
import { fastDigest } from "../digest.ts";
import { letterOf } from "../names.ts";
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
import { listAbsences, mayLoseWrites, permit } from "./permits.ts";

export function* memberOptions(cluster: Cluster, at: number): Generator<Option> {
  const { replica, unwritten, site, boot } = cluster.machines[at] as Machine;
  const name = formatBootName(boot.bootKey);
  const { leadership, log } = replica;
  if (leadership?.stage === "active") {
    const payload = Uint8Array.of(site, log.last.index);
    const input = { kind: "propose", wallMs: 0, commands: [{ ticket: 0, payload }] } as const;
    const change = (draft: Draft) => void applyInput(draft, at, input);
    yield { text: `write ${name}`, costs: ["writes"], change };
    const read = { kind: "read", tickets: [cluster.history.committed.length] } as const;
    yield {
      text: `read ${name}`,
      costs: ["reads"],
      change: (draft) => applyInput(draft, at, read),
    };
  }
  if (leadership !== null && boot.member === currentLedger(cluster).leader)
    yield* waitOptions(cluster, at);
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

function* waitOptions(cluster: Cluster, at: number): Generator<Option> {
  const { boot } = cluster.machines[at] as Machine;
  const wait = `wait ${formatBootName(boot.bootKey)}`;
  const choices: readonly Heard["which"][] = hasClones(cluster) ? ["newest", "oldest"] : ["newest"];
  for (const which of choices) {
    const hearing = which === "newest" ? "" : ", hearing the oldest boots";
    yield {
      text: `${wait}${hearing}`,
      costs: ["mandates"],
      change: (draft) => executeContractRequest(draft, at, { which, absent: [] }),
    };
    for (const absent of listAbsences(cluster, boot.member)) {
      const text = `${wait} without ${absent.map(letterOf).join("")}${hearing}`;
      const change = (draft: Draft) => executeContractRequest(draft, at, { which, absent });
      yield { text, costs: ["absences"], change };
      yield {
        text: `${text}, with a permit`,
        costs: ["permits"],
        change: (draft) => permit(draft, absent) && change(draft),
      };
    }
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
function executeContractRequest(draft: Draft, at: number, heard: Heard): boolean {
  const request = waitFor(draft, at, isContractEffect, heard);
  if (request === null) return false;
  const { boot } = draft.machines[at] as Machine;
  const before = currentLedger(draft);
  const call = { ...request, sender: boot.member };
  if (call.kind === "cold-start") {
    // An earlier permit may still stand, although a host has turned bad since.
    if (mayLoseWrites(draft, before.permitted)) return false;
    return publish(draft, coldStart(call, fastDigest)(before, 0));
  }
  const known = [...before.roster.members, ...before.pending];
  const { slot } = known.find(({ id }) => id === call.member) ?? { slot: -1 };
  const change =
    call.kind === "admit"
      ? admit({ ...call, slot }, fastDigest)
      : remove({ ...call, slot }, fastDigest);
  return publish(draft, change(before, 0));
}
