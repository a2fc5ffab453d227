/**
 * A workload signs in by proving which code it runs. It sends a quote over its public key and a nonce from this node,
 * and receives a certificate for that key. An intermediary learns nothing that is useful without the private key.
 */
import { createPublicKey, type KeyObject } from "node:crypto";
import { TLSSocket } from "node:tls";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { haveRolesExpired, readRoles } from "../../stateMachine/etcd/rights.ts";
import { findCertificateUser, isAnonymous, moveConnection } from "../credentials/certificate.ts";
import { credentialLifetimeMs } from "../credentials/lifetime.ts";
import {
  type CertifyClient,
  deriveAuthorityKey,
  toCertificateSubject,
} from "../credentials/workloads.ts";
import { callMsMax } from "../etcd/context.ts";
import { ensureSharedSecret } from "../etcd/tokens.ts";
import { isDeclared, RequestError } from "../message/problem.ts";
import { asCallError } from "./caller.ts";
import { createNonces } from "./nonces.ts";

export type Admission = {
  /** Returns the nonce and the cluster's identity, which a proof has to contain. */
  createChallenge(socket: unknown): Promise<{
    readonly nonce: string;
    readonly chainId: number;
    readonly contract: string;
    /** Tells a client with a certificate whether it needs a new one: null if the certificate is not accepted. */
    readonly caller?: Caller | null;
  }>;
  /** Rejects with RequestError; CallError command.denied, with what was wrong with the proof */
  verifyProof(proof: unknown): Promise<{
    readonly user: string;
    readonly certificate: string;
    /** Set if the machine lacks Intel's updates: when it will be refused, since the Unix epoch. */
    readonly tcbGraceEndsMs?: number;
  }>;
  /**
   * Moves the caller's other connections to the certificate of this one. Rejects with RequestError login.refused
   * @returns the ids of those that have moved
   */
  moveConnections(socket: unknown, ids: readonly string[]): Promise<readonly string[]>;
};

/** `roles` is null if this node knows no such user. */
type Caller = { readonly user: string; readonly roles: readonly string[] | null };

/** How long a nonce is valid. It is generous, because a host generates quotes one at a time and may have a queue. */
const nonceMsMax = 300_000;

export function createAdmission(service: NodeApi, certifyClient: CertifyClient): Admission {
  const nonces = createNonces(nonceMsMax);
  const isUser = (user: string) =>
    service.store.read(
      "linearizable",
      (_store, _revisions, lookup) => readRoles(lookup, user) !== null,
    );
  return {
    async createChallenge(socket) {
      service.requireOpen?.();
      const { id, contract } = service.status().chain;
      if (id === null || contract === null)
        throw loginRefused("the node does not know its cluster yet");
      const challenge = { nonce: nonces.issue(), chainId: id, contract };
      return isAnonymous(socket)
        ? challenge
        : { ...challenge, caller: await findCaller(service, socket) };
    },
    async moveConnections(socket, ids) {
      const user = await findCertificateUser(service, socket);
      if (user === null || !(socket instanceof TLSSocket))
        throw loginRefused("the client certificate: expected one that this member accepts");
      const target = { renewed: socket, user };
      const moved = await Promise.all(ids.map((id) => moveConnection(service, id, target)));
      return ids.filter((_, index) => moved[index]);
    },
    async verifyProof(proof) {
      const { nonce } = proof as { readonly nonce?: unknown };
      if (typeof nonce !== "string" || !nonces.consume(nonce)) {
        throw loginRefused(
          `the nonce: expected an unused one, issued within the last ${nonceMsMax} ms`,
        );
      }
      const { user, publicKey, tcbGraceEndsMs } = await admit(service, proof, isUser);
      const key = readKey(publicKey);
      const signal = AbortSignal.timeout(callMsMax);
      const call = { service, caller: null, address: "", signal };
      const secret = await ensureSharedSecret(call).catch((error: unknown) => {
        if (error instanceof EtcdError) throw loginRefused(error.message);
        throw error;
      });
      const endsAt = new Date(service.timeMs() + credentialLifetimeMs);
      const subject = { publicKey: key, endsAt };
      return {
        user,
        certificate: certifyClient(deriveAuthorityKey(secret), toCertificateSubject(user), subject),
        ...(tcbGraceEndsMs && { tcbGraceEndsMs }),
      };
    },
  };
}

/** @returns null unless this node accepts the connection's certificate */
export async function findCaller(service: NodeApi, socket: unknown): Promise<Caller | null> {
  service.requireOpen?.();
  const user = await findCertificateUser(service, socket);
  if (user === null) return null;
  return service.store.read(
    "local",
    (_store, _revisions, lookup) => {
      // A sidecar that is told of no roles would ask the owner for a grant.
      if (haveRolesExpired(lookup, user)) throw asCallError(new EtcdError("rolesExpired"));
      return { user, roles: readRoles(lookup, user) };
    },
    { awaits: "auth" },
  );
}

/** Marks the refusal of a workload that is not a user, because a sidecar waits until it is one. */
async function admit(
  service: Pick<NodeApi, "admit">,
  ...[proof, isUser]: Parameters<NodeApi["admit"]>
) {
  let isKnown = true;
  try {
    return await service.admit(proof, async (user) => {
      isKnown = await isUser(user);
      return isKnown;
    });
  } catch (error) {
    if (isKnown || !isDeclared(error) || error.fault.code !== "command.denied") throw error;
    throw new RequestError({ ...error.fault, condition: "unknownWorkload" }, error.message);
  }
}

function readKey(hex: string): KeyObject {
  try {
    return createPublicKey({ key: Buffer.from(hex, "hex"), format: "der", type: "spki" });
  } catch {
    throw loginRefused("the public key: expected DER, SubjectPublicKeyInfo");
  }
}

function loginRefused(message: string): RequestError {
  return new RequestError({ code: "login.refused" }, message);
}
