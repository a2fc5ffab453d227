/** Defines and checks the options of `verify`. */

import type { Command } from "commander";
import { clusterFlags } from "../../clusterAccess/options.ts";
import { newCommand } from "../../lib/command.ts";
import { groupOptions, type OptionGroups } from "../../lib/optionGroups.ts";
import type { AuditSources } from "../../operations/verify/audit/audit.ts";
import type { VerifyOptions } from "../../operations/verify/options.ts";
import {
  attestationFlags,
  auditFlags,
  readVerifyOptions,
  withAuditOptions,
  withVerifyOptions,
} from "../shared/verifyOptions.ts";

export function parseVerifyOptions(args: readonly string[]): {
  readonly options: VerifyOptions;
  readonly sources: AuditSources;
} {
  const verify = command().parse(args, { from: "user" });
  const { record, kms, standby, osImage } = verify.opts<AuditSources>();
  return { options: readVerifyOptions(verify), sources: { record, kms, standby, osImage } };
}

const optionGroups: OptionGroups = {
  "Finding the cluster": clusterFlags,
  "The verdict": ["--strict", "--quorum", "--verbose"],
  "Accepted quotes": attestationFlags,
  "What you trust": auditFlags,
};

export function command(): Command {
  const verify = newCommand({
    name: "verify",
    description:
      "Checks every member of a cluster against the contract, without trusting any node. " +
      "Then it lists what you still trust, and warns of each weakness.",
    examples: [
      ["verify --root dev", "the cluster on this machine, with simulated quotes"],
      ["verify 0x… --rpc https://eth.example", "another cluster, by its contract"],
      [
        "verify https://node.example --contract 0x… --rpc …",
        "another cluster, through one of its nodes",
      ],
      ["verify 0x… --rpc … --strict", "also fails on any weakness"],
    ],
    exitMeanings: [
      "every member passes",
      "a member failed, --strict found a weakness, or the chain is unreachable",
    ],
  });
  withAuditOptions(withVerifyOptions(verify))
    .option("--strict", "fail if there is a warning", false)
    .option("--quorum", "succeed if a quorum of members passes", false)
    .option("--verbose", "show every check, not only those that fail", false);
  return groupOptions(verify, optionGroups);
}
