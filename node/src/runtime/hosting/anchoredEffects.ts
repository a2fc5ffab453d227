/**
 * Holds back the effects of a service that has an anchored command (protocol.md, 12.14).
 *
 * An effect waits until an anchor covers the entry that started it, so no rollback undoes its cause or changes its id. A
 * transaction also waits until an anchor covers its record. Otherwise the effect could get another nonce after a rollback.
 */
import { getErrorMessage } from "../../errors.ts";
import { findAcceptedRecoveries } from "../../framework/anchored.ts";
import type { AnyService } from "../../framework/anyService.ts";
import type { WaitForAnchor } from "../anchoring/types.ts";
import type { QueuedDuty } from "./dutyQueue.ts";
import { WalletError } from "./sharedWallet.ts";

/**
 * @param step names what has to be anchored
 * @param index its entry; by default the last one at the step's first attempt
 * @throws WalletError anchor
 */
export type AnchorStep = (step: string, index?: number) => Promise<void>;

export type Anchors = { readonly waitFor: WaitForAnchor; commitIndex(): number };

/** @returns null if the service's effects do not wait */
export function bindAnchorSteps(
  anchors: Anchors | undefined,
  service: AnyService,
  task: QueuedDuty,
  signal: AbortSignal,
): AnchorStep | null {
  const recoveriesMax = findAcceptedRecoveries(service);
  if (recoveriesMax === null || anchors === undefined) return null;
  const request = { app: `services/${service.name}`, recoveriesMax };
  return async (step, index = anchors.commitIndex()) => {
    task.anchorIndexes ??= new Map();
    await anchors
      .waitFor(request, signal, task.anchorIndexes.getOrInsert(step, index))
      .catch((error: unknown) => {
        const reason = getErrorMessage(error).replace("etcdserver: ", "");
        throw new WalletError("anchor", `waits for an anchor: ${reason}`);
      });
    signal.throwIfAborted();
  };
}
