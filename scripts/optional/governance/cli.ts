/** Defines and checks the options of `governance`. */
import { type Command, InvalidArgumentError } from "commander";
import type { Address } from "../../deploymentState/deployment.ts";
import { address, wei, withSigner } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import { withCluster } from "../clientOptions.ts";
import type { JobsOptions } from "../jobs/open.ts";
import {
  type FollowOptions,
  type GovernanceAction,
  type ProposalOptions,
  type Side,
  type SigningOptions,
  sides,
} from "./tasks.ts";

export type GovernanceQuery =
  | { readonly kind: "list" }
  /** A proposal's id, or an account. */
  | { readonly kind: "show"; readonly idOrAddress: string };
export type Task =
  | ({ readonly kind: "follow" } & FollowOptions)
  | { readonly kind: "query"; readonly query: GovernanceQuery; readonly governance?: string }
  | { readonly kind: "act"; readonly act: GovernanceAction; readonly signing: SigningOptions };

/** @throws UsageError; HelpWanted for `--help` */
export function parseGovernanceOptions(
  args: readonly string[],
): JobsOptions & { readonly task: Task } {
  let task: Task = { kind: "follow", replace: false };
  const governance = command((chosen) => {
    task = chosen;
  });
  governance.parse(args, { from: "user" });
  return { ...governance.opts<JobsOptions>(), task };
}

export function command(onTask: (task: Task) => void = () => undefined): Command {
  const baseCommand = newCommand({
    name: "governance",
    description:
      "Connects a cluster to its token governance contracts. Their parameters apply from " +
      "then on, and GET /api/v1/governance reports stakes, proposals and votes. Use the subcommands to stake, propose and vote.",
    notes:
      "With permissions on, --token has to be an operator's. `deploy --governed` creates the contracts,\n" +
      "and prints their address. On the local cluster the default signer is the account that holds all tokens.",
    examples: [
      ["governance", "connects the local cluster, whose contracts already exist"],
      ["governance 0x… --cluster https://… --rpc https://…", "connects another cluster"],
      ["governance list", "lists proposals, parameters and stakes"],
      ["governance propose SUSPECT_AFTER_MS=3000", "prints the new proposal's id"],
      ["governance propose --call 0x… 'acceptOwnership()'", "proposes a call to any contract"],
      ["governance vote 8412… for", "votes with the tokens staked before the vote began"],
      ["governance carry 8412… --wait", "executes it after the vote and the delay"],
    ],
    exitMeanings: ["done", "it failed, or another account has to send the transaction"],
  });
  const governance = withCluster(baseCommand)
    .argument("[address]", "the ClusterGovernance contract (default: the local cluster's)", address)
    .option("--replace", "replace the current governance without asking for confirmation", false)
    .action((governance: string | undefined, { replace }: Pick<FollowOptions, "replace">) =>
      onTask({
        kind: "follow",
        replace,
        ...(governance !== undefined && { governance: governance }),
      }),
    );
  addReadCommands(governance, onTask);
  const addCommand = (name: string, description: string) =>
    addSigningCommand(governance, name, description);
  addStakingCommands(addCommand, onTask);
  addVotingCommands(addCommand, onTask);
  return governance;
}

const governanceOption = [
  "--governance <address>",
  "the ClusterGovernance (default: the local one)",
] as const;

function addReadCommands(governance: Command, onTask: (task: Task) => void): void {
  type GovernanceOption = { readonly governance?: string };
  governance
    .command("list")
    .description("show proposals of the last month, parameters and stakes")
    .option(...governanceOption, address)
    .action((options: GovernanceOption) =>
      onTask({ kind: "query", query: { kind: "list" }, ...options }),
    );
  governance
    .command("show")
    .description("show what a proposal does and its vote count, or an account's balances")
    .argument(
      "<id or address>",
      "a proposal's id or a unique prefix of it, or an account",
      parseIdOrAddress,
    )
    .option(...governanceOption, address)
    .action((idOrAddress: string, options: GovernanceOption) =>
      onTask({ kind: "query", query: { kind: "show", idOrAddress }, ...options }),
    );
}

function addSigningCommand(governance: Command, name: string, description: string): Command {
  return withSigner(governance.command(name).description(description))
    .option("--calldata", "print the calls instead of sending them, for a multisig", false)
    .option(...governanceOption, address)
    .option("--yes", "send without asking for confirmation", false);
}
type AddCommand = (name: string, description: string) => Command;

function addStakingCommands(addCommand: AddCommand, onTask: (task: Task) => void): void {
  for (const [kind, description] of [
    ["stake", "stake tokens to vote and earn rewards"],
    ["unstake", "unstake tokens, to withdraw them after the cool-down"],
  ] as const) {
    addCommand(kind, description)
      .argument("<tokens>", "such as 1000", wei)
      .action((amount: bigint, signing: SigningOptions) =>
        onTask({ kind: "act", act: { kind, amount }, signing }),
      );
  }
  addCommand("withdraw", "withdraw unstaked tokens after the cool-down").action(
    (signing: SigningOptions) => onTask({ kind: "act", act: { kind: "withdraw" }, signing }),
  );
  addCommand("claim", "claim staking rewards")
    .argument("[address]", "the account (default: the signer's)", address)
    .action((account: Address | undefined, signing: SigningOptions) =>
      onTask({ kind: "act", act: { kind: "claim", ...(account && { account }) }, signing }),
    );
}

function addVotingCommands(addCommand: AddCommand, onTask: (task: Task) => void): void {
  addCommand("propose", "propose parameter changes or contract calls")
    .argument("[NAME=value...]", "such as SUSPECT_AFTER_MS=3000", collectParameter)
    .option(
      "--call <words...>",
      "contract, function and values: 0x… 'setFee(uint16,address)' 100 0x…; repeatable",
    )
    .option("--why <text>", "the description that voters see", "")
    .option(
      "--proposer <address>",
      "with --calldata: the only account that can send the proposal",
      address,
    )
    .action(
      (
        values: ProposalOptions["values"] = {},
        options: SigningOptions & Omit<ProposalOptions, "values">,
      ) => {
        const { why, proposer, call = [], ...signing } = options;
        const proposerField = proposer !== undefined && { proposer };
        onTask({
          kind: "act",
          act: { kind: "propose", values, call, why, ...proposerField },
          signing,
        });
      },
    );
  const proposalIdHelp = "a proposal's id, or a unique prefix of it";
  addCommand("vote", "vote on a proposal")
    .argument("<id>", proposalIdHelp, parseProposalId)
    .argument("<side>", sides.join(", "), parseSide)
    .option("--sign", "only print a signed ballot, which anybody can `cast` and pay for", false)
    .action((id: string, chosen: Side, options: SigningOptions & { readonly sign: boolean }) => {
      const { sign, ...signing } = options;
      onTask({ kind: "act", act: { kind: "vote", id, side: chosen, sign }, signing });
    });
  addCommand("cast", "submit a vote that another account has signed")
    .argument("<file>", "a ballot from `vote --sign`")
    .action((file: string, signing: SigningOptions) =>
      onTask({ kind: "act", act: { kind: "cast", file }, signing }),
    );
  addCommand("carry", "queue or execute a proposal that has passed")
    .argument("<id>", proposalIdHelp, parseProposalId)
    .option("--wait", "wait for the vote and the delay, then queue and execute", false)
    .action((id: string, options: SigningOptions & { readonly wait: boolean }) => {
      const { wait, ...signing } = options;
      onTask({ kind: "act", act: { kind: "carry", id, wait }, signing });
    });
}

function collectParameter(
  text: string,
  previous: Readonly<Record<string, bigint>> = {},
): Readonly<Record<string, bigint>> {
  const [, name, value] = /^([A-Z][A-Z0-9_]*)=(\d{1,19})$/.exec(text) ?? [];
  if (name !== undefined && name in previous)
    throw new InvalidArgumentError(`Expected ${name} once.`);
  if (name !== undefined && value !== undefined) return { ...previous, [name]: BigInt(value) };
  throw new InvalidArgumentError(
    "Expected a name and a whole number, such as SUSPECT_AFTER_MS=3000.",
  );
}

/** Accepts a trailing ellipsis, because lists and documents print a shortened id with one. */
function parseProposalId(text: string): string {
  const [, digits = ""] = /^([1-9]\d{0,77})(?:…|\.{3})?$/.exec(text) ?? [];
  if (digits !== "" && BigInt(digits) < 2n ** 256n) return digits;
  throw new InvalidArgumentError("Expected a proposal's id, in decimal digits, or a prefix of it.");
}

function parseIdOrAddress(text: string): string {
  return text.startsWith("0x") ? address(text) : parseProposalId(text);
}

function parseSide(text: string): Side {
  const chosen = sides.find((candidate) => candidate === text);
  if (chosen !== undefined) return chosen;
  throw new InvalidArgumentError(`Expected one of ${sides.join(", ")}.`);
}
