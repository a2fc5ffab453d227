/** The options of `doctor`. */

import type { Command } from "commander";
import { withLocalOptions } from "../clusterAccess/options.ts";
import { folder, wholeNumber } from "../lib/arguments.ts";
import { newCommand, UsageError } from "../lib/command.ts";
import { existingRecord } from "../verify/verifyOptions.ts";
import type { DoctorOptions } from "./target.ts";

/** @throws UsageError; HelpWanted for `--help` */
export function parseDoctorOptions(args: readonly string[]): DoctorOptions {
  const doctor = command().parse(args, { from: "user" });
  const explicitTargets = (["dir", "dataDir", "compose"] as const).filter(
    (name) => doctor.getOptionValueSource(name) === "cli",
  );
  if (explicitTargets.length > 1)
    throw new UsageError("--dir, --data-dir and --compose: expected one of them");
  return { ...doctor.opts<DoctorOptions>(), selectedBy: explicitTargets[0] ?? null };
}

export function command(): Command {
  const doctor = newCommand({
    name: "doctor",
    description:
      "Checks everything that a cluster depends on, and suggests a remedy for each failed check. " +
      "It warns of slow disks, slow links, stalled event loops, and leaders that were voted out while they were running. " +
      "On dstack, it also warns of each weakness that `verify` lists, and of anything that would delay a replacement or a recovery. " +
      "It gives the day on which a member's machine falls below Intel's level, up to a year ahead. " +
      "With a node's environment, as inside a CVM, it also checks the guest agent and the container engine.",
    notes:
      "If a local cluster has a database, name it in DATABASE_URL.\n" +
      "It asks the provider only if PHALA_CLOUD_API_KEY is set, or DSTACK_VMM_TOKEN or a password for your own hosts.\n" +
      "For a deployment or a node, it contacts the PCCS that the nodes use. That is a public service unless PCCS_URL is set.",
    examples: [
      ["doctor", "checks the cluster in deployment/, or else the local one"],
      ["doctor --wait", "first waits until Phala Cloud's KMS sees the last change"],
      ["doctor --json", "prints JSON"],
    ],
    exitMeanings: ["no check failed", "a check failed"],
  });
  return withLocalOptions(doctor)
    .option("--dir <folder>", "the folder written by `deploy`", folder, "deployment")
    .option(
      "--record <file>",
      "the file that lists the releases (default: releases.json in --dir, or else in compose/)",
      existingRecord,
    )
    .option("--report", "also write report.json into --dir, without secrets, for a bug report")
    .option(
      "--gateway-limit",
      "also test the gateways for a limit, with 2,100 connections to one member; meant for a trial",
    )
    .option("--wait", "first wait until changes on the chain are final, about 20 minutes", false)
    .option(
      "--timeout <seconds>",
      "how long to wait for each response",
      (text) => wholeNumber(text, 1, 600),
      10,
    );
}
