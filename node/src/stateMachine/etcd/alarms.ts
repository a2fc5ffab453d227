/**
 * The alarm NOSPACE as an operator raises it, in the name of any member. Until it is disarmed, etcd's API puts no keys
 * and grants no leases. Services continue, as they keep the cluster running.
 */
import { singleKey, toBytes } from "../../store/bytes.ts";
import type { Transaction } from "../transaction.ts";
import { EtcdError } from "./errors.ts";
import type { Lookup } from "./rights.ts";

/** Holds the members' ids, with commas between them. */
const alarmKey = toBytes("alarm/noSpace");

/** The ids of the members in whose name the alarm is raised. */
export function readAlarmedMembers(lookup: Lookup): readonly bigint[] {
  return lookup(alarmKey)?.split(",").map(BigInt) ?? [];
}

export function setAlarm(transaction: Transaction, member: bigint, isRaised: boolean): void {
  const members = new Set(readAlarmedMembers(transaction.lookup));
  if (isRaised) members.add(member);
  else members.delete(member);
  if (members.size === 0) transaction.delete("system", singleKey(alarmKey));
  else transaction.put("system", alarmKey, toBytes([...members].join()));
}

/** @throws EtcdError noSpace */
export function requireNoAlarm({ get }: Transaction): void {
  if (get("system", alarmKey) !== null) throw new EtcdError("noSpace");
}
