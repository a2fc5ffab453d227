/** The options with which `backup --check` and `restore` open a backup, and check where it comes from. */
import { type Command, Option } from "commander";
import { type ChainOptions, rpcOption, withClusterOptions } from "../clusterAccess/options.ts";
import { address, httpUrl } from "../lib/arguments.ts";
import { UsageError } from "../lib/command.ts";
import { type StoreAccessOptions, withStoreAccessOptions } from "../store/storeAccess.ts";

export type BackupFileOptions = StoreAccessOptions &
  ChainOptions & {
    readonly file: string;
    readonly identity?: string;
    readonly roster?: string;
  };

/** @param purpose begins the help of the options that only a check uses */
export function withBackupFileOptions(command: Command, purpose = ""): Command {
  command
    .option("-i, --identity <file>", `${purpose}the private key, as \`age-keygen\` writes it`)
    .addOption(
      new Option(
        "--roster <file>",
        `${purpose}a saved list of the members that must have signed`,
      ).conflicts(["rpc", "contract"]),
    );
  const contractHelp = `${purpose}the contract whose members must have signed`;
  return withStoreAccessOptions(
    withClusterOptions(command, {
      rpc: rpcOption(`${purpose}an RPC endpoint for --contract`).argParser(httpUrl),
      contract: new Option("--contract <address>", contractHelp).argParser(address),
    }),
  );
}

/** @throws UsageError */
export function requireContractWithRpc({ rpc, contract }: ChainOptions): void {
  if (rpc === undefined || contract !== undefined) return;
  throw new UsageError(
    "--rpc needs --contract: the contract that the backup names cannot be trusted",
  );
}
