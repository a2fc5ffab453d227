/** Defines and checks the options of `verify`. */

import { type Command, InvalidArgumentError } from "commander";
import type { Hex } from "ox/Hex";
import { clusterFlags } from "../clusterAccess/options.ts";
import { newCommand } from "../lib/command.ts";
import { parseDelay } from "../lib/duration.ts";
import { groupOptions, type OptionGroups } from "../lib/optionGroups.ts";
import type { AuditSources } from "./audit/audit.ts";
import type { VerifyOptions } from "./options.ts";
import type { DelayPolicy } from "./timelock/checkMinDelay.ts";
import {
  attestationFlags,
  auditFlags,
  readVerifyOptions,
  withAuditOptions,
  withVerifyOptions,
} from "./verifyOptions.ts";

export function parseVerifyOptions(args: readonly string[]): {
  readonly options: VerifyOptions;
  readonly sources: AuditSources;
  readonly delayPolicy: DelayPolicy | undefined;
} {
  const verify = command().parse(args, { from: "user" });
  const { record, kms, standby, osImage } = verify.opts<AuditSources>();
  return {
    options: readVerifyOptions(verify),
    sources: { record, kms, standby, osImage },
    delayPolicy: readDelayPolicy(verify),
  };
}

function readDelayPolicy(verify: Command): DelayPolicy | undefined {
  const { minDelay, acknowledge = [] } = verify.opts<{
    readonly minDelay?: number;
    readonly acknowledge?: readonly Hex[];
  }>();
  if (minDelay !== undefined) return { seconds: minDelay, acknowledged: acknowledge };
  if (acknowledge.length > 0) verify.error("error: --acknowledge: expected --min-delay as well");
  return undefined;
}

function collectOperationIds(text: string, previous: readonly Hex[] = []): readonly Hex[] {
  const digits = text.toLowerCase().replace(/^0x/, "");
  if (/^[0-9a-f]{64}$/.test(digits)) return [...previous, `0x${digits}`];
  throw new InvalidArgumentError(
    "Expected an operation's id of 64 hex digits, as in its cancel(…).",
  );
}

const optionGroups: OptionGroups = {
  "Finding the cluster": [...clusterFlags, "--rpc-plaintext"],
  "The verdict": ["--strict", "--min-delay", "--acknowledge", "--quorum", "--verbose"],
  "Accepted quotes": attestationFlags,
  "What you trust": auditFlags,
};

export function command(): Command {
  const verify = newCommand({
    name: "verify",
    description:
      "Checks every member of a cluster against the contract, without trusting any node. " +
      "It fails if a host or a stranger can read or lose data, and lists what you still trust.",
    examples: [
      ["verify --root dev", "the cluster on this machine, with simulated quotes"],
      ["verify 0x…", "the cluster in deployment/, through its members' RPC endpoints"],
      ["verify 0x… --rpc https://a.example,https://b.example", "another cluster, by its contract"],
      [
        "verify https://node.example --contract 0x… --rpc …",
        "another cluster, by one of its nodes or its public URL",
      ],
      ["verify 0x… --rpc … --strict", "also fails on any warning"],
      ["verify 0x… --rpc … --min-delay 2d", "also fails if the owner has scheduled a change"],
    ],
    exitMeanings: [
      "every member passes",
      "a member failed, the cluster is unsafe, --strict found a warning, --min-delay failed, or the chain is unreachable",
    ],
  });
  withAuditOptions(withVerifyOptions(verify))
    .option("--strict", "fail if there is a warning", false)
    .option(
      "--min-delay <time>",
      "fail unless a known timelock with at least this delay, such as 2d, owns the contract, and no operation is pending in it",
      parseDelay,
    )
    .option(
      "--acknowledge <id>",
      "a pending operation that --min-delay accepts; repeatable",
      collectOperationIds,
    )
    .option("--quorum", "succeed if a quorum of members passes", false)
    .option("--verbose", "show every check, not only those that fail", false);
  return groupOptions(verify, optionGroups);
}
