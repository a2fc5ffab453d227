/**
 * The NOSPACE alarm, which an operator can raise on behalf of any member. Until it is disarmed, etcd's API refuses puts
 * and lease grants. Services continue, because they keep the cluster running.
 */
import { singleKey, toBytes } from "../../store/bytes.ts";
import type { Transaction } from "../transaction.ts";
import { EtcdError } from "./errors.ts";
import type { Lookup } from "./rights.ts";

/** The value of this key is a comma-separated list of member ids. */
const alarmKey = toBytes("alarm/noSpace");

/** The ids of the members for which the alarm is raised. */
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
