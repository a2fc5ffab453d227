/** The options of `doctor`. */

import type { Command } from "commander";
import { folder, wholeNumber } from "../../lib/arguments.ts";
import { newCommand, UsageError } from "../../lib/command.ts";
import type { DoctorOptions } from "../../operations/doctor/target.ts";
import { withLocalOptions } from "../../target/options.ts";

/** @throws UsageError; HelpWanted for `--help` */
export function parseDoctorOptions(args: readonly string[]): DoctorOptions {
  const doctor = command().parse(args, { from: "user" });
  const given = (["dir", "dataDir", "compose"] as const).filter(
    (name) => doctor.getOptionValueSource(name) === "cli",
  );
  if (given.length > 1)
    throw new UsageError("--dir, --data-dir and --compose: expected one of them");
  return { ...doctor.opts<DoctorOptions>(), named: given[0] ?? null };
}

export function command(): Command {
  const doctor = newCommand({
    name: "doctor",
    description:
      "Checks everything that a cluster depends on, and suggests a remedy for each failed check. " +
      "With a node's environment, as inside a CVM, it asks the guest agent and the container engine too.",
    notes: "If a local cluster has a database, name it in DATABASE_URL.",
    examples: [
      ["doctor", "at the cluster that `deploy` keeps in deployment/, or else at the local one"],
      ["doctor --wait", "once Phala Cloud's KMS sees the last change"],
      ["doctor --json", "for programs"],
    ],
    ends: ["no check failed", "a check failed"],
  });
  return withLocalOptions(doctor)
    .option("--dir <folder>", "of the deployment", folder, "deployment")
    .option("--wait", "first waits until changes on the chain are final: some 20 minutes", false)
    .option("--timeout <seconds>", "for each answer", (text) => wholeNumber(text, 1, 600), 10);
}
