/** `run IMAGE`: runs a container on a cluster's members. */
import type { Command } from "commander";
import type { Result } from "../../lib/command.ts";
import { imageCommand } from "./cli.ts";

export function command(): Command {
  return imageCommand();
}

export async function main(args: readonly string[]): Promise<Result> {
  return (await import("./main.ts")).deployImage(args);
}
