/** What follows for its replicas when a member is silent. */
import type { Rows } from "../../framework/tables.ts";
import type { Member, Replica } from "./tables.ts";

/** After so long without a sign of life, a member gets no replicas, and its own start elsewhere. */
export const lostMs = 10_000;
/** Time for a member's engine to end a container, after the time at which it begins to. */
const endingMs = 20_000;

type Members = { readonly members: Rows<Member> };

export function silentMsOf({ members }: Members, member: string): number {
  return members.get(member)?.silentMs ?? 0;
}

/** So long after its member was last heard, a replica has certainly ended; infinite if nothing ends it there. */
export function surelyOverMs({ stopAfterDisconnectMs }: Replica): number {
  return (stopAfterDisconnectMs ?? Number.POSITIVE_INFINITY) + endingMs;
}

/** Whether clients should be sent to it. At a silent member it may serve until its time to stop is over. */
export function isServing(c: Members, replica: Replica): boolean {
  const { state, member, stopAfterDisconnectMs } = replica;
  return state === "healthy" && silentMsOf(c, member) < (stopAfterDisconnectMs ?? lostMs);
}

/** @returns null unless its member is silent, and the replica is not replaced yet */
export function silenceOf(c: Members, replica: Replica): string | null {
  const silentMs = silentMsOf(c, replica.member);
  const hasEndedWell = replica.exitCode === 0;
  if (silentMs < lostMs || !replica.wanted || hasEndedWell) return null;
  const silence = `its member has been silent for ${Math.round(silentMs / 1_000)} s`;
  if (replica.volumes !== undefined) return `${silence}; it stays there, with its volumes`;
  if (!replica.atMostOnce) return null;
  return `${silence}; it starts elsewhere after ${Math.round(surelyOverMs(replica) / 1_000)} s`;
}
