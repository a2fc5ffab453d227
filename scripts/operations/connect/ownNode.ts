/**
 * `connect --own`: connects the programs in a member's CVM to its node, as the members' own app.
 *
 * It never fails over to another member. Without its node a machine's shared ports are closed, so its programs should lose
 * their locks to machines that can be reached.
 *
 * Safety assumes: only programs of the measured compose file listen on the loopback. So the node is not verified.
 */
import type { Server, Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { EtcdError } from "../../../node/src/stateMachine/etcd/errors.ts";
import { ownApp, ownAppPrefix } from "../../../node/src/stateMachine/etcd/rights.ts";
import { describeError } from "../../lib/failure.ts";
import { printError } from "../../lib/terminal.ts";
import { admit } from "../../target/admit.ts";
import { host } from "../../target/ports.ts";
import { postPinned } from "../../target/request.ts";
import { anyKey } from "../../target/tls.ts";
import { type Identity, parseIdentity } from "./identity.ts";
import type { OwnOptions } from "./options.ts";
import { writeSecrets } from "./secrets.ts";
import { openTunnel } from "./tunnel.ts";

const retryMs = 1_000;
/** A new password of root revokes all certificates. Programs notice that for at most this long. */
const checkEveryMs = 5_000;
/** Half of a certificate's lifetime. */
const renewBeforeMs = 1_800_000;

/**
 * Waits for the node, and listens once that accepts it.
 *
 * @throws EnclaveError if the secrets cannot be derived; Error if the port is taken
 */
export async function connectToOwn(
  port: number,
  options: OwnOptions,
  againMs = checkEveryMs,
): Promise<Server> {
  await writeSecrets(options);
  const node = new URL(`https://${host}:${options.nodePort}`);
  const clients = new Set<Socket>();
  let identity: Identity | null = null;
  let problem: string | null = null;

  async function signIn(): Promise<void> {
    const isDue = identity !== null && identity.endsMs - Date.now() < renewBeforeMs;
    const presented = isDue ? null : identity;
    // While permissions are off, there are no certificates, and none is needed.
    if (await isAccepted(node, presented)) {
      identity = presented;
      return;
    }
    const { certificate, key } = await admit(node, { agent: options.agent, user: ownApp });
    identity = parseIdentity(certificate, key);
    // A connection keeps the certificate that it began with, and these would be refused for ever.
    if (!isDue) for (const client of clients) client.destroy();
  }

  /**
   * Logs each problem once.
   * @returns whether it is signed in
   */
  async function trySignIn(): Promise<boolean> {
    const found = await signIn().then(() => null, describeError);
    if (found !== problem) {
      printError(found === null ? "the node answers" : `waiting for a node with TLS: ${found}`);
    }
    problem = found;
    return found === null;
  }

  while (!(await trySignIn())) await pause(retryMs);
  const trusted = { members: [{ endpoint: node.origin, pin: anyKey }], againMs };
  const reverify = () => trySignIn().then(() => trusted);
  const server = await openTunnel(port, trusted, reverify, () => identity);
  return server.on("connection", (client) => {
    clients.add(client);
    client.once("close", () => clients.delete(client));
  });
}

/** @throws Error if the node fails for another reason */
async function isAccepted(node: URL, identity: Identity | null): Promise<boolean> {
  const range = { key: btoa(ownAppPrefix), serializable: true, count_only: true };
  try {
    await postPinned(new URL("/v3/kv/range", node), range, {
      pin: anyKey,
      secureContext: identity?.secureContext,
    });
    return true;
  } catch (error) {
    if (describeError(error).endsWith(new EtcdError("userEmpty").message)) return false;
    throw error;
  }
}
