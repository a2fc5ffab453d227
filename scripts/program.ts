/** Finds the command that the user names, and loads nothing of the others. */
import { readFileSync } from "node:fs";
import { isatty } from "node:tty";
import type { Command } from "commander";
import { editDistance } from "../node/src/config/unknownVariables.ts";
import { commandGroups, commands } from "./commands/table.ts";
import { exitCodes, type Result, runAndReport, UsageError } from "./lib/command.ts";
import { flushOutput } from "./lib/terminal.ts";

/** @returns the exit code, once all output is written */
export async function runAndFlush(args: readonly string[]): Promise<number> {
  const exitCode = await run(args);
  const isWritten = await flushOutput();
  return exitCode === exitCodes.success && !isWritten ? exitCodes.failure : exitCode;
}

/** @returns the exit code */
export function run(args: readonly string[]): Promise<number> {
  return runAndReport(args, () => carryOut(args));
}

async function carryOut([name, ...args]: readonly string[]): Promise<Result> {
  const [about, ...more] = args;
  if (name === "help" && about !== undefined) return carryOut([about, "--help", ...more]);
  if (name === undefined || ["-h", "--help", "help"].includes(name)) {
    const exitCode = name === undefined ? exitCodes.usageError : exitCodes.success;
    return { exitCode, document: { help: overview() }, text: overview() };
  }
  if (["-V", "--version", "version"].includes(name)) {
    const manifest = readFileSync(new URL("../package.json", import.meta.url), "utf8");
    const { version } = JSON.parse(manifest) as { readonly version: string };
    return { exitCode: exitCodes.success, document: { version }, text: version };
  }
  const row = commands.get(name);
  if (row === undefined) throw new UsageError(unknownCommand(name));
  const { command } = await row.options();
  const kept = optionsThatNpmKept(command(), process.env);
  if (kept.length === 0)
    return (await row.program()).main(await adaptToRehearsal(name, args), commands);
  throw new UsageError(
    `npm kept ${kept.join(", ")} to itself; expected \`npx dstack-cluster ${name}\` with it`,
  );
}

/** Changes the arguments only in a terminal that has entered a rehearsal. */
async function adaptToRehearsal(name: string, args: readonly string[]): Promise<readonly string[]> {
  const { DSTACK_CLUSTER_REHEARSAL: file = "" } = process.env;
  if (file === "" || args[0] === "--help") return args;
  const { adaptCommand } = await import("./local/rehearsal/program/adaptCommand.ts");
  return adaptCommand(file, {
    name,
    args,
    cwd: process.cwd(),
    environment: process.env,
    isInteractive: isatty(0),
  });
}

function unknownCommand(name: string): string {
  const distances = Map.groupBy(commands.keys(), (known) => editDistance(name.slice(0, 64), known));
  const meant = distances.get(1) ?? distances.get(2);
  if (meant !== undefined) return `there is no command ${name}: did you mean ${meant.join(", ")}?`;
  return `there is no command ${name}; expected one of ${[...commands.keys()].join(", ")}`;
}

function overview(): string {
  const width = Math.max(...[...commands.keys()].map(({ length }) => length));
  return [
    "Usage: dstack-cluster COMMAND [options]",
    ...Object.entries(commandGroups).flatMap(([title, group]) => [
      "",
      `${title}:`,
      ...Object.entries(group).map(
        ([name, { summary: about }]) => `  ${name.padEnd(width)}  ${about}`,
      ),
    ]),
    "",
    "`dstack-cluster COMMAND --help` has its options, and examples. With --json each prints exactly one",
    'JSON document, {"error": "…"} on failure. Other output goes to standard error.',
  ].join("\n");
}

/**
 * npm takes options without `--` before them for its own, and does not pass them on.
 *
 * @param environment where npm leaves the options that it took, as `npm_config_base_port=9000`
 * @returns the options of this command that npm took
 */
function optionsThatNpmKept(
  command: Command,
  environment: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  return command.options.flatMap((option) => {
    const name = option.long?.slice(2) ?? "";
    const value = environment[`npm_config_${name.replaceAll("-", "_")}`] ?? "";
    return name === "" || value === "" ? [] : [`--${name}`];
  });
}
