/**
 * Keeps a recovered cluster from paying twice by itself.
 *
 * After a recovery, the cluster repeats work of the abandoned history: pending effects, timers, queued calls and the
 * chain's events. If a service's wallet has used nonces that the backup lacks, any of that work may have been paid. The
 * wallet then signs only for effects that are cleared, until root releases the service.
 *
 * A timer or an effect is cleared if it stems from a client's call since the recovery, or if root has released it. The
 * mark is the recovery's offset (recovery.ts), so it does not count after the next recovery.
 */
import type { Lookup } from "../stateMachine/etcd/rights.ts";
import { toBytes } from "../store/bytes.ts";
import type { Command } from "./commandTypes.ts";
import type { Draft } from "./draft.ts";
import { type Duty, dutyKey, findDraftDuty, parseDuty, writeDuty } from "./duties.ts";
import { createUnknownEffectRefusal } from "./giveUp.ts";
import { readRecoveryOffset } from "./recovery.ts";
import { refuse } from "./refusal.ts";

/** Holds `held`, or the offset of the recovery after which root has released the service. */
const holdKey = (service: string) => toBytes(`service/nonce/${service}/hold`);
const held = toBytes("held");

/** @returns the mark for the timers and effects that this command starts */
export function findClearance(lookup: Lookup, [kind, id]: Command): Duty["clearance"] {
  const offset = readRecoveryOffset(lookup);
  if (offset === 0) return undefined;
  if (kind === "call") return offset;
  const stored = kind === "timer" || kind === "effect" ? lookup(dutyKey(kind, id)) : null;
  return stored === null ? undefined : parseDuty(stored).clearance;
}

/**
 * @param hasUnknownNonces it is recorded, because the wallet's next transaction hides the gap
 * @returns whether the effect is held
 */
export function updateHold(draft: Draft, effect: Duty, hasUnknownNonces: boolean): boolean {
  const lookup = toLookup(draft);
  const [offset, key] = [readRecoveryOffset(lookup), holdKey(effect.service)];
  if (offset === 0 || lookup(key) === String(offset)) return false;
  if (hasUnknownNonces && lookup(key) !== held) draft.put("system", key, held);
  return lookup(key) === held && effect.clearance !== offset;
}

/**
 * The caller must be root.
 * @param id of an effect; null for all present and future effects of the service
 * @throws Refusal effect.unknown, effect.notHeld
 */
export function release(draft: Draft, service: string, id: string | null): void {
  const offset = readRecoveryOffset(toLookup(draft));
  if (offset === 0) {
    const detail = "effects are held only after a recovery, and this cluster has had none";
    refuse(409, "effect.notHeld", { detail });
  }
  if (id === null) {
    draft.put("system", holdKey(service), toBytes(String(offset)));
    return;
  }
  const effect = findDraftDuty(draft, "effect", id);
  if (effect?.service !== service) throw createUnknownEffectRefusal();
  writeDuty(draft, { ...effect, clearance: offset });
}

function toLookup(draft: Draft): Lookup {
  return (key) => draft.get("system", key)?.value ?? null;
}
