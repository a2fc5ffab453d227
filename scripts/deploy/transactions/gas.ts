/** The cost of a cluster on its chain: for its deployment, and each month. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type DataFee, fetchDataFee } from "../../../node/src/chain/wallet/dataFee.ts";
import {
  assumedStateCosts,
  measureStateCosts,
  type StateCosts,
} from "../../../node/src/chain/wallet/stateCosts.ts";
import { transactionGweiMax } from "../../../node/src/config/variables.ts";
import { factory } from "../../contracts/factory.ts";
import { printError } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { ClusterValues } from "../../release/appCompose.ts";
import type { FutureStep, Step } from "../plan/planTypes.ts";

/** Gas limits of whole transactions, before `adjustGas`. Tests compare them with the actual use. */
export const gasLimits = {
  creation: 11_000_000n,
  registerApp: 50_000n,
  setKmsRoot: 60_000n,
  addKmsRoot: 80_000n,
  removeKmsRoot: 100_000n,
  setAppEpochs: 80_000n,
  setGuardian: 60_000n,
  listing: 100_000n,
  mint: 140_000n,
  assign: 55_000n,
  retire: 60_000n,
  revoke: 120_000n,
  transfer: 21_000n,
  /** Once, and for each node whose membership it ends. */
  declareRecovery: 450_000n,
  abandonedNode: 60_000n,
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
export const nodeGas = {
  register: 400_000n,
  /** Sent after a restart. */
  announceBoot: 35_000n,
  submitNoConfidence: 60_000n,
  anchor: 86_000n,
} as const;

/** Their calldata with up to seven members, rounded up. */
const nodeBytes = {
  register: 1_300,
  announceBoot: 100,
  submitNoConfidence: 600,
  anchor: 800,
} as const;
/** Enough for a mint or a listing, also through a timelock. */
const futureStepBytes = 600;

const dayMs = 86_400_000;

/** `gasPrice` is in wei per gas. */
export type Prices = { readonly gasPrice: bigint; readonly dataFee: DataFee };

export async function readPrices(rpc: Endpoint): Promise<Prices> {
  const gasPrice = await createViemActions(rpc).getGasPrice();
  return { gasPrice, dataFee: await fetchDataFee(rpc) };
}

export function addDataFees<Planned extends FutureStep & Partial<Step>>(
  steps: readonly Planned[],
  dataFee: DataFee,
): readonly Planned[] {
  return steps.map((step) => {
    const dataFeeWei = dataFee(
      step.data === undefined ? futureStepBytes : step.data.length / 2 - 1,
    );
    return dataFeeWei === 0n ? step : { ...step, dataFeeWei };
  });
}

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
 * The wei that a node spends in a day if it leads all day, restarts once and submits one vote of no confidence. All nodes of a stable
 * cluster together use less, apart from their registration.
 */
export function estimateDailyCost(
  anchorEveryMs: number | null,
  { gasPrice, dataFee }: Prices,
): bigint {
  const cost = (name: keyof typeof nodeGas) => nodeGas[name] * gasPrice + dataFee(nodeBytes[name]);
  const anchors = anchorEveryMs === null ? 0 : Math.ceil(dayMs / anchorEveryMs);
  return cost("announceBoot") + cost("submitNoConfidence") + BigInt(anchors) * cost("anchor");
}

/**
 * The wei in a fully funded wallet: for the node's registration, and `days` days of operation. The daily
 * transactions overwrite existing storage, so the cost of new storage does not apply to them.
 */
export function estimateWalletFunds(
  days: number,
  anchorEveryMs: number | null,
  { storageFactor }: StateCosts,
  prices: Prices,
): bigint {
  const registration =
    nodeGas.register * storageFactor * prices.gasPrice + prices.dataFee(nodeBytes.register);
  return registration + BigInt(days) * estimateDailyCost(anchorEveryMs, prices);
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
