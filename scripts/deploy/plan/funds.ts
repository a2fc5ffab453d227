/** The ether with which the nodes' wallets pay for gas. This file does no I/O. */
import type { StateCosts } from "../../../node/src/chain/wallet/stateCosts.ts";
import type { Address, Deployment } from "../../deploymentState/deployment.ts";
import type { ClusterValues } from "../../release/appCompose.ts";
import type { DeployOptions } from "../options.ts";
import {
  estimateWalletFunds,
  gasLimits,
  type Prices,
  transactionCostMax,
} from "../transactions/gas.ts";
import { formatEther } from "../transactions/report.ts";
import type { Step } from "./planTypes.ts";

const fundedDays = 90;

export function fundSteps(
  {
    deployment,
    funds,
  }: { readonly deployment: Pick<Deployment, "members">; readonly funds: bigint },
  { balances }: { readonly balances: ReadonlyMap<Address, bigint> },
): readonly Step[] {
  return Object.entries(deployment.members).flatMap(([name, wallet]) => {
    if (wallet === null) return [];
    const balance = balances.get(wallet) ?? 0n;
    if (balance * 3n >= funds) return [];
    const what = `fund ${name}'s wallet`;
    const value = funds - balance;
    return [{ what, by: "anyone", to: wallet, data: "0x", value, gas: gasLimits.transfer }];
  });
}

/**
 * The amount for each node's wallet, in wei. The default is capped at a node's maximum cost per transaction; --fund can
 * exceed that cap.
 */
export function chooseFunds(
  fund: bigint | undefined,
  values: ClusterValues,
  prices: Prices,
  costs: StateCosts,
): { readonly funds: bigint; readonly fundWarnings: readonly string[] } {
  if (fund !== undefined) return { funds: fund, fundWarnings: [] };
  const { ANCHOR_EVERY_MS = "" } = values;
  const requiredFunds = estimateWalletFunds(
    fundedDays,
    Number(ANCHOR_EVERY_MS) || null,
    costs,
    prices,
  );
  const fundsMax = transactionCostMax(values);
  if (requiredFunds <= fundsMax) return { funds: requiredFunds, fundWarnings: [] };
  const [capped, wanted] = [formatEther(fundsMax), formatEther(requiredFunds)];
  const warning = `wallets get ${capped}; ${fundedDays} days require ${wanted}: set the amount with --fund`;
  return { funds: fundsMax, fundWarnings: [warning] };
}

/** With `--fund 0`, the operator funds the wallets. */
export function findFundProblems(
  { fund = 0n }: Pick<DeployOptions, "fund">,
  prices: Prices,
  costs: StateCosts,
): readonly string[] {
  // The chain demands a balance for the node's whole bid: up to twice the price, for more gas than it uses.
  const needed = 3n * estimateWalletFunds(0, null, costs, prices);
  if (fund === 0n || fund >= needed) return [];
  return [
    `--fund is too little for a node to register at the present gas price: expected at least ${formatEther(needed)}`,
  ];
}
