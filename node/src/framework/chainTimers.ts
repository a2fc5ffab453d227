/**
 * Timers that go by the chain's time.
 *
 * A new leader may have read an older block than its predecessor. So each such timer records its time when it fires, and
 * no later command of its service sees an earlier one.
 */
import { chainTimersVersion, versionKey } from "../stateMachine/clusterVersion.ts";
import type { Lookup } from "../stateMachine/etcd/rights.ts";
import { toBytes } from "../store/bytes.ts";
import type { TimerOptions } from "./declarations.ts";
import type { Draft } from "./draft.ts";
import { chainTimerSuffix, type Duty } from "./duties.ts";
import { MembersBehindRefusal } from "./formatCheck.ts";

const firedKey = (service: string) => toBytes(`service/nonce/${service}/chainTime`);

/** @returns the end of the timer's id @throws MembersBehindRefusal while a leader could fire it by its own clock */
export function chooseTimerSuffix(options: TimerOptions | undefined, lookup: Lookup): string {
  if (options === undefined) return "";
  if (options.clock !== "chain")
    throw new Error(`at: expected the options { clock: "chain" }, got ${JSON.stringify(options)}`);
  if (Number(lookup(versionKey)) >= chainTimersVersion) return chainTimerSuffix;
  const detail = "a timer by the chain's time needs 0.8.0 at all members: finish the upgrade";
  throw new MembersBehindRefusal(detail, []);
}

export function recordFiredTimer(draft: Draft, { id, service, dueMs }: Duty): void {
  if (id.endsWith(chainTimerSuffix) && dueMs > readFiredMs(draft, service))
    draft.put("system", firedKey(service), toBytes(String(dueMs)));
}

export function readFiredMs(draft: Draft, service: string): number {
  return Number(draft.get("system", firedKey(service))?.value ?? 0);
}
