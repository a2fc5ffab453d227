/**
 * `connect --own`: connects the programs in a member's CVM to the node in that CVM, authenticated as the members' own
 * app.
 *
 * It never fails over to another member. While its node is down, a machine's shared ports are closed, so its programs
 * should lose their locks to machines that are reachable.
 *
 * Safety assumes: only programs of the measured compose file listen on the loopback interface. The node is therefore
 * not verified.
 */

import type { Server, Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { ownApp, ownAppPrefix } from "../../node/src/stateMachine/etcd/reservedNames.ts";
import { admit } from "../clusterAccess/admit.ts";
import { hasCondition } from "../clusterAccess/conditions.ts";
import { host } from "../clusterAccess/ports.ts";
import { postPinned } from "../clusterAccess/request.ts";
import { anyKey } from "../clusterAccess/tls.ts";
import { describeError } from "../lib/failure.ts";
import { printError } from "../lib/terminal.ts";
import { type Identity, parseIdentity } from "./identity.ts";
import type { OwnOptions } from "./options.ts";
import { writeSecrets } from "./secrets.ts";
import { openTunnel } from "./tunnel.ts";

const retryMs = 1_000;
/** Changing root's password revokes all certificates. Programs are refused for at most this long afterwards. */
const checkEveryMs = 5_000;
/** Half of a certificate's lifetime. */
const renewBeforeMs = 1_800_000;

/**
 * Waits until the node has supplied the secrets and accepts the tunnel's identity, and then starts listening.
 *
 * @throws Error if the port is taken
 */
export async function connectToOwn(
  port: number,
  options: OwnOptions,
  reverifyAfterMs = checkEveryMs,
): Promise<Server> {
  const node = new URL(`https://${host}:${options.nodePort}`);
  const clients = new Set<Socket>();
  let identity: Identity | null = null;
  let lastProblem: string | null = null;
  let hasSecrets = false;

  async function signIn(): Promise<void> {
    if (!hasSecrets) await writeSecrets(node, options);
    hasSecrets = true;
    const needsRenewal = identity !== null && identity.expiresAtMs - Date.now() < renewBeforeMs;
    const presentedIdentity = needsRenewal ? null : identity;
    // While access control is disabled, no certificate is needed.
    if (await isAccepted(node, presentedIdentity)) {
      identity = presentedIdentity;
      return;
    }
    const { certificate, key } = await admit(node, { agent: options.agent, user: ownApp });
    identity = parseIdentity(certificate, key);
    // A connection keeps the certificate of its handshake, so the open connections would be refused forever.
    if (!needsRenewal) for (const client of clients) client.destroy();
  }

  /**
   * Logs each problem once.
   * @returns whether signing in succeeded
   */
  async function trySignIn(): Promise<boolean> {
    const currentProblem = await signIn().then(() => null, describeError);
    if (currentProblem !== lastProblem) {
      printError(
        currentProblem === null
          ? "connected to the node"
          : `waiting for a node with TLS: ${currentProblem}`,
      );
    }
    lastProblem = currentProblem;
    return currentProblem === null;
  }

  while (!(await trySignIn())) await pause(retryMs);
  const trusted = { members: [{ endpoint: node.origin, pin: anyKey }], reverifyAfterMs };
  const reverify = () => trySignIn().then(() => trusted);
  const server = await openTunnel(port, trusted, reverify, () => identity);
  return server.on("connection", (client) => {
    clients.add(client);
    client.once("close", () => clients.delete(client));
  });
}

/**
 * Whether the node accepts a request with this identity.
 * @throws Error if the request fails for a reason other than authentication
 */
async function isAccepted(node: URL, identity: Identity | null): Promise<boolean> {
  const range = { key: btoa(ownAppPrefix), serializable: true, count_only: true };
  try {
    const tls = { pin: anyKey, secureContext: identity?.secureContext };
    await postPinned(new URL("/v3/kv/range", node), range, tls, z.object({}));
    return true;
  } catch (error) {
    if (hasCondition(error, "userEmpty")) return false;
    throw error;
  }
}
