/** Knows when the operator's limits and alarms were in force. They excuse a refusal for lack of space. */
import { alarmRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import {
  type SetShareCommand,
  setShareService,
} from "../../../../node/src/stateMachine/owners/setShare.ts";
import type { Committed } from "../oracle/witness.ts";
import { nowMs } from "../system/scheduler.ts";

/** An alarm restricts all owners. */
export const everybody = "*";

export class Restrictions {
  /** By owner: when its last restriction ended; Infinity while it lasts. */
  readonly #endedMs = new Map<string, number>();

  /** Call this before the command is sent, because a leader acts on it before it is committed. */
  begin(owner: string): void {
    this.#endedMs.set(owner, Number.POSITIVE_INFINITY);
  }

  /** A command that timed out may take effect after a later one, so the log's order decides. */
  commit({ request }: Committed): void {
    if (request?.service === setShareService) {
      const { owner, limit } = JSON.parse(request.command) as SetShareCommand;
      this.#record(owner, limit !== null);
    } else if (request?.service === "etcd/alarm") {
      const { action } = decode(alarmRequest, Buffer.from(request.command, "latin1"));
      this.#record(everybody, action === "ACTIVATE");
    }
  }

  wasRestricted(owner: string, sinceMs: number): boolean {
    return [owner, everybody].some((each) => (this.#endedMs.get(each) ?? -1) >= sinceMs);
  }

  #record(owner: string, isRestricted: boolean): void {
    if (isRestricted) this.begin(owner);
    else this.#endedMs.set(owner, nowMs());
  }
}
