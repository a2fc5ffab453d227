/** `join`: adds a node to the cluster that runs on a data directory, or runs the members of a token's holder. */
import { type Command, Option } from "commander";
import { collectVmmUrls, parseEther, signerFlags } from "../lib/arguments.ts";
import { type Result, UsageError } from "../lib/command.ts";
import { groupOptions } from "../lib/optionGroups.ts";
import { changeCommand, runChange } from "./change.ts";
import type { JoinOptions } from "./holder/joinPlan.ts";
import { requireOneKind, withHolderOptions } from "./holderOptions.ts";

type ParsedOptions = Omit<JoinOptions, "verification"> & { root?: string; phala?: true };

export function command(): Command {
  const join = changeCommand({
    name: "join",
    description:
      "Adds a node to the running local cluster, and waits until it serves as a member.\n\n" +
      "With --vmm, it runs a member on your own hosts for each token that the signer holds. It verifies the cluster, shows what " +
      "the owner has changed, and asks. Then it creates, updates or replaces the CVMs, and funds them. It is safe to run again.",
    examples: [
      ["join", "adds node4 to a local cluster of three"],
      ["join --vmm http://host:9080 --account me", "creates or updates your members"],
      ["join --vmm http://spare:9080 --account me --replace", "replaces a lost one"],
    ],
  })
    .option(
      "--vmm <url...>",
      "run your members on these hosts, by the URLs of their VMMs",
      collectVmmUrls,
    )
    .addOption(new Option("--phala").hideHelp());
  withHolderOptions(join, "only the token with this name or id, even if you have left it")
    .option("--replace", "replace the unhealthy members whose CVMs these hosts lack", false)
    .option("--dry-run", "show what is missing without changing anything", false)
    .option(
      "--fund <ether>",
      "the amount for gas in each wallet (default: as in `deploy`)",
      parseEther,
    )
    .option("--root <file>", "the root certificate of quotes (default: Intel's)")
    .option("--record <file>", "the file that lists the releases", "compose/releases.json");
  return groupOptions(join, {
    "A local cluster": ["--data-dir", "--timeout"],
    "A holder's members": ["--vmm", "--token", "--replace", "--dir", "--member-dir", "--rpc"],
    "Signing and sending": [...signerFlags, "--dry-run", "--yes", "--fund"],
  });
}

export async function main(args: readonly string[]): Promise<Result> {
  const join = command().parse(args, { from: "user" });
  const { root, phala, ...parsed } = join.opts<ParsedOptions>();
  if (phala) {
    throw new UsageError(
      "a holder cannot use --phala, because a second account probably cannot run the cluster's app: expected --vmm, as in docs/deploy/holders.md",
    );
  }
  const isHolder = "vmm" in parsed;
  requireOneKind(join, isHolder, "--vmm");
  if (!isHolder) return await runChange(join, (timeoutMs) => ({ kind: "join", timeoutMs }));
  const { localVerifyOptions } = await import("../verify/verifyOptions.ts");
  const { withHolding } = await import("./holder/holding.ts");
  const { joinCluster } = await import("./holder/join.ts");
  const { root: _, ...defaults } = localVerifyOptions();
  const options = { ...parsed, verification: { ...defaults, ...(root && { root }) } };
  return await withHolding(options, (holding) => joinCluster(holding, options));
}
