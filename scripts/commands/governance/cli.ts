/** Defines and checks the options of `governance`. */
import { type Command, InvalidArgumentError } from "commander";
import { address, wei, withSigner } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import type { Address } from "../../operations/deploy/deployment.ts";
import {
  type Act,
  type Following,
  type Proposing,
  type Side,
  type Signing,
  sides,
} from "../../operations/governance/tasks.ts";
import type { Place } from "../../operations/jobs/open.ts";
import { withCluster } from "../job/cli.ts";

export type Look =
  | { readonly kind: "list" }
  /** A proposal's id, or an account. */
  | { readonly kind: "show"; readonly what: string };
export type Task =
  | ({ readonly kind: "follow" } & Following)
  | { readonly kind: "look"; readonly look: Look; readonly governance?: string }
  | { readonly kind: "act"; readonly act: Act; readonly signing: Signing };

/** @throws UsageError; HelpWanted for `--help` */
export function parseGovernanceOptions(args: readonly string[]): Place & { readonly task: Task } {
  let task: Task = { kind: "follow", replace: false };
  const governance = command((chosen) => {
    task = chosen;
  });
  governance.parse(args, { from: "user" });
  return { ...governance.opts<Place>(), task };
}

export function command(decide: (task: Task) => void = () => undefined): Command {
  const unnamed = newCommand({
    name: "governance",
    description:
      "Has a cluster's members follow the contracts by which its token's holders govern: its parameters hold from " +
      "then on, and GET /api/v1/governance tells of stakes, proposals and votes. Or takes part in a vote.",
    notes:
      "With permissions on, --token has to be an operator's. `deploy --governed` creates such contracts,\n" +
      "and says where. On the local cluster the account with all tokens signs, if no other is named.",
    examples: [
      ["governance", "for the local cluster, which has them from the start"],
      ["governance 0x… --cluster https://… --rpc https://…", "for any other"],
      ["governance list", "proposals, parameters and stakes"],
      ["governance propose SUSPECT_AFTER_MS=3000", "says the proposal's id"],
      ["governance propose --call 0x… 'acceptOwnership()'", "any call of any contract"],
      ["governance vote 8412… for", "by what was staked before"],
      ["governance carry 8412… --wait", "has it done, after the vote and the delay"],
    ],
    ends: ["done", "it failed, or was left for another account, and says why"],
  });
  const governance = withCluster(unnamed)
    .argument("[address]", "of the ClusterGovernance (default: the local cluster's)", address)
    .option("--replace", "has members forget another governance for it without asking", false)
    .action((governance: string | undefined, { replace }: Pick<Following, "replace">) =>
      decide({
        kind: "follow",
        replace,
        ...(governance !== undefined && { governance: governance }),
      }),
    );
  addLooks(governance, decide);
  const act = (name: string, about: string) => actOf(governance, name, about);
  addStakes(act, decide);
  addVotes(act, decide);
  return governance;
}

const whose = ["--governance <address>", "the ClusterGovernance (default: the local one)"] as const;

function addLooks(governance: Command, decide: (task: Task) => void): void {
  type GovernanceOption = { readonly governance?: string };
  governance
    .command("list")
    .description("show proposals of the last month, parameters and stakes")
    .option(...whose, address)
    .action((given: GovernanceOption) =>
      decide({ kind: "look", look: { kind: "list" }, ...given }),
    );
  governance
    .command("show")
    .description("show what a proposal does and how its vote stands, or what an account has")
    .argument("<id or address>", "of a proposal, as much as no other begins with", shown)
    .option(...whose, address)
    .action((what: string, given: GovernanceOption) =>
      decide({ kind: "look", look: { kind: "show", what }, ...given }),
    );
}

function actOf(governance: Command, name: string, about: string): Command {
  return withSigner(governance.command(name).description(about))
    .option("--calldata", "or prints the calls, for a multisig", false)
    .option(...whose, address)
    .option("--yes", "sends without asking first", false);
}
type Acting = (name: string, about: string) => Command;

function addStakes(acting: Acting, decide: (task: Task) => void): void {
  for (const [kind, about] of [
    ["stake", "stake tokens, to vote and earn by them"],
    ["unstake", "end a stake, to withdraw it after the cool-down"],
  ] as const) {
    acting(kind, about)
      .argument("<tokens>", "such as 1000", wei)
      .action((amount: bigint, signing: Signing) =>
        decide({ kind: "act", act: { kind, amount }, signing }),
      );
  }
  acting("withdraw", "take back what has cooled down").action((signing: Signing) =>
    decide({ kind: "act", act: { kind: "withdraw" }, signing }),
  );
  acting("claim", "have a stake's reward paid out")
    .argument("[address]", "the account (default: the signer's)", address)
    .action((account: Address | undefined, signing: Signing) =>
      decide({ kind: "act", act: { kind: "claim", ...(account && { account }) }, signing }),
    );
}

function addVotes(acting: Acting, decide: (task: Task) => void): void {
  acting("propose", "propose other values of parameters, or any calls")
    .argument("[NAME=value...]", "such as SUSPECT_AFTER_MS=3000", parameter)
    .option(
      "--call <words...>",
      "contract, function and values: 0x… 'setFee(uint16,address)' 100 0x…; repeatable",
    )
    .option("--why <text>", "for those who vote", "")
    .option("--proposer <address>", "who will send it, with --calldata: nobody else can", address)
    .action((values: Proposing["values"] = {}, given: Signing & Omit<Proposing, "values">) => {
      const { why, proposer, call = [], ...signing } = given;
      const by = proposer !== undefined && { proposer };
      decide({ kind: "act", act: { kind: "propose", values, call, why, ...by }, signing });
    });
  const ofProposal = "of a proposal, as much as no other begins with";
  acting("vote", "vote on a proposal")
    .argument("<id>", ofProposal, proposalId)
    .argument("<side>", sides.join(", "), side)
    .option("--sign", "sends nothing: prints a ballot that anybody can `cast`, and pay for", false)
    .action((id: string, chosen: Side, given: Signing & { readonly sign: boolean }) => {
      const { sign, ...signing } = given;
      decide({ kind: "act", act: { kind: "vote", id, side: chosen, sign }, signing });
    });
  acting("cast", "bring a vote that another account has signed")
    .argument("<file>", "as `vote --sign` printed it")
    .action((file: string, signing: Signing) =>
      decide({ kind: "act", act: { kind: "cast", file }, signing }),
    );
  acting("carry", "have done what a vote has carried, or queue it for that")
    .argument("<id>", ofProposal, proposalId)
    .option("--wait", "waits for the vote's end and the delay, and does both", false)
    .action((id: string, given: Signing & { readonly wait: boolean }) => {
      const { wait, ...signing } = given;
      decide({ kind: "act", act: { kind: "carry", id, wait }, signing });
    });
}

function parameter(
  text: string,
  before: Readonly<Record<string, bigint>> = {},
): Readonly<Record<string, bigint>> {
  const [, name, value] = /^([A-Z][A-Z0-9_]*)=(\d{1,19})$/.exec(text) ?? [];
  if (name !== undefined && value !== undefined) return { ...before, [name]: BigInt(value) };
  throw new InvalidArgumentError("Expected a name and a whole number, as SUSPECT_AFTER_MS=3000.");
}

/** Lists and documents end a shortened id with three dots. */
function proposalId(text: string): string {
  const [, digits = ""] = /^([1-9]\d{0,77})(?:…|\.{3})?$/.exec(text) ?? [];
  if (digits !== "" && BigInt(digits) < 2n ** 256n) return digits;
  throw new InvalidArgumentError("Expected a proposal's id, in decimal digits, or its beginning.");
}

function shown(text: string): string {
  return text.startsWith("0x") ? address(text) : proposalId(text);
}

function side(text: string): Side {
  const chosen = sides.find((one) => one === text);
  if (chosen !== undefined) return chosen;
  throw new InvalidArgumentError(`Expected one of ${sides.join(", ")}.`);
}
