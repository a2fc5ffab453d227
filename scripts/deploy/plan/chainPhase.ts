/**
 * The occasions on which `deploy` plans transactions. By hand there is one. A run with a provider first shows a plan, and
 * then sends transactions in up to four of its phases. This file says how they differ, and does no I/O.
 */

import type { Bytes32, Hosting } from "../../deploymentState/deployment.ts";
import type { DeploymentRequest } from "../chooseDeployment.ts";
import type { DeployOptions } from "../options.ts";
import type { Run } from "../run.ts";
import type { FormerEntries } from "../transactions/timelockConflicts.ts";

export type ChainPhase =
  | { readonly name: "by-hand" }
  | { readonly name: "plan"; readonly choices: Choices; readonly former: FormerEntries }
  | (SendingPhase & { readonly choices: Choices; readonly budget: Budget });

export type SendingPhase =
  /** Before a recovery is declared: only what lets a new CVM boot, and needs no other account. */
  | { readonly name: "trial" }
  /** All that the CVMs need to boot. */
  | { readonly name: "contract" }
  /** Tokens and ether for the wallets that the new CVMs have reported. */
  | { readonly name: "admission" }
  /** Shortens the allowlists, once all members have changed. */
  | { readonly name: "removal"; readonly isPruning: boolean; readonly kept: readonly Bytes32[] };

/** What a run with a provider decides in the user's place, such as the devices and the members' wallets. */
export type Choices = Partial<DeploymentRequest> & { readonly hosting: Hosting };

/** The limits of the confirmed plan, in wei. They hold whatever gas costs later. */
type Budget = { readonly priceMax: bigint; readonly funds: bigint };

export function buildRequest({ options, hasSaved }: Run, phase: ChainPhase): DeploymentRequest {
  const request = phase.name === "by-hand" ? options : { ...options, ...phase.choices };
  return hasSaved ? { ...request, remove: [], revoke: [] } : request;
}

/** What the phase removes from the allowlists. */
export function chooseRemovals(
  { prune, removeOsImage = [] }: DeployOptions,
  phase: ChainPhase,
): Required<Pick<DeployOptions, "prune" | "removeOsImage">> {
  switch (phase.name) {
    case "by-hand":
      return { prune, removeOsImage };
    case "plan": {
      // A former entry cannot be removed until its members have changed.
      const { composeHashes, osImages } = phase.former;
      return { prune: prune && composeHashes.length + osImages.length === 0, removeOsImage: [] };
    }
    case "removal":
      return { prune: phase.isPruning, removeOsImage };
    case "trial":
    case "contract":
    case "admission":
      return { prune: false, removeOsImage: [] };
  }
}

/** Only the KMS needs finality, and it has all that it reads once the CVMs have booted. */
export function needsFinality({ name }: ChainPhase): boolean {
  return name !== "admission" && name !== "removal";
}
