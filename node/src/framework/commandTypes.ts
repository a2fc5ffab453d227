/**
 * The format in which members exchange a service's commands.
 *
 * A command is JSON: `["call", route, params, query, body]`, `["timer", id]`, `["effect", id, result]`, `["report",
 * name, input]` from the member that the request names, or `["sent", id, nth, signed, chain, generation, minedCount]` for a
 * transaction that an effect is about to send. At the end of a restore, the leader itself runs `["restored", input]`.
 * It sends `["kept", rows]` to replace or delete the kept transactions of finished effects.
 * Members send `["reclaim", round]` to free space, and `["give-up", id]` or `["release", id]` at root's request.
 * The leader sends `["move"]` for each round of moving rows that have become private.
 *
 * The result is the response: three digits of HTTP status, then the body. A refusal is also a result. Like any result,
 * it is returned only once the state that it was based on is committed, and it is stored under the idempotency key.
 * Only a `TemporaryRefusal` is not stored, such as that of a feature which some members lack until their upgrade.
 */

import type { AdaptInput } from "../stateMachine/backup/progress.ts";
import type { Steps } from "../store/steps.ts";
import type { AnyService } from "./anyService.ts";
import type { Cluster } from "./declarations.ts";
import type { OtherMember } from "./formatCheck.ts";
import type { ReclaimRound } from "./reclaim.ts";
import type { ChainId, SignedVersions } from "./sentTransactions.ts";

export type CallInputs = {
  readonly params: Readonly<Record<string, string>>;
  readonly query: unknown;
  readonly body: unknown;
};

export type Command =
  /** As the client sent it: the route may be an alias, and there is no body if the client sent none. */
  | readonly ["call", route: string, params: CallInputs["params"], query: unknown, body?: unknown]
  | readonly ["timer", id: string]
  | readonly ["restored", input: AdaptInput]
  | readonly ["reclaim", round: ReclaimRound]
  | readonly ["move"]
  | readonly ["give-up", id: string]
  | readonly ["release", id: string | null]
  | readonly ["report", name: string, input: unknown]
  | readonly [
      "sent",
      id: string,
      nth: number,
      signed: SignedVersions,
      chain?: ChainId,
      generation?: number,
      minedCount?: number,
    ]
  | readonly ["kept", rows: readonly (readonly [name: string, signed: SignedVersions | null])[]]
  | readonly ["effect", id: string, result: unknown];

/** The leader's node as commands see it: its inputs and callbacks. */
export type Host = {
  /** The leader's URL. */
  readonly leader: () => string | null;
  readonly cluster: () => Cluster;
  /** For how much of the last `ms` this leader was able to serve. By default there are no outages. */
  readonly servedMsInLast?: (ms: number) => number;
  /** The chain's time at that cluster time. By default the two are equal. */
  readonly chainNowMs?: ((clusterMs: number) => number) | undefined;
  /** The members whose services differ from the leader's. By default there are none. */
  readonly listOtherMembers?: (() => readonly OtherMember[]) | undefined;
  /** Processor time in milliseconds, for measuring commands. */
  readonly nowMs: () => number;
  /**
   * Runs a service's code in a context that lets leftover async work be traced to the service. The code may be
   * interrupted at any point.
   */
  readonly runInServiceScope: <Result>(
    service: Pick<AnyService, "name" | "options">,
    run: () => Result,
  ) => Result;
  /** Like `runInServiceScope`, which is the default, but cheaper within a batch of commands. */
  readonly runInServiceStep?:
    | (<Result>(service: Pick<AnyService, "name" | "options">, run: () => Result) => Steps<Result>)
    | undefined;
  /** Called when the command that `description` describes has thrown an exception. Nothing was written. */
  readonly onFailure: (
    service: string,
    description: string,
    error: unknown,
    isDuty: boolean,
  ) => void;
  readonly onDuration: (service: string, description: string, ms: number) => void;
};
