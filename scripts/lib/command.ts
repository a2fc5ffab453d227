/**
 * The common part of all `dstack-cluster` commands: how they read options, show help, report
 * errors, and end.
 */
import { Command, Help, type Option } from "commander";
import { describeError } from "./failure.ts";
import { optionOrder } from "./optionGroups.ts";
import { startProgress, stopProgress } from "./progress.ts";
import { reportDroppedValues } from "./repeatedOptions.ts";
import { hideSecrets, printError, printJson, printLine, reserveStdout } from "./terminal.ts";

export const exitCodes = {
  success: 0,
  /** The command was refused or failed, or a check did not pass. */
  failure: 1,
  /** Nothing was done, because an option is invalid or names something that cannot be used. */
  usageError: 2,
} as const;

/** An argument is invalid, or names something that cannot be used. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** The user asked for `--help`. The message is the help text. */
class HelpWanted extends Error {
  override readonly name = "HelpWanted";
}

/** The result of a command. */
export type Result = {
  readonly exitCode: number;
  /** The output of `--json`. If it has an `error`, that sentence is also printed to standard error. */
  readonly document: object;
  /** The output without `--json`; absent if everything was already printed. */
  readonly text?: string;
  /** Printed after the error, to standard error. */
  readonly note?: string;
  /** Nothing went wrong, whatever the exit code is. An `error` in the document is then only for scripts, and is not printed. */
  readonly isOnlyWaiting?: boolean;
  /** The last lines, and further fields of the document. `args` are the command's name and arguments, as the user typed them. */
  readonly closing?: (args: readonly string[]) => {
    readonly text: string;
    readonly document: object;
  };
  /** Work that continues after the output, such as a cluster in the foreground. */
  readonly ongoingWork?: Promise<unknown>;
};

/** An entry in the command table. The command's modules are loaded only when they are needed. */
export type CommandEntry = {
  readonly summary: string;
  /** A module that defines the command's options and arguments. */
  readonly options: () => Promise<{ readonly command: () => Command }>;
  /** A module that runs the command; `args` are the arguments after the command's name. */
  readonly program: () => Promise<{
    readonly main: (args: readonly string[], commands: Commands) => Promise<Result>;
  }>;
};

export type Commands = ReadonlyMap<string, CommandEntry>;

export type CommandHelp = {
  readonly name: string;
  readonly description: string;
  /** Arguments after `dstack-cluster`, and their effect. */
  readonly examples: readonly (readonly [usage: string, effect: string])[];
  /** Anything else that users should know, shown before the examples. */
  readonly notes?: string;
  /** The meaning of exit codes 0 and 1 for this command. */
  readonly exitMeanings?: readonly [done: string, notDone: string];
};

/**
 * Refuses an empty name, path or token. A shell passes one when a variable is not set, and it could be taken for an
 * absent option, or for the current folder.
 */
class StrictCommand extends Command {
  override createCommand(name?: string): Command {
    return new StrictCommand(name);
  }

  override addOption(option: Option): this {
    super.addOption(option);
    reportDroppedValues(this, option);
    if (/<(?:text|program|words\.\.\.)>/.test(option.flags)) return this;
    return this.on(`option:${option.name()}`, (value: unknown) => {
      // An option with a parser decides for itself.
      if (value === "" && option.parseArg === undefined)
        this.error(`option '${option.flags}' is empty: expected a value; is a variable not set?`);
    });
  }
}

const exampleWidth = 44;

export function newCommand({
  name,
  description,
  examples,
  notes = "",
  exitMeanings = ["done", "refused or failed"],
}: CommandHelp): Command {
  const [done, notDone] = exitMeanings;
  const helpFooter = [
    ...(notes === "" ? [] : [notes.trim(), ""]),
    "Examples:",
    ...examples.map(
      ([usage, effect]) => `  dstack-cluster ${`${usage} `.padEnd(exampleWidth)} ${effect}`,
    ),
    "",
    `Exit code: 0 ${done}, 1 ${notDone}, 2 wrong usage.`,
  ];
  // Commander's help output is captured here. A usage error prints only its message, but a missing subcommand prints
  // the help too.
  let help = "";
  const captureHelp = (text: string) => {
    help += text;
  };
  return new StrictCommand(`dstack-cluster ${name}`)
    .description(description)
    .option(jsonFlag, "print one JSON document, even on failure")
    .helpOption("-h, --help", "show this help")
    .helpCommand(false)
    .allowExcessArguments(false)
    .configureHelp({ ...optionOrder, optionDescription: describeOption })
    .configureOutput({ writeOut: captureHelp, writeErr: captureHelp, outputError: () => undefined })
    .addHelpText("after", `\n${helpFooter.join("\n")}`)
    .exitOverride(({ exitCode, code, message }) => {
      if (exitCode === 0) throw new HelpWanted(help.trimEnd());
      const seeHelp = `; see \`dstack-cluster ${name} --help\``;
      if (code !== "commander.help") {
        const problem = message.replace(/^error: /, "").replace("\n", " ");
        const isUnexpected = /^commander\.(unknown|excess)/.test(code);
        throw new UsageError(isUnexpected ? `${problem.replace(/\.$/, "")}${seeHelp}` : problem);
      }
      printError(help);
      throw new UsageError(`expected a command${seeHelp}`);
    });
}

/** Commander would add `(default: null, preset: "5")`. A default that only means "not given" tells a user nothing. */
function describeOption(option: Option): string {
  const { defaultValue, defaultValueDescription, presetArg } = option;
  const isAbsent =
    defaultValueDescription === undefined && (defaultValue === null || defaultValue === false);
  const shown: Option = Object.assign(Object.create(option), {
    defaultValue: isAbsent ? undefined : defaultValue,
    presetArg: undefined,
  });
  const text = new Help().optionDescription(shown);
  return option.optional && presetArg !== undefined
    ? `${text} (without a value: ${presetArg})`
    : text;
}

const jsonFlag = "--json";

/**
 * Runs a command and reports its result. With `--json`, it prints exactly one document on the
 * standard output, also after a failure.
 */
export async function runAndReport(
  args: readonly string[],
  work: () => Promise<Result>,
): Promise<number> {
  // The arguments after `--` belong to another program.
  const isJson = (args.includes("--") ? args.slice(0, args.indexOf("--")) : args).includes(
    jsonFlag,
  );
  reserveStdout(isJson);
  hideSecrets(args);
  startProgress();
  const result = await catchToResult(work);
  stopProgress();
  const { exitCode, document, text, note, isOnlyWaiting, ongoingWork } = result;
  const closing = result.closing?.(args);
  if (isJson) printJson(closing ? { ...document, ...closing.document } : document);
  else if (text !== undefined) printLine(text);
  if ("error" in document && !isOnlyWaiting) printError(`error: ${document.error}`);
  if (note !== undefined) printError(note);
  if (closing !== undefined) printLine(closing.text);
  try {
    await ongoingWork;
    return exitCode;
  } catch (error) {
    printError(`error: ${describeError(error)}`);
    return exitCodes.failure;
  }
}

/** Returns the command's result. If the command throws, the error is converted to a result. */
export async function catchToResult(work: () => Promise<Result>): Promise<Result> {
  try {
    return await work();
  } catch (error) {
    const reason = describeError(error);
    if (error instanceof HelpWanted) {
      return { exitCode: exitCodes.success, document: { help: reason }, text: reason };
    }
    const exitCode = error instanceof UsageError ? exitCodes.usageError : exitCodes.failure;
    return { exitCode, document: { error: reason } };
  }
}
