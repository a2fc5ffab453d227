/**
 * Checks who has signed a page's session. Whether the session is over is decided with each call, in framework/signIns.ts.
 *
 * Anyone can send new signatures. Each costs less than the seal around it, so the queue of sealed calls paces them too. A
 * second queue would refuse calls that are already decrypted, and after a failover their repetitions would crowd out the rest.
 */
import { createHmac, hash, timingSafeEqual } from "node:crypto";
import { utf8ToBytes } from "@noble/hashes/utils.js";
import * as PersonalMessage from "ox/PersonalMessage";
import { getErrorMessage, quoted } from "../../errors.ts";
import type { EffectContext } from "../../framework/service.ts";
import { recoverHashSigner } from "../../lib/walletSignature.ts";
import { CallError } from "../../runtime/calls/calls.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import {
  decodeSession,
  formatSessionText,
  type Session,
  type SessionStart,
  sessionMs,
} from "../../sealed/session.ts";
import { readIndexOffset } from "../../stateMachine/backup/progress.ts";
import { readClusterVersion, secrecyVersion } from "../../stateMachine/clusterVersion.ts";
import type { Visitor } from "../../stateMachine/request.ts";
import { RequestError } from "../message/problem.ts";

export type GetSecrets = () => Pick<EffectContext, "secret" | "formerSecrets">;
const secretName = "sessions";

/** Rejects with RequestError session.invalid; CallError node.unavailable */
export type CheckSession = (token: string) => Promise<Visitor>;

/** @param generationSize a session is remembered until one or two times this many others have come after its last use */
export function createSessionCheck(
  service: NodeApi,
  getSecrets: GetSecrets,
  sites: readonly string[],
  generationSize = 50_000,
): CheckSession {
  let recent = new Set<string>();
  let older = new Set<string>();

  return async (token) => {
    await requireReadyForSessions(service);
    const session = decodeSession(token) ?? refuse("expected a session from signIn");
    const { site, address, index, issuedMs } = session;
    if (!sites.includes(site)) refuse(`the site ${quoted(site)} is not in the cluster's SITES`);
    const id = hash("sha256", token, "base64url");
    if (!recent.has(id) && !older.has(id)) {
      await requireStamp(getSecrets, session);
      await clientWork.run(() => requireSigned(service, session));
    }
    if (recent.add(id).size >= generationSize) [older, recent] = [recent, new Set()];
    return { address, index, endsMs: issuedMs + sessionMs };
  };
}

/** The read is linearizable, so the new session comes after every ending that its user can know of. */
export async function readSessionStart(
  service: NodeApi,
  getSecrets: GetSecrets,
): Promise<SessionStart> {
  await requireReadyForSessions(service);
  const secret = await getSecrets().secret(secretName).catch(throwLackOfSecret);
  const start = await service.query("linearizable", (_store, _at, lookup, { index }) => ({
    issuedMs: service.timeMs(),
    index: index + readIndexOffset(lookup),
  }));
  return { ...start, stamp: computeStamp(secret, start).toString("hex") };
}

async function requireStamp(getSecrets: GetSecrets, session: Session): Promise<void> {
  const secrets = getSecrets();
  const isStampedBy = (secret: string) =>
    timingSafeEqual(computeStamp(secret, session), Buffer.from(session.stamp, "hex"));
  if (isStampedBy(await secrets.secret(secretName).catch(throwLackOfSecret))) return;
  const former = await secrets.formerSecrets(secretName).catch(throwLackOfSecret);
  if (!former.some(isStampedBy)) refuse("expected a time and an index from this cluster");
}

function computeStamp(secret: string, { issuedMs, index }: Omit<SessionStart, "stamp">): Buffer {
  return createHmac("sha256", secret).update(`${issuedMs} ${index}`).digest().subarray(0, 16);
}

function throwLackOfSecret(error: unknown): never {
  throw unavailable(getErrorMessage(error));
}

async function requireReadyForSessions(service: NodeApi): Promise<void> {
  // An earlier release's leader cannot read a visitor's request.
  if ((await service.store.read("local", readClusterVersion, { awaits: "auth" })) < secrecyVersion)
    throw unavailable("users can sign in once all members run this release");
  // Until then, the time is only that of the host, which could revive an expired session.
  if (service.clock()?.confirmed !== true)
    throw unavailable("neither the chain nor another member has confirmed this member's time yet");
}

function requireSigned(service: NodeApi, session: Session): void {
  const { id: chainId, contract } = service.status().chain;
  if (chainId === null || contract === null) throw unavailable("the node is starting");
  const text = formatSessionText({ chainId, contract }, session);
  const payload = PersonalMessage.getSignPayload(utf8ToBytes(text));
  if (recoverHashSigner(payload, session.signature) !== session.address)
    refuse("expected a signature for this cluster by the address's own key, and not by a contract");
}

function refuse(reason: string): never {
  throw new RequestError({ code: "session.invalid" }, `the session: ${reason}`);
}

function unavailable(reason: string): CallError {
  return new CallError({ code: "node.unavailable", reason }, reason);
}
