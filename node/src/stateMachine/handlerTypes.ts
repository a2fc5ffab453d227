/** The types of a command handler and of its outcome. */

import type { Steps } from "../store/steps.ts";
import type { Admission } from "./private/queuedCalls.ts";
import type { Transaction } from "./transaction.ts";

/** Anything written before a refusal is undone. */
export type Outcome =
  | {
      readonly kind: "applied";
      /** In the service's own encoding, with one character per byte. */
      readonly result: string;
      /** Nothing was written, and a retry may have another result. So it is not stored under the idempotency key. */
      readonly isTemporary?: true;
      /** The command is to be queued, or stays in its queue. In that case the result is the reason. */
      readonly admission?: Admission;
    }
  | { readonly kind: "refused"; readonly reason: string };

/**
 * `repeat`: the command already has a result, which its caller gets unless the handler throws a denial. All writes are
 * undone, so the handler only needs to check whether the caller may make the request.
 *
 * `admit`: the handler may have the command queued (private/queuedCalls.ts). It then runs with its `Admission` as the
 * stage.
 */
export type Stage = "run" | "repeat" | "admit" | Admission;

/**
 * @returns steps if the work grows with the size of the store. No other command runs between the steps, but the
 * command's position in the log may change.
 */
export type Handler = (
  transaction: Transaction,
  command: string,
  stage: Stage,
) => Outcome | Steps<Outcome>;

/** Handlers by the service name in requests. */
export type Handlers = Readonly<Record<string, Handler>>;
