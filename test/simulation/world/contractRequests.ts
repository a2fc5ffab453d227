/** The replicas' requests to their wallet and the chain. Signing takes a moment, and so does sending. */
import type { Mandate, MemberId } from "../../../node/src/consensus/state/ids.ts";
import { anchor, signCheckpoint } from "../contract/checkpoints.ts";
import type { Call } from "../contract/ledger.ts";
import {
  admit,
  castVote,
  coldStart,
  handOver,
  remove,
  signRemoval,
  signVote,
  submitNoConfidence,
  submitRemoval,
} from "../contract/mandates.ts";
import { fastDigest } from "../digest.ts";
import { letterOf } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import type { ContractRequest, Process } from "../process/process.ts";
import type { Transaction } from "./chain.ts";
import { hasMadeUpLog } from "./host.ts";
import type { World } from "./world.ts";

export function handleContractRequest(
  world: World,
  process: Process,
  request: ContractRequest,
): void {
  const { queue, random, scenario, oracle, misled } = world;
  const { member, bootKey } = process.boot;
  const later = (run: () => void) => queue.after(scenario.heartbeatMs * 0.3 * random.float(), run);
  if (request.kind === "sign-vote") {
    const { mandate, successor, deadline } = request;
    const signature = signVote(member, request);
    const vote = { kind: "no-confidence", mandate, successor, deadline, signature } as const;
    later(() => process.input({ kind: "vote-signed", vote }));
    return;
  }
  if (request.kind === "sign-removal") {
    const removal = {
      ...request,
      kind: "removal",
      signature: signRemoval(member, request),
    } as const;
    later(() => process.input({ kind: "removal-signed", removal }));
    return;
  }
  if (request.kind === "sign-checkpoint") {
    const { checkpoint } = request;
    const host = world.hosts[process.site];
    const isMadeUp = host !== undefined && hasMadeUpLog(host, process.disk, process.replica());
    oracle.signing(member, checkpoint, isMadeUp);
    const signed = { checkpoint, signature: signCheckpoint(member, checkpoint) };
    later(() => process.input({ kind: "checkpoint-signed", signed }));
    return;
  }
  if (request.kind === "report-equivocation") {
    throw new Violation(
      "nobody equivocates",
      `${process.name} reports ${letterOf(request.member)}`,
    );
  }
  if (request.kind === "anchor" && !misled.has(bootKey)) oracle.anchoring(member, request);
  if (world.hosts[process.site]?.isWalletEmpty) return;
  if (request.kind === "admit" || request.kind === "remove")
    Object.assign(world.lastChange, { atMs: queue.nowMs(), member: request.member });
  const transaction = toTransaction(world, process, request);
  if (transaction !== null) later(() => world.chain.send(process.site, transaction));
}

type Sender = Pick<Process, "boot" | "name" | "replica">;
type Sent = Exclude<ContractRequest, { kind: `sign-${string}` | "report-equivocation" }>;

/** Null if this process's own view does not list the member in question. */
export function toTransaction(
  world: Pick<World, "nameOf">,
  process: Sender,
  request: Sent,
): Transaction | null {
  const sender = process.boot.member;
  const { mandate } = request;
  const by = `by ${process.name} in mandate ${mandate}`;
  switch (request.kind) {
    case "submit-no-confidence": {
      const name = `no confidence for ${letterOf(request.successor)} ${by}`;
      return { name, call: submitNoConfidence(request) };
    }
    case "cast-vote": {
      const { successor, noConfidence } = request;
      const what = noConfidence ? "vote" : "withdrawn vote";
      const name = `${what} for ${letterOf(successor)} ${by}`;
      return { name, call: castVote({ voter: sender, mandate, successor, noConfidence }) };
    }
    case "hand-over": {
      const { successor } = request;
      const name = `hand-over to ${letterOf(successor)} ${by}`;
      return { name, call: handOver({ sender, mandate, successor }) };
    }
    case "cold-start": {
      const { bootKeys, former } = request;
      const name = `cold start of ${bootKeys.map(world.nameOf).join(" ")} ${by}`;
      return { name, call: coldStart({ sender, mandate, bootKeys, former }, fastDigest) };
    }
    case "admit":
    case "remove":
    case "submit-removal": {
      const slot = findSlot(process, request.member);
      if (slot === null) return null;
      const name = `${request.kind} ${letterOf(request.member)} ${by}`;
      return { name, call: toMembershipCall(request, { sender, mandate, slot }) };
    }
    case "anchor":
      return { name: `anchor at ${request.checkpoint.index} ${by}`, call: anchor(request) };
    default:
      return request satisfies never;
  }
}

function toMembershipCall(
  request: Extract<Sent, { kind: "admit" | "remove" | "submit-removal" }>,
  change: { readonly sender: MemberId; readonly mandate: Mandate; readonly slot: number },
): Call {
  switch (request.kind) {
    case "admit":
      return admit({ ...change, bootKey: request.bootKey }, fastDigest);
    case "remove":
      return remove(change, fastDigest);
    case "submit-removal":
      return submitRemoval({ ...request, slot: change.slot });
    default:
      return request satisfies never;
  }
}

function findSlot({ replica }: Sender, member: MemberId): number | null {
  const { view } = replica();
  const known = [...(view?.roster.members ?? []), ...(view?.pending ?? [])];
  return known.find(({ id }) => id === member)?.slot ?? null;
}
