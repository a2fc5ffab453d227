/**
 * Keeps a cluster from repeating what another history has done.
 *
 * If the chain has nonces of a service's wallet that the state lacks, the state was rolled back: by a recovery, by old
 * disks, or by the hosts. Any pending or future payment may then have been made already, so the wallet signs only for the
 * effects that root releases: one by one, or all future ones. The state takes over the chain's nonce at once. So if the chain gets
 * ahead again, a new hold begins, and earlier releases do not count.
 *
 * A drill is a cluster with simulated quotes that has restored another cluster's backup. It runs no effect until root releases it.
 */
import { finishedKey, readProgress } from "../stateMachine/backup/progress.ts";
import type { Lookup } from "../stateMachine/etcd/rights.ts";
import { singleKey, toBytes } from "../store/bytes.ts";
import type { Draft } from "./draft.ts";
import { type Duty, findDraftDuty, writeDuty } from "./duties.ts";
import { createUnknownEffectRefusal } from "./giveUp.ts";
import { refuse } from "./refusal.ts";

/** Holds `held` once a hold has begun. Earlier releases stored a number when it ended. */
const holdKey = (service: string) => toBytes(`service/nonce/${service}/hold`);
const held = toBytes("held");
/** The index at which the last hold began. A released effect has it as its `clearance`. */
const holdIndexKey = (service: string) => toBytes(`service/nonce/${service}/hold/index`);
/** The index at which root has released the service. Effects that start later are not held. */
const holdEndKey = (service: string) => toBytes(`service/nonce/${service}/hold/end`);
/** Exists once root has released the service in a drill. */
const drillReleasedKey = (service: string) => toBytes(`service/nonce/${service}/hold/drill`);

export function beginHold(draft: Draft, service: string, index: number): void {
  draft.put("system", holdKey(service), held);
  draft.put("system", holdIndexKey(service), toBytes(String(index)));
  draft.delete("system", singleKey(holdEndKey(service)));
}

export function isPaymentHeld(draft: Draft, effect: Duty): boolean {
  const lookup = toLookup(draft);
  const end = Number(lookup(holdEndKey(effect.service)) ?? Number.POSITIVE_INFINITY);
  const isInHold = lookup(holdKey(effect.service)) === held && Number.parseInt(effect.id, 10) < end;
  return isInHold && !isReleased(lookup, effect);
}

export function isHeldInDrill(lookup: Lookup, effect: Duty): boolean {
  return isDrillOn(lookup, effect.service) && !isReleased(lookup, effect);
}

/**
 * The caller must be root.
 * @param id of an effect; null for the service's future payments, and for all its effects in a drill
 * @throws Refusal effect.unknown, effect.notHeld
 */
export function release(draft: Draft, service: string, id: string | null, index: number): void {
  const lookup = toLookup(draft);
  const isDrill = isDrillOn(lookup, service);
  if (!isDrill && lookup(holdKey(service)) !== held)
    refuse(409, "effect.notHeld", { detail: `no effect of ${service} is held` });
  if (id === null) {
    if (lookup(holdEndKey(service)) === null)
      draft.put("system", holdEndKey(service), toBytes(String(index)));
    if (isDrill) draft.put("system", drillReleasedKey(service), toBytes("1"));
    return;
  }
  const effect = findDraftDuty(draft, "effect", id);
  if (effect?.service !== service) throw createUnknownEffectRefusal();
  writeDuty(draft, { ...effect, clearance: Number(lookup(holdIndexKey(service)) ?? 0) });
}

function isReleased(lookup: Lookup, { service, clearance }: Duty): boolean {
  return clearance === Number(lookup(holdIndexKey(service)) ?? 0);
}

function isDrillOn(lookup: Lookup, service: string): boolean {
  const isDrill = readProgress(lookup, finishedKey)?.isDrill === true;
  return isDrill && lookup(drillReleasedKey(service)) === null;
}

function toLookup(draft: Draft): Lookup {
  return (key) => draft.get("system", key)?.value ?? null;
}
