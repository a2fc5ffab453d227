/** What happens to a member's replicas when it stops sending heartbeats. */
import type { Rows } from "../../framework/tables.ts";
import type { Member, Replica } from "./tables.ts";

/**
 * After this long without a heartbeat, a member gets no new replicas, and its existing replicas are started elsewhere.
 */
export const lostMs = 10_000;
/** Time that a member's engine may need to stop a container. */
const containerStopMs = 20_000;

type Members = { readonly members: Rows<Member> };

export function memberSilenceMs({ members }: Members, member: string): number {
  return members.get(member)?.silentMs ?? 0;
}

/**
 * How long after its member's last heartbeat a replica has certainly stopped. Infinite if the replica is not configured
 * to stop after a disconnection.
 */
export function certainlyStoppedAfterMs({ stopAfterDisconnectMs }: Replica): number {
  return (stopAfterDisconnectMs ?? Number.POSITIVE_INFINITY) + containerStopMs;
}

/**
 * Whether clients should be sent to the replica. On a silent member, a replica counts as serving until its
 * disconnection timeout has passed.
 */
export function isServing(tables: Members, replica: Replica): boolean {
  const { state, member, stopAfterDisconnectMs } = replica;
  return state === "healthy" && memberSilenceMs(tables, member) < (stopAfterDisconnectMs ?? lostMs);
}

/**
 * @returns a description if the replica's member is silent and the replica has not been replaced yet; otherwise null
 */
export function describeSilence(tables: Members, replica: Replica): string | null {
  const silentMs = memberSilenceMs(tables, replica.member);
  const hasSucceeded = replica.exitCode === 0;
  if (silentMs < lostMs || !replica.wanted || hasSucceeded) return null;
  const silence = `its member has been silent for ${Math.round(silentMs / 1_000)} s`;
  if (replica.volumes !== undefined) return `${silence}; it stays there, with its volumes`;
  if (!replica.atMostOnce) return null;
  return `${silence}; it starts elsewhere after ${Math.round(certainlyStoppedAfterMs(replica) / 1_000)} s`;
}
