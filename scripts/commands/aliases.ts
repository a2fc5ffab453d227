/** `deploy IMAGE` is the former name of `run IMAGE`. This sends each form of `deploy` to its own command. */

import { Command } from "commander";
import type { Result } from "../lib/command.ts";
import { addSpecOptions } from "../operations/deployments/specOptions.ts";
import { command as deployCommand } from "./deploy/cli.ts";
import { imageCommand } from "./deployment/cli.ts";

/** Whether the command deploys an image on a running cluster. Values for all nodes have a `=`, images have none. */
export function isImageDeployment(args: readonly string[]): boolean {
  const deploy = imageCommand();
  const { operands } = deploy.parseOptions([...args]);
  const own = addSpecOptions(new Command()).options.map((option) => option.attributeName());
  return (
    operands.some((operand) => !operand.includes("=")) ||
    own.some((name) => deploy.getOptionValueSource(name) === "cli")
  );
}

export function command(): Command {
  const image = imageCommand().name("IMAGE").summary("the former name of `run IMAGE`");
  // Without an action, commander would expect a subcommand.
  return deployCommand()
    .addCommand(image)
    .action(() => undefined);
}

export async function main(args: readonly string[]): Promise<Result> {
  if (isImageDeployment(args)) return (await import("./deployment/main.ts")).deployImage(args);
  // This parse prints the help, which lists both forms.
  command().parse(args, { from: "user" });
  return (await import("./deploy/main.ts")).main(args);
}
