/**
 * Workloads sign in by what they run: a quote over their key and a nonce from this node gives them a certificate for
 * that key. Whoever carries the messages learns nothing that is of use without the key.
 */
import { createPublicKey, type KeyObject } from "node:crypto";
import type { Service } from "../../runtime/service.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { rolesOf } from "../../stateMachine/etcd/rights.ts";
import { callMsMax } from "../etcd/context.ts";
import { sharedSecret } from "../etcd/tokens.ts";
import { RequestError } from "../message/problem.ts";
import { credentialMs } from "./lifetime.ts";
import { createNonces } from "./nonces.ts";
import { authorityBy, type CertifyClient, subjectOf } from "./workloads.ts";

export type Admission = {
  /** Returns what a proof has to contain. */
  offer(): { readonly nonce: string; readonly chainId: number; readonly contract: string };
  /** @throws by its promise: RequestError; CallError command.denied, with what was wrong with the proof */
  accept(proof: unknown): Promise<{ readonly user: string; readonly certificate: string }>;
};

/** The host makes quotes one after another, and may have others to make first. */
const nonceMsMax = 300_000;

export function createAdmission(service: Service, certifyClient: CertifyClient): Admission {
  const nonces = createNonces(nonceMsMax);
  const isUser = (user: string) =>
    service.store.read("linearizable", (_store, _at, lookup) => rolesOf(lookup, user) !== null);
  return {
    offer() {
      const { id, contract } = service.status().chain;
      if (id === null || contract === null) throw refused("the node does not know its cluster yet");
      return { nonce: nonces.give(), chainId: id, contract };
    },
    async accept(proof) {
      const { nonce } = proof as { readonly nonce?: unknown };
      if (typeof nonce !== "string" || !nonces.take(nonce)) {
        throw refused(`the nonce: expected one that was given within ${nonceMsMax} ms, used once`);
      }
      const { user, publicKey } = await service.admit(proof, isUser);
      const key = readKey(publicKey);
      const signal = AbortSignal.timeout(callMsMax);
      const call = { service, caller: null, address: "", signal };
      const secret = await sharedSecret(call).catch((error: unknown) => {
        if (error instanceof EtcdError) throw refused(error.message);
        throw error;
      });
      const endsAt = new Date(service.timeMs() + credentialMs);
      const subject = { publicKey: key, endsAt };
      return { user, certificate: certifyClient(authorityBy(secret), subjectOf(user), subject) };
    },
  };
}

function readKey(hex: string): KeyObject {
  try {
    return createPublicKey({ key: Buffer.from(hex, "hex"), format: "der", type: "spki" });
  } catch {
    throw refused("the public key: expected DER, SubjectPublicKeyInfo");
  }
}

function refused(message: string): RequestError {
  return new RequestError({ code: "login.refused" }, message);
}
