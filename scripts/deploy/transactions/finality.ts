/**
 * Phala Cloud's KMS sees a change on the chain only once its block is finalized, about 20 minutes after it was mined. A
 * CVM that starts earlier gets no keys, as if the contract, compose hash or device were wrong.
 *
 * To find out whether a change is pending, whoever sent it, this file compares the settings that the KMS reads at the
 * latest block and at the finalized block.
 */

import { setTimeout as pause } from "node:timers/promises";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address, Bytes32, Deployment } from "../../deploymentState/deployment.ts";
import { kmsReader } from "../../deploymentState/kms.ts";
import { type BlockTag, readAllowlists } from "../../deploymentState/membership.ts";
import { formatDuration } from "../../lib/duration.ts";
import { describeError } from "../../lib/failure.ts";
import { setProgress } from "../../lib/progress.ts";
import { createViemActions, nullIfLacking } from "../../lib/viem.ts";
import { union } from "../chooseDeployment.ts";

/** An app, and the allowlist entries to check for it. */
export type App = Pick<Deployment, "kms" | "devices" | "osImages"> & {
  readonly contract: Address;
  readonly composeHashes: readonly Bytes32[];
};

export type Finality = {
  /** "unknown" means that the endpoint has pruned the state of the finalized block, as many endpoints do. */
  readonly state: "final" | "pending" | "unknown";
  /** How far the finalized block is behind the latest block. A change takes about this long to become final. */
  readonly lagSeconds: number;
};

export type WaitOptions = {
  readonly log: (text: string) => void;
  readonly timeoutMs?: number;
};

/** The longest poll interval is Ethereum's block time. */
const pollMs = { first: 250, max: 12_000 } as const;
/** More than twice the time that finality usually takes. */
const timeoutMsDefault = 45 * 60_000;

/** @param extraHashes compose hashes that the deployment has not recorded yet */
export function toApp(
  deployment: Deployment,
  contract: Address,
  extraHashes: readonly Bytes32[],
): App {
  return { ...deployment, contract, composeHashes: union(deployment.composeHashes, extraHashes) };
}

/** The app's settings that the KMS reads, as a text to compare; null if the contract does not exist at that block. */
export async function readKmsView(
  rpc: Endpoint,
  app: App,
  blockTag: BlockTag,
): Promise<string | null> {
  const { kms, contract, devices } = app;
  const query = { ...app, devices: devices === "any" ? [] : devices };
  const lists = await readAllowlists(rpc, contract, query, blockTag).catch(nullIfLacking);
  if (lists === null) return null;
  return JSON.stringify([lists, await kmsReader(rpc, kms, blockTag).isRegistered(contract)]);
}

/** @throws ChainError, RpcRefusal, for instance if the endpoint does not report a finalized block */
export async function readFinality(rpc: Endpoint, app: App): Promise<Finality> {
  const finalizedBlock = await createViemActions(rpc).getBlock({ blockTag: "finalized" });
  const latestBlock = await createViemActions(rpc).getBlock();
  const lagSeconds = Math.max(0, Number(latestBlock.timestamp - finalizedBlock.timestamp));
  const latestView = await readKmsView(rpc, app, "latest");
  const state = await readKmsView(rpc, app, "finalized").then(
    (view) => (view === latestView ? "final" : "pending"),
    () => "unknown" as const,
  );
  return { state, lagSeconds };
}

/**
 * Waits until the KMS sees the app's current settings, and logs how long that will take. Errors of the endpoint during
 * the wait are tolerated.
 *
 * @returns null on success, or else the reason for giving up
 */
export async function awaitFinality(
  rpc: Endpoint,
  app: App,
  { log, timeoutMs = timeoutMsDefault }: WaitOptions,
): Promise<string | null> {
  const startMs = performance.now();
  const latestView = await readKmsView(rpc, app, "latest");
  const targetBlock = await createViemActions(rpc).getBlock();
  let lastText = "";
  let comparedBlock: bigint | null = null;
  for (;;) {
    let obstacle: string;
    try {
      const finalizedBlock = await createViemActions(rpc).getBlock({ blockTag: "finalized" });
      if (finalizedBlock.number >= targetBlock.number) break;
      if (finalizedBlock.number !== comparedBlock) {
        const view = await readKmsView(rpc, app, "finalized").catch(() => undefined);
        if (view === latestView) break;
        if (view !== undefined) comparedBlock = finalizedBlock.number;
      }
      obstacle = `the final block is ${finalizedBlock.number}, expected ${targetBlock.number}`;
      const timeLeft = formatTimeLeft(Number(targetBlock.timestamp - finalizedBlock.timestamp));
      if (timeLeft !== lastText) log(`Waiting for finality, which the KMS requires: ${timeLeft}.`);
      lastText = timeLeft;
    } catch (error) {
      obstacle = describeError(error);
      if (lastText === "") log(`Waiting for finality, which the KMS requires: ${obstacle}.`);
      lastText ||= obstacle;
    }
    const waitedMs = performance.now() - startMs;
    if (waitedMs >= timeoutMs) return `the changes are not final: ${obstacle}`;
    setProgress("Waiting for finality");
    await pause(Math.min(Math.max(pollMs.first, waitedMs / 5), pollMs.max));
  }
  log(`The changes are final, after ${formatDuration((performance.now() - startMs) / 1_000)}.`);
  return null;
}

/** Rounds to whole minutes, so that the text rarely changes. */
export function formatTimeLeft(seconds: number): string {
  return `about ${formatDuration(60 * Math.max(1, Math.ceil(seconds / 60)))}`;
}
