/** Defines and checks the options of `verify`. */

import type { Command } from "commander";
import { newCommand } from "../../lib/command.ts";
import type { VerifyOptions } from "../../operations/verify/options.ts";
import { readVerifyOptions, withVerifyOptions } from "../shared/verifyOptions.ts";

export function parseVerifyOptions(args: readonly string[]): VerifyOptions {
  return readVerifyOptions(command().parse(args, { from: "user" }));
}

export function command(): Command {
  const verify = newCommand({
    name: "verify",
    description:
      "Checks every member of a cluster against the contract, without trusting any node.",
    examples: [
      ["verify --root dev", "the cluster on this machine, with simulated quotes"],
      ["verify 0x… --rpc https://eth.example", "another cluster, by its contract"],
      [
        "verify https://node.example --contract 0x… --rpc …",
        "another cluster, through one of its nodes",
      ],
    ],
    exitMeanings: ["every member passes", "a member failed, or the chain is unreachable"],
  });
  return withVerifyOptions(verify)
    .option("--quorum", "succeed if a quorum of members passes", false)
    .option("--verbose", "show every check, not only those that fail", false);
}
