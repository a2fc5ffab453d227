/** Estimates a cluster's RPC calls, by which its operator chooses the providers' plans. `bench --rpc-calls` counts them. */

import { routinePauseMs } from "../../node/src/chain/contract/pollInterval.ts";
import { stateAgeMsMax } from "../../node/src/chain/contract/recentReads.ts";
import { countAskedFirst } from "../../node/src/chain/endpoints/quorumRead.ts";
import { schema } from "../../node/src/config/schema.ts";
import { proofAgeMsMax } from "../../node/src/tee/own/proveBoot.ts";
import type { Deployment } from "../deploymentState/deployment.ts";
import type { ClusterValues } from "../release/appCompose.ts";
import { nodeGas } from "./transactions/gas.ts";

const hourMs = 3_600_000;
const monthMs = 30 * 24 * hourMs;
/** The transaction, and the reads that follow it. */
const callsPerAnchor = 35;
/** For a wallet's balance and the prices: to one of the endpoints, and to each. */
const walletCallsPerHour = { one: 15, each: 4 } as const;

const settingsSchema = schema.pick({
  RPC_QUORUM: true,
  CONFIRMATIONS: true,
  CHAIN_POLL_MS: true,
  MAX_CHAIN_LAG_MS: true,
  QUOTE_AGE_MS_MAX: true,
  REATTEST_EVERY_MS: true,
  ANCHOR_EVERY_MS: true,
  APP_ANCHORS_PER_DAY: true,
});

/**
 * The calls of all members to each endpoint in 30 days without faults. Sidecars and followed events are not included.
 * @param values must be valid
 */
export function estimateMonthlyCalls(memberCount: number, values: ClusterValues): number {
  const { RPC_URLS: urls = "" } = values;
  const settings = parseSettings(values);
  const endpointCount = urls.split(",").length;
  const pollMs = Math.min(settings.CHAIN_POLL_MS, (settings.MAX_CHAIN_LAG_MS ?? monthMs) / 2);
  const askedShare =
    pollMs < routinePauseMs
      ? 1
      : countAskedFirst(endpointCount, settings.RPC_QUORUM ?? 1) / endpointCount;
  // The newest block and the views, and the mandate at an earlier block.
  const callsPerRead = settings.CONFIRMATIONS > 1 ? 3 : 2;
  /** Work that needs a recent read makes its own, unless the last regular read is recent enough. */
  const countOwnCalls = (ageMsMax: number) =>
    callsPerRead * Math.max(0, 1 - Math.min(ageMsMax, stateAgeMsMax) / pollMs);
  const proofMs = Math.min(proofAgeMsMax, settings.QUOTE_AGE_MS_MAX / 2);
  const memberCallsPerMs =
    (askedShare * callsPerRead) / pollMs +
    // A proof's block is read, and checked again later.
    (2 + countOwnCalls(proofMs / 4)) / proofMs +
    countOwnCalls(settings.REATTEST_EVERY_MS) / settings.REATTEST_EVERY_MS +
    (walletCallsPerHour.one / endpointCount + walletCallsPerHour.each) / hourMs;
  const anchorCallsPerMs = callsPerAnchor / (settings.ANCHOR_EVERY_MS ?? Number.POSITIVE_INFINITY);
  const calls = monthMs * (memberCount * memberCallsPerMs + anchorCallsPerMs);
  return Number(calls.toPrecision(2));
}

function parseSettings(values: ClusterValues) {
  const given = Object.entries(values).filter(([, value]) => value !== "");
  return settingsSchema.parse(Object.fromEntries(given));
}

/** What an app costs if it uses its whole budget. @returns no text if apps cannot ask for anchors */
export function describeAppAnchors(values: ClusterValues): readonly string[] {
  const { ANCHOR_EVERY_MS, APP_ANCHORS_PER_DAY: perDay } = parseSettings(values);
  if (ANCHOR_EVERY_MS === undefined || perDay === 0) return [];
  const [gas, calls] = [Number(nodeGas.anchor) / 1e6, callsPerAnchor].map((each) =>
    Number((30 * perDay * each).toPrecision(2)).toLocaleString("en-US"),
  );
  return [
    `each app may add ${gas} million gas and ${calls} RPC calls a month (APP_ANCHORS_PER_DAY=${perDay})`,
  ];
}

export function estimateDeploymentCalls({ members, values }: Deployment): number {
  return estimateMonthlyCalls(Object.keys(members).length, values);
}

export function formatMonthlyCalls(calls: number): string {
  return `about ${calls.toLocaleString("en-US")} a month to each endpoint, without those of sidecars`;
}
