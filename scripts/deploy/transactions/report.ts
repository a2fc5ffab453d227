/** Formats transactions and amounts for `deploy`. */

import * as Value from "ox/Value";
import { formatCallArguments } from "../../contracts/proposal.ts";
import type { Address, Deployment } from "../../deploymentState/deployment.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { columns } from "../../lib/columns.ts";
import type { FutureStep, Step } from "../plan/planTypes.ts";
import { listPublicUrls } from "../publicUrls.ts";
import { formatGovernanceHint, type Voter } from "./votes.ts";

/** @param price wei per gas @param heading describes the steps, before their cost */
export function formatPlan(steps: readonly Step[], price: bigint, heading = "Missing"): string {
  if (steps.length === 0) return "No transactions are needed.";
  const rows = steps.flatMap((step, index) => {
    // A timelock's operation lists all of its calls.
    const [first = "", ...more] = step.what.length > 120 ? step.what.split("; ") : [step.what];
    const row = [`${index + 1}`, first, `${step.gas} gas`, formatEther(stepCost(step, price))];
    return [row, ...more.map((call) => ["", `  and ${call}`])];
  });
  return [
    `${heading}, with maximum costs:`,
    ...columns([...rows, ["", "total", "", formatEther(totalCost(steps, price))]]).map(
      (line) => `  ${line}`,
    ),
  ].join("\n");
}

/** The same plan, for `--json`. */
export function stepsToJson(steps: readonly Step[], price: bigint): readonly object[] {
  return steps.map((step) => {
    const { value: valueWei, gas, ...call } = step;
    return { ...call, valueWei, gas: Number(gas), costWeiMax: stepCost(step, price) };
  });
}

export function formatCall({
  what,
  to,
  data,
  value,
}: Pick<Step, "what" | "to" | "data" | "value">): string {
  const callArguments = formatCallArguments(data);
  const rows = [
    ["to", to],
    ...(callArguments === null ? [] : [["call", callArguments]]),
    ["data", data],
  ];
  return [`${what}:`, ...columns([...rows, ["value", `${value}`]]).map((row) => `  ${row}`)].join(
    "\n",
  );
}

export type DeployOutcome = Voter & {
  readonly dir: string;
  readonly deployment: Deployment & { readonly contract: Address };
  /** For each member whose wallet is unknown, the reason, keyed by the member's name. */
  readonly unknown: Readonly<Record<string, string>>;
  readonly membership: Membership;
};

export function membersToJson({
  deployment,
  unknown,
  membership,
}: Pick<DeployOutcome, "deployment" | "unknown" | "membership">): readonly object[] {
  return Object.entries(deployment.members).map(([name, wallet]) => {
    const { standing, tokenId } = membership.nodes.get(wallet ?? "0x") ?? {};
    return { name, wallet, standing, tokenId, problem: unknown[name] };
  });
}

/** The state of each member, and the user's next steps. */
export function formatNextSteps(outcome: DeployOutcome): string {
  const { dir, deployment, unknown, membership } = outcome;
  const { contract, members, contracts } = deployment;
  const rows = Object.entries(members).map(([name, wallet]) => {
    const { [name]: problem } = unknown;
    if (wallet === null) return [name, problem ?? "its wallet is not known"];
    const { standing, tokenId } = membership.nodes.get(wallet) ?? { standing: "none", tokenId: 0n };
    const lacksToken = standing === "none" && tokenId === 0n;
    return [
      name,
      `${lacksToken ? "lacks a token" : standingLabels[standing]}, ${wallet}${problem === undefined ? "" : `; ${problem}`}`,
    ];
  });
  const clusterHint =
    membership.mandate === 0
      ? "the cluster starts once its founding members have registered"
      : `check it: npx dstack-cluster verify ${contract} --rpc …`;
  const memberWithoutWallet = Object.keys(members).find((name) => members[name] === null);
  return [
    "",
    `The cluster's contract, and its app id, is ${contract}; ${clusterHint}.`,
    ...formatClusterAddress(deployment),
    ...(deployment.jobBook ? [`Rewards for jobs are held by ${contracts.jobBook}.`] : []),
    ...formatGovernanceHint(outcome, membership),
    ...columns(rows).map((row) => `  ${row}`),
    ...(memberWithoutWallet === undefined ? [] : formatStartHint(dir, memberWithoutWallet)),
  ].join("\n");
}

/** The gateway's address for the app id, which leads to any member; nothing without a gateway. */
export function formatClusterAddress({
  contract,
  gateway,
  values,
}: Pick<DeployOutcome["deployment"], "contract" | "gateway" | "values">): readonly string[] {
  if (gateway === null) return [];
  const { HEALTH_FILE: healthFile = "" } = values;
  const url = `https://${contract.slice(2).toLowerCase()}-8080s.${gateway}`;
  const caveat =
    healthFile === "" ? " (without HEALTH_FILE, it also leads to unhealthy members)" : "";
  return [
    `Clients can use one address for the cluster: ${url}${caveat}`,
    ...listPublicUrls({ contract, values }, [gateway]).map(
      (publicUrl) => `Anyone can call PUBLIC_ROUTES under ${publicUrl}`,
    ),
  ];
}

const standingLabels = {
  none: "may register",
  genesis: "registered",
  pending: "registered, not a member yet",
  active: "a member",
  left: "has left",
  revoked: "revoked",
} as const;

const formatStartHint = (dir: string, name: string) => [
  `Review ${dir}/${name}.env, and start its CVM: sh ${dir}/vmm.sh ${name}`,
  "(on Phala Cloud's chains there is phala.sh too). Do so for each member without a wallet.",
  `Then run this again, with each one's instance id: --member ${name}=…`,
];

/** Shows four significant digits. */
export function formatEther(wei: bigint): string {
  const [whole = "0", fraction = ""] = Value.formatEther(wei).split(".");
  const digits = whole === "0" ? /^0*\d{0,4}/.exec(fraction)?.[0] : fraction.slice(0, 4);
  return `${whole}${digits === undefined || digits === "" ? "" : `.${digits}`} ETH`;
}

export function totalCost(steps: readonly Step[], price: bigint): bigint {
  return steps.reduce((total, step) => total + stepCost(step, price), 0n);
}

export function stepCost({ gas, value, dataFeeWei = 0n }: FutureStep, price: bigint): bigint {
  return gas * price + dataFeeWei + value;
}
