/** The options of commands that call a cluster's services as a client. */
import type { Command } from "commander";
import { withClusterOptions } from "../clusterAccess/options.ts";
import { tokenOption } from "../lib/arguments.ts";

/** Adds the options that select a cluster, and `--token`. */
export function withCluster(command: Command): Command {
  return withClusterOptions(command).addOption(tokenOption());
}
