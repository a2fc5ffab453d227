/**
 * Phala Cloud's KMS follows a change on the chain only once its block is final, some 20 minutes after it was mined. A
 * CVM that starts earlier gets no keys, as if contract, hash or device were wrong.
 *
 * The chain alone shows whether a change is pending, whoever sent it: what the KMS reads is compared at
 * the newest block and at the final one.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { describeError } from "../../lib/failure.ts";
import { nullIfLacking, viemAt } from "../../lib/viem.ts";
import { formatDuration } from "../governance/readView.ts";
import { union } from "./chooseDeployment.ts";
import type { Address, Bytes32, Deployment } from "./deployment.ts";
import { kmsReader } from "./kms.ts";
import { type BlockTag, readAllowlists } from "./membership.ts";

/** An app, and the entries of its lists that matter. */
export type App = Pick<Deployment, "kms" | "devices" | "osImages"> & {
  readonly contract: Address;
  readonly composeHashes: readonly Bytes32[];
};

export type Finality = {
  /** "unknown": the endpoint has forgotten the state of the final block, as many do. */
  readonly state: "final" | "pending" | "unknown";
  /** How far the final block is behind the newest. A change takes about this long. */
  readonly lagSeconds: number;
};

export type WaitOptions = {
  readonly log: (text: string) => void;
  readonly timeoutMs?: number;
};

/** At most a block of Ethereum. */
const pollMs = { first: 250, most: 12_000 } as const;
/** More than twice the usual time. */
const timeoutMsDefault = 45 * 60_000;

/** @param more hashes that the deployment has not noted yet */
export function toApp(deployment: Deployment, contract: Address, more: readonly Bytes32[]): App {
  return { ...deployment, contract, composeHashes: union(deployment.composeHashes, more) };
}

/** The app's settings that the KMS reads, as a text to compare; null if the contract does not exist at that block. */
export async function readKmsView(rpc: Endpoint, app: App, at: BlockTag): Promise<string | null> {
  const { kms, contract, devices } = app;
  const query = { ...app, devices: devices === "any" ? [] : devices };
  const lists = await readAllowlists(rpc, contract, query, at).catch(nullIfLacking);
  if (lists === null) return null;
  return JSON.stringify([lists, await kmsReader(rpc, kms, at).isRegistered(contract)]);
}

/** @throws ChainError, RpcRefusal, for instance if the endpoint names no final block */
export async function readFinality(rpc: Endpoint, app: App): Promise<Finality> {
  const final = await viemAt(rpc).getBlock({ blockTag: "finalized" });
  const newest = await viemAt(rpc).getBlock();
  const lagSeconds = Math.max(0, Number(newest.timestamp - final.timestamp));
  const wanted = await readKmsView(rpc, app, "latest");
  const state = await readKmsView(rpc, app, "finalized").then(
    (view) => (view === wanted ? "final" : "pending"),
    () => "unknown" as const,
  );
  return { state, lagSeconds };
}

/**
 * Waits until the KMS sees the app as it is now, and logs how long that will take. The endpoint may fail meanwhile.
 *
 * @returns null once it does; else why the wait was given up
 */
export async function awaitFinality(
  rpc: Endpoint,
  app: App,
  { log, timeoutMs = timeoutMsDefault }: WaitOptions,
): Promise<string | null> {
  const startMs = performance.now();
  const wanted = await readKmsView(rpc, app, "latest");
  const target = await viemAt(rpc).getBlock();
  let lastText = "";
  for (let waitMs: number = pollMs.first; ; waitMs = Math.min(2 * waitMs, pollMs.most)) {
    let obstacle: string;
    try {
      const final = await viemAt(rpc).getBlock({ blockTag: "finalized" });
      const view = await readKmsView(rpc, app, "finalized").catch(() => undefined);
      if (final.number >= target.number || view === wanted) break;
      obstacle = `the final block is ${final.number}, expected ${target.number}`;
      const left = formatTimeLeft(Number(target.timestamp - final.timestamp));
      if (left !== lastText) log(`Waiting until the changes are final, for the KMS: ${left}.`);
      lastText = left;
    } catch (error) {
      obstacle = describeError(error);
      if (lastText === "") log(`Waiting until the changes are final, for the KMS: ${obstacle}.`);
      lastText ||= obstacle;
    }
    if (performance.now() - startMs >= timeoutMs) return `the changes are not final: ${obstacle}`;
    await pause(waitMs);
  }
  log(`The changes are final, after ${formatDuration((performance.now() - startMs) / 1_000)}.`);
  return null;
}

/** In whole minutes, so that it changes seldom. */
export function formatTimeLeft(seconds: number): string {
  const minutes = Math.max(1, Math.ceil(seconds / 60));
  return `about ${minutes} minute${minutes === 1 ? "" : "s"}`;
}
