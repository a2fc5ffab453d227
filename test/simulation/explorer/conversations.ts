/**
 * Conversations. Two boots talk over a new channel until neither has more to say, or until it breaks. Between moves
 * no message is in transit, except those that a move delays on purpose.
 *
 * This covers fewer orders than single messages would, but is enough: a leader that gets a response at once, not later, only has more to preserve.
 */
import type { Effect } from "../../../node/src/consensus/effect.ts";
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import type { Draft, Envelope, Machine } from "./cluster.ts";
import { advanceTime, applyInput, readContract, suspectAfterMs } from "./machine.ts";

/** More messages than any conversation takes. */
const messagesMax = 100;

/** Opens a new channel from one machine to another, and returns the first messages on it. */
export function connect(draft: Draft, from: number, to: number): Envelope[] {
  const { boot } = draft.machines[to] as Machine;
  applyInput(draft, from, { kind: "disconnected", boot });
  return collectEnvelopes(draft, from, to, applyInput(draft, from, { kind: "connected", boot }));
}

/** Gossip binds nobody. It is delivered only where a machine waits for it. */
export function isGossip({ message }: Envelope): boolean {
  return message.kind === "report" || message.kind === "checkpoint-signature";
}

/**
 * Delivers the messages and all responses to them.
 *
 * @param onDelivered called after each message, with those still in transit
 */
export function deliverAll(
  draft: Draft,
  envelopes: readonly Envelope[],
  onDelivered: (envelope: Envelope, waiting: readonly Envelope[]) => void = () => undefined,
): void {
  let waiting = envelopes.filter((envelope) => !isGossip(envelope));
  for (let count = 0; ; count += 1) {
    if (count > messagesMax) throw new Error(`expected an end after ${messagesMax} messages`);
    const [envelope, ...rest] = waiting;
    if (envelope === undefined) return;
    waiting = [...rest, ...deliver(draft, envelope).filter((response) => !isGossip(response))];
    onDelivered(envelope, waiting);
  }
}

/** @returns the responses to its sender */
export function deliver(draft: Draft, { from, to, message }: Envelope): Envelope[] {
  const at = draft.machines.findIndex(({ boot }) => boot.bootKey === to.bootKey);
  const back = draft.machines.findIndex(({ boot }) => boot.bootKey === from.bootKey);
  if (at < 0) return [];
  const effects = applyInput(draft, at, { kind: "received", from, message });
  return back < 0 ? [] : collectEnvelopes(draft, at, back, effects);
}

function collectEnvelopes(
  { machines }: Draft,
  from: number,
  to: number,
  effects: readonly Effect[],
): Envelope[] {
  const { boot: sender } = machines[from] as Machine;
  const { boot: receiver } = machines[to] as Machine;
  return effects.flatMap((effect) =>
    effect.kind === "send" && effect.to.bootKey === receiver.bootKey
      ? [{ from: sender, to: receiver, message: effect.message }]
      : [],
  );
}

/** The boots that a waiting machine hears. */
export type Heard = {
  /** Which boot of a member, if its host runs several. */
  readonly which: "newest" | "oldest";
  readonly absent: readonly MemberId[];
};

/** In suspicion times: longer than a leader waits before it asks the contract for help. */
const suspicionTimesMax = 2;
/** A leader uses a permit only after this much silence. */
const permitWaitMs = suspectAfterMs * 5;
const ticksInSuspicionTime = 4;
export const tickMs = suspectAfterMs / ticksInSuspicionTime;

/**
 * Lets time pass for this machine, while the others report their progress to it.
 *
 * @returns its first request to the contract that `isWanted` accepts; null if there is none
 */
export function waitFor<Request extends Effect>(
  draft: Draft,
  at: number,
  isWanted: (effect: Effect) => effect is Request,
  heard: Heard,
): Request | null {
  readContract(draft, at);
  const { peers, permittedAbsent } = (draft.machines[at] as Machine).replica;
  for (const { boot } of peers.values()) {
    if (heard.absent.includes(boot.member)) applyInput(draft, at, { kind: "disconnected", boot });
  }
  for (let round = 0; round <= suspicionTimesMax * ticksInSuspicionTime; round += 1) {
    if (round % ticksInSuspicionTime === 0) hearAll(draft, at, heard);
    const byMs = round === 0 && permittedAbsent.length > 0 ? permitWaitMs : tickMs;
    const request = advanceTime(draft, at, byMs).find(isWanted);
    if (request !== undefined) return request;
  }
  return null;
}

/** Only one of a member's boots is heard. A leader's endpoint may lag. */
function hearAll(draft: Draft, at: number, { which, absent }: Heard): void {
  const { site } = draft.machines[at] as Machine;
  const heard = new Map<number, number>();
  for (const [place, machine] of draft.machines.entries()) {
    if (machine.ended || machine.site === site || absent.includes(machine.boot.member)) continue;
    if (which === "newest" || !heard.has(machine.site)) heard.set(machine.site, place);
  }
  for (const place of heard.values()) {
    if ((draft.machines[place] as Machine).replica.leadership === null) readContract(draft, place);
    // A cold start names only the boots that the leader has a channel to. What it sends on that channel is lost.
    const { boot } = draft.machines[place] as Machine;
    const peer = (draft.machines[at] as Machine).replica.peers.get(boot.bootKey);
    if (peer?.connected !== true) applyInput(draft, at, { kind: "connected", boot });
    for (const envelope of connect(draft, place, at)) {
      if (envelope.message.kind === "report") deliver(draft, envelope);
    }
  }
}
