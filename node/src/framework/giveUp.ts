/**
 * Requests to give up an effect's transactions. A request is never withdrawn, so every attempt of the effect gets the
 * same result: a transaction that has no nonce yet is never signed, and for one that has, the chain decides.
 *
 * An effect has to declare who may give it up. All other effects rely on their transactions being sent.
 */
import { toBytes } from "../store/bytes.ts";
import type { AnyService } from "./anyService.ts";
import type { Draft } from "./draft.ts";
import { findDraftDuty } from "./duties.ts";
import { Refusal, refuse } from "./refusal.ts";

/** It is among the effect's transactions, so every release deletes it together with the effect. */
export const giveUpKey = (id: string) => toBytes(`service/sent/${id}/given-up`);

export function isGivenUp(draft: Draft, id: string): boolean {
  return (draft.get("system", giveUpKey(id))?.value ?? null) !== null;
}

/** @returns whether the effect was still pending */
export function giveUpAsService(draft: Draft, service: AnyService, id: string): boolean {
  const duty = findDraftDuty(draft, "effect", id);
  if (duty?.service !== service.name) return false;
  if (service.effects.get(duty.name)?.options.mayGiveUp === undefined)
    throw new Error(`${duty.name} cannot be given up: expected it to be declared with mayGiveUp`);
  draft.put("system", giveUpKey(id), toBytes("1"));
  return true;
}

/** The caller must be root. @throws Refusal effect.unknown, effect.protected */
export function giveUpAsRoot(draft: Draft, service: AnyService, id: string): void {
  const duty = findDraftDuty(draft, "effect", id);
  if (duty?.service !== service.name) throw createUnknownEffectRefusal();
  if (service.effects.get(duty.name)?.options.mayGiveUp !== "root") {
    const detail = `root may not give up ${service.name}'s effect ${duty.name}, because it is not declared with mayGiveUp: "root". Fund the wallet, or change the service. To delete its effects that have signed no transaction, run \`dstack-cluster shares services/${service.name} --drop effects\``;
    refuse(409, "effect.protected", { detail });
  }
  draft.put("system", giveUpKey(id), toBytes("1"));
}

export function createUnknownEffectRefusal(): Refusal {
  const detail = "no pending effect has this id: expected one that GET /@cluster/effects lists";
  return new Refusal(404, "effect.unknown", { detail });
}
