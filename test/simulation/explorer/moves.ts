/** All moves that can happen next to a cluster, and their results. */
import { Violation } from "../oracle/violation.ts";
import { type Cluster, createDraft, formatBootName, type Machine } from "./cluster.ts";
import { contractOptions } from "./contract.ts";
import { connect, deliverAll, isGossip } from "./conversations.ts";
import { electionOptions } from "./elections.ts";
import { endpointOptions, hostOptions } from "./hosts.ts";
import { advanceTime, suspectAfterMs } from "./machine.ts";
import { memberOptions } from "./members.ts";
import { type Bounds, everything, type Option } from "./option.ts";
import { suspensionOptions } from "./suspensions.ts";

export type Move = Pick<Option, "text" | "costs"> & { readonly after: Cluster | Violation };

/**
 * @param left how often each kind of move may still happen
 * @param isWanted saves the work for other moves. It gets the text of a call without the point at which it breaks off.
 */
export function* listMoves(
  cluster: Cluster,
  left: Bounds,
  isWanted: (text: string) => boolean = () => true,
): Generator<Move> {
  for (const [from, machine] of cluster.machines.entries()) {
    if (machine.ended || machine.replica.leadership === null) continue;
    for (const [to, other] of cluster.machines.entries()) {
      if (other.ended || other.site === machine.site) continue;
      const text = `call ${formatBootName(machine.boot.bootKey)} ${formatBootName(other.boot.bootKey)}`;
      if (isWanted(text)) yield* listCallMoves(cluster, { text, from, to }, left);
    }
  }
  for (const { text, costs, change } of listOptions(cluster)) {
    if (costs.some((cost) => left[cost] === 0) || !isWanted(text)) continue;
    const after = attempt(cluster, change);
    if (after !== null) yield { text, costs, after };
  }
}

/** @throws Error if the move cannot happen; the message lists those that can */
export function findMove(cluster: Cluster, text: string): Move {
  const similar = [...listMoves(cluster, everything, (start) => text.startsWith(start))];
  const move = similar.find((one) => one.text === text);
  if (move !== undefined) return move;
  const texts = [...listMoves(cluster, everything)].map((one) => `  ${one.text}`).join("\n");
  throw new Error(`expected a move that can happen next, got "${text}"; these can:\n${texts}`);
}

function attempt(cluster: Cluster, change: Option["change"]): Cluster | Violation | null {
  const draft = createDraft(cluster);
  try {
    return change(draft) === false ? null : draft;
  } catch (error) {
    if (error instanceof Violation) return error;
    throw error;
  }
}

function* listOptions(cluster: Cluster): Generator<Option> {
  yield* contractOptions(cluster);
  for (const [at, { ended }] of cluster.machines.entries()) {
    if (ended) continue;
    yield* memberOptions(cluster, at);
    yield* suspensionOptions(cluster, at);
    yield* endpointOptions(cluster, at);
    yield* electionOptions(cluster, at);
  }
  for (const site of cluster.bootCounts.keys()) yield* hostOptions(cluster, site);
  const { late } = cluster;
  if (late === null) return;
  yield {
    text: `the late ${late.message.kind} arrives`,
    costs: [],
    change(draft) {
      draft.late = null;
      deliverAll(draft, [late]);
    },
  };
}

type Call = { readonly text: string; readonly from: number; readonly to: number };

/** One boot calls another. The conversation completes, or breaks off and loses the rest, or a message is late. */
function listCallMoves(cluster: Cluster, { text, from, to }: Call, left: Bounds): readonly Move[] {
  const { replica } = cluster.machines[to] as Machine;
  const isWaiting = replica.status === "recovering" && replica.leadership === null;
  const broken: Move[] = [];
  const heard: string[] = [];
  const after = attempt(cluster, (draft) => {
    // It repeats its request to rejoin only after a while, and the first may have been lost.
    if (isWaiting) advanceTime(draft, to, suspectAfterMs);
    const envelopes = connect(draft, from, to);
    if (envelopes.every(isGossip)) return false;
    deliverAll(draft, envelopes, ({ message: { kind } }, [next]) => {
      if (left.cuts === 0 || next === undefined) return;
      heard.push(kind);
      const nth = heard.filter((one) => one === kind).length;
      const upTo = `${text} to ${kind}${nth > 1 ? ` ${nth}` : ""}`;
      broken.push({ text: upTo, costs: ["cuts"], after: createDraft(draft) });
      if (left.delays === 0 || draft.late !== null) return;
      const after = { ...createDraft(draft), late: next };
      broken.push({ text: `${upTo}, the next is late`, costs: ["cuts", "delays"], after });
    });
    return true;
  });
  return after === null ? [] : [{ text, costs: [], after }, ...broken];
}
