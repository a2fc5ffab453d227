/**
 * Answers all requests that wait for a quote with the same one. A host makes only a few quotes a second, one at a time,
 * and each verifier needs one from each member.
 */
import { setTimeout as pause } from "node:timers/promises";
import { createFairLimiter } from "../../framework/fairLimiter.ts";
import { combineNonces, sharedNoncesMax } from "../../lib/sharedNonce.ts";
import type { Attestation } from "../../runtime/api/evidence.ts";
import { overloaded } from "../../runtime/calls/calls.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";

type SharedAttestation = Attestation & { readonly nonces: readonly string[] };
type Batch = { readonly nonces: string[]; readonly result: Promise<SharedAttestation> };

/** Rejects with CallError overloaded, or like `NodeApi.attestation`. */
export type ShareQuote = (nonce: string, address: string) => Promise<SharedAttestation>;

/** One address gets half of them, which is enough for a thousand sidecars behind a gateway. */
const placesMax = 8 * sharedNoncesMax;
/** After a quote, the host gets as much time for others, such as this node's own proof, up to this limit. */
const restMsMax = 1_000;

export function createSharedQuotes(service: Pick<NodeApi, "attestation">): ShareQuote {
  const waiting: Batch[] = [];
  const places = createFairLimiter(placesMax);
  let turn = Promise.resolve();

  function addBatch(): Batch {
    const nonces: string[] = [];
    let startedMs = 0;
    const result = turn.then(async () => {
      waiting.shift();
      startedMs = performance.now();
      return { ...(await service.attestation(combineNonces(nonces))), nonces };
    });
    const rest = () => pause(Math.min(performance.now() - startedMs, restMsMax));
    turn = result.then(rest, rest);
    waiting.push({ nonces, result });
    return { nonces, result };
  }

  return async (nonce, address) => {
    const release = places.tryAcquire(address);
    if (release === null) throw overloaded("slowCalls");
    const batch = waiting.find(({ nonces }) => nonces.length < sharedNoncesMax) ?? addBatch();
    batch.nonces.push(nonce);
    return await batch.result.finally(release);
  };
}
