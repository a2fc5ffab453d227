/** What happens to a member's replicas when it stops sending heartbeats. */
import type { Rows } from "../../framework/tables.ts";
import type { Member, Replica } from "./tables.ts";

/** After this long without a heartbeat, a member gets no new replicas, and its own are started elsewhere. */
export const lostMs = 10_000;
/** Time that a member's engine may need to stop a container. */
const endingMs = 20_000;

type Members = { readonly members: Rows<Member> };

export function memberSilenceMs({ members }: Members, member: string): number {
  return members.get(member)?.silentMs ?? 0;
}

/** So long after its member was last heard, a replica has certainly ended; infinite if nothing ends it there. */
export function certainlyStoppedAfterMs({ stopAfterDisconnectMs }: Replica): number {
  return (stopAfterDisconnectMs ?? Number.POSITIVE_INFINITY) + endingMs;
}

/** Whether clients should be sent to it. At a silent member it may serve until its time to stop is over. */
export function isServing(c: Members, replica: Replica): boolean {
  const { state, member, stopAfterDisconnectMs } = replica;
  return state === "healthy" && memberSilenceMs(c, member) < (stopAfterDisconnectMs ?? lostMs);
}

/** @returns null unless its member is silent, and the replica is not replaced yet */
export function describeSilence(c: Members, replica: Replica): string | null {
  const silentMs = memberSilenceMs(c, replica.member);
  const hasSucceeded = replica.exitCode === 0;
  if (silentMs < lostMs || !replica.wanted || hasSucceeded) return null;
  const silence = `its member has been silent for ${Math.round(silentMs / 1_000)} s`;
  if (replica.volumes !== undefined) return `${silence}; it stays there, with its volumes`;
  if (!replica.atMostOnce) return null;
  return `${silence}; it starts elsewhere after ${Math.round(certainlyStoppedAfterMs(replica) / 1_000)} s`;
}
