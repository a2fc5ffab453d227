/** Defines and checks the options of `move`. */
import { type Command, Option } from "commander";
import { rpcOption } from "../clusterAccess/options.ts";
import { httpUrl } from "../lib/arguments.ts";
import { newCommand, UsageError } from "../lib/command.ts";
import type { ClusterAccess } from "./cluster.ts";

export type MoveOptions = {
  readonly from: ClusterAccess;
  readonly to: ClusterAccess;
  readonly identity?: string;
  readonly dryRun: boolean;
  readonly overwrite: boolean;
  readonly despiteUnsettled: boolean;
};

type ParsedOptions = Omit<MoveOptions, "from" | "to"> & {
  readonly from?: string;
  readonly to?: string;
  readonly rpc?: string;
  readonly toRpc?: string;
  readonly fromToken?: string;
  readonly toToken?: string;
};

const notes = `
Start the new cluster first (\`deploy --dir next …\`), and stop the clients that write to the old one. Then run
this until it exits with 0: each run says what is left to do. It changes no data in the old cluster, and sends no
transaction. Once everything is copied, it writes no more to the new cluster either.

It takes a backup of the old cluster, checks its signatures, and restores it into the new one. That brings keys,
leases, users with their passwords, files, and all services' tables and timers. The backup is not kept. If the old
members have BACKUP_RECIPIENTS, pass --identity. New members in CVMs need ALLOW_RESTORE=on.

If no backup can be used, it copies only keys without leases, the counter, flags, roles, and users without their
passwords, and it fails if a service of yours has guarded rows. That happens if the new cluster is not empty or allows no
restore, if old members in CVMs have no recipients, or if --identity is missing. Use --dry-run first: it names the
method, and what a complete move needs.

On the same chain the new members follow the old governance, so voting tokens and stakes stay as they are.

It names the first keys that --overwrite deletes or replaces, and --json names all. It refuses to run if the
target's contract is the older one, or if only the target has client keys.

With permissions on, it signs in to both clusters as the user \`root\`: pass tokens from \`login\`, or passwords in
FROM_PASSWORD and TO_PASSWORD. Reach clusters in CVMs through \`connect\`.
`;

export function command(): Command {
  return newCommand({
    name: "move",
    description: "Guides the move of a cluster to a new membership contract, and copies its data.",
    notes,
    examples: [
      [
        "move --from OLD --to NEW --rpc URL --dry-run",
        "shows what would be copied, and any blockers",
      ],
      ["move --from OLD --to NEW --rpc URL", "copies the data"],
      ["move --from OLD --to NEW --rpc URL -i key.txt", "copies it by an encrypted backup"],
    ],
    exitMeanings: ["everything is copied", "something blocks the move, or is left to do"],
  })
    .option("--from <url>", "a member of the old cluster", httpUrl)
    .option("--to <url>", "a member of the new cluster", httpUrl)
    .addOption(rpcOption("their chain").env("ETH_RPC_URL").argParser(httpUrl))
    .option("--to-rpc <url>", "the new cluster's chain, if it differs", httpUrl)
    .addOption(
      new Option("--from-token <token>", "the root user's token for the old cluster").env(
        "FROM_TOKEN",
      ),
    )
    .addOption(
      new Option("--to-token <token>", "the root user's token for the new cluster").env("TO_TOKEN"),
    )
    .option(
      "-i, --identity <file>",
      "the private key for the old cluster's backups, from `age-keygen`",
    )
    .option("--dry-run", "show the plan without changing anything", false)
    .option("--overwrite", "replace or delete keys that differ in the new cluster", false)
    .option("--despite-unsettled", "move even if jobs or proposals are still open", false);
}

/** @throws UsageError; HelpWanted for `--help` */
export function parseMoveOptions(args: readonly string[]): MoveOptions {
  const parsed = command().parse(args, { from: "user" }).opts<ParsedOptions>();
  const { from, to, rpc, toRpc, fromToken, toToken, ...switches } = parsed;
  if (from === undefined || to === undefined || rpc === undefined) {
    throw new UsageError(
      "expected --from and --to, a member of each cluster, and --rpc, their chain",
    );
  }
  const { FROM_PASSWORD: fromPassword, TO_PASSWORD: toPassword } = process.env;
  return {
    ...switches,
    from: { url: from, rpcUrl: rpc, token: fromToken, password: fromPassword },
    to: { url: to, rpcUrl: toRpc ?? rpc, token: toToken, password: toPassword },
  };
}
