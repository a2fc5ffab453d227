/** The cost of a cluster on its chain: for its deployment, and each month. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  assumedStateCosts,
  measureStateCosts,
  type StateCosts,
} from "../../../node/src/chain/wallet/stateCosts.ts";
import { transactionGweiMax } from "../../../node/src/config/variables.ts";
import { factory } from "../../contracts/factory.ts";
import { printError } from "../../lib/terminal.ts";
import type { ClusterValues } from "../release/appCompose.ts";
import type { FutureStep, Step } from "./planTypes.ts";

/** Gas limits of whole transactions, before `adjustGas`. Tests compare them with the actual use. */
export const gasLimits = {
  creation: 10_200_000n,
  registerApp: 50_000n,
  setKmsRoot: 60_000n,
  addKmsRoot: 80_000n,
  removeKmsRoot: 100_000n,
  setAppEpochs: 80_000n,
  setGuardian: 60_000n,
  listing: 75_000n,
  mint: 140_000n,
  assign: 55_000n,
  retire: 60_000n,
  transfer: 21_000n,
  receiptVerifier: 1_400_000n,
  jobBook: 2_700_000n,
  token: 2_500_000n,
  governance: 9_000_000n,
  transferOwnership: 60_000n,
  timelock: 1_800_000n,
  /** What scheduling or executing costs besides the calls themselves: once, and for each call. */
  timelockOperation: 60_000n,
  timelockCall: 15_000n,
} as const;

/** Transactions that nodes send by themselves. */
const nodeGas = {
  register: 400_000n,
  /** Sent after a restart. */
  announceBoot: 35_000n,
  submitNoConfidence: 60_000n,
  anchor: 80_000n,
} as const;

const dayMs = 86_400_000;

/** Falls back to the assumed costs, because they limit no transaction: each is estimated before it is sent. */
export async function readStateCosts(rpc: Endpoint): Promise<StateCosts> {
  const costs = await measureStateCosts(rpc);
  if (costs !== null) return costs;
  printError(
    `warning: ${rpc.name} cannot estimate the cost of new storage: transactions may need more gas than shown`,
  );
  return assumedStateCosts;
}

/** Raises the steps' gas to this chain's costs, as if all of it were spent on new state. */
export function adjustGas<Planned extends FutureStep & Partial<Step>>(
  steps: readonly Planned[],
  costs: StateCosts,
): readonly Planned[] {
  const { storageFactor, codeFactor, transferGas } = costs;
  return steps.map((step) => {
    if (step.gas === gasLimits.transfer) return { ...step, gas: transferGas };
    const isCodeDecisive = step.to === factory && codeFactor > storageFactor;
    return { ...step, gas: step.gas * (isCodeDecisive ? codeFactor : storageFactor) };
  });
}

/**
 * The gas that a node uses in a day if it leads all day, restarts once and submits one vote of no confidence. All nodes of a stable
 * cluster together use less, apart from their registration.
 */
export function dailyGas(anchorEveryMs: number | null): bigint {
  const anchors = anchorEveryMs === null ? 0 : Math.ceil(dayMs / anchorEveryMs);
  return nodeGas.announceBoot + nodeGas.submitNoConfidence + BigInt(anchors) * nodeGas.anchor;
}

/**
 * The gas that a fully funded wallet pays for: the node's registration, and `days` days of operation. The daily
 * transactions overwrite existing storage, so the cost of new storage does not apply to them.
 */
export function walletGas(
  days: number,
  anchorEveryMs: number | null,
  { storageFactor }: StateCosts,
): bigint {
  return nodeGas.register * storageFactor + BigInt(days) * dailyGas(anchorEveryMs);
}

const weiPerGwei = 1_000_000_000n;

/** Wei that one transaction of a node may cost. No wallet is given more unless the user says so. */
export function transactionCostMax({ TRANSACTION_GWEI_MAX }: ClusterValues): bigint {
  return BigInt(TRANSACTION_GWEI_MAX ?? transactionGweiMax) * weiPerGwei;
}

/**
 * An endpoint may report any gas price, which could drain the account.
 *
 * @param price the maximum gas price to bid, in wei per gas
 * @throws Error if no node of the cluster could register at that price
 */
export function requireAffordable(
  price: bigint,
  values: ClusterValues,
  { storageFactor }: StateCosts,
): void {
  const priceMax = transactionCostMax(values) / (nodeGas.register * storageFactor);
  if (price <= priceMax) return;
  throw new Error(
    `the endpoint's gas price requires a bid of ${price / weiPerGwei} gwei: expected at most ` +
      `${priceMax / weiPerGwei}, for which a node can register within its TRANSACTION_GWEI_MAX`,
  );
}
