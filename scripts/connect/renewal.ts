/**
 * Keeps connections open when their certificate is renewed. A TLS connection cannot present another certificate, so the
 * tunnel calls each member with the new one, and names the connections that should count as having it.
 *
 * A member refuses that for a connection whose certificate has been revoked. It then ends with its certificate.
 */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { z } from "zod";
import {
  computeConnectionId,
  connectionIdsMax,
  renewalPath,
} from "../../node/src/http/credentials/connectionId.ts";
import { memberUrl, postPinned } from "../clusterAccess/request.ts";
import type { Identity } from "./identity.ts";

type Member = { readonly endpoint: string; readonly pin: string };

export type Renewal = {
  /** Closes the connection when its certificate expires, unless it has moved to a later one by then. */
  track(socket: TLSSocket, member: Member, identity: Identity): void;
  /** Moves the connections whose certificates expire before this one. It never rejects. */
  moveTo(identity: Identity): Promise<void>;
};

type Connection = {
  readonly id: string;
  readonly member: Member;
  expiresAtMs: number;
  /** The expiry of the latest certificate that the member has accepted or refused for it. */
  offeredMs: number;
};

const requestTimeoutMs = 5_000;
/** Pause between two readings of the clock. */
const clockCheckEveryMs = 60_000;
const responseSchema = z.object({ connections: z.array(z.string()) });

export function createRenewal(): Renewal {
  const connections = new Set<Connection>();
  return {
    track(socket, member, { expiresAtMs }) {
      if (socket.destroyed) return;
      const id = computeConnectionId(socket);
      const connection = { id, member, expiresAtMs, offeredMs: expiresAtMs };
      connections.add(connection);
      socket.once("close", () => connections.delete(connection));
      closeOnExpiry(connection, socket);
    },
    async moveTo(identity) {
      const due = [...connections].filter(({ offeredMs }) => offeredMs < identity.expiresAtMs);
      const groups = [...Map.groupBy(due, ({ member }) => member.pin).values()];
      await Promise.all(groups.map((group) => moveAtMember(group, identity)));
    },
  };
}

/** @param connections all lead to the same member */
async function moveAtMember(connections: readonly Connection[], identity: Identity): Promise<void> {
  const batch = connections.slice(0, connectionIdsMax);
  if (batch[0] === undefined) return;
  const moved = await requestMove(batch[0].member, batch, identity);
  if (moved === null) return;
  for (const connection of batch) {
    connection.offeredMs = identity.expiresAtMs;
    if (moved.includes(connection.id)) connection.expiresAtMs = identity.expiresAtMs;
  }
  await moveAtMember(connections.slice(connectionIdsMax), identity);
}

/** @returns the ids of the connections that have moved; null if the member should be asked again */
async function requestMove(
  { endpoint, pin }: Member,
  batch: readonly Connection[],
  { secureContext }: Identity,
): Promise<readonly string[] | null> {
  const body = { connections: batch.map(({ id }) => id) };
  const tls = { pin, secureContext, signal: AbortSignal.timeout(requestTimeoutMs) };
  try {
    const url = memberUrl(endpoint, renewalPath);
    return (await postPinned(url, body, tls, responseSchema)).connections;
  } catch {
    return null;
  }
}

/**
 * Members refuse an expired certificate. The client reconnects with the next one. The clock and the expiry are read
 * again and again, because both may change while the connection is open.
 */
export function closeOnExpiry(certificate: Pick<Identity, "expiresAtMs">, socket: Socket): void {
  let wasValid = false;
  let timer: NodeJS.Timeout | undefined;
  function check(): void {
    const remainingMs = certificate.expiresAtMs - Date.now();
    if (remainingMs > 0) wasValid = true;
    else if (wasValid) return void socket.destroy();
    const waitMs = wasValid ? Math.min(remainingMs, clockCheckEveryMs) : clockCheckEveryMs;
    timer = setTimeout(check, waitMs).unref();
  }
  check();
  socket.once("close", () => clearTimeout(timer));
}
