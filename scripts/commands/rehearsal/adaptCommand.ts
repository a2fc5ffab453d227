/**
 * Turns a command for a real cluster into one for a rehearsal, in a terminal that has entered its workspace. Only the
 * arguments change, so no command knows of rehearsals. The simulator's root is added only after the checks here have
 * shown that the command stays on the rehearsal's chain, and each command reports that it is in a rehearsal.
 */
import { resolve, sep } from "node:path";
import { z } from "zod";
import { isLoopback } from "../../../node/src/config/rpcUrls.ts";
import { splitUrls } from "../../../node/src/lib/list.ts";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import { UsageError } from "../../lib/command.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { printError } from "../../lib/terminal.ts";

const runningSchema = z.object({
  workspace: z.string(),
  /** The script that enters the workspace. */
  script: z.string(),
  rpc: z.string(),
  kms: z.string(),
  operator: z.string(),
  root: z.string(),
  /** Empty if Phala Cloud is simulated. */
  vmmUrls: z.array(z.string()).readonly(),
  pccsUrl: z.string(),
  environment: z.record(z.string(), z.string()),
});

export type RunningRehearsal = z.infer<typeof runningSchema>;

export type Invocation = {
  /** The command's name. */
  readonly name: string;
  readonly args: readonly string[];
  readonly cwd: string;
  readonly environment: NodeJS.ProcessEnv;
  /** Whether a user can answer a question. */
  readonly isInteractive: boolean;
};

const leaveHint = "For anything else, open a new terminal";
/** These push images, or start a cluster that would outlast its folder. */
const refusedCommands = ["release", "start"];
const refusedOptions = ["--keystore", "--ledger", "--trezor", "--rehearse"];
const pinnedVariables = ["ETH_RPC_URL", "PHALA_CLOUD_API_PREFIX", "PHALA_CLOUD_API_KEY"];

/**
 * @param file describes the rehearsal while it runs
 * @returns the arguments to run the command with
 * @throws UsageError if the command could reach anything but the rehearsal
 */
export function adaptCommand(file: string, invocation: Invocation): readonly string[] {
  const rehearsal = readRunningRehearsal(file);
  const { args } = invocation;
  // The arguments after `--` belong to another program.
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  const own = { ...invocation, args: args.slice(0, end).flatMap(splitOption) };
  const problem = findTerminalProblem(rehearsal, own) ?? findArgumentProblem(rehearsal, own);
  if (problem !== null)
    throw new UsageError(`this terminal is in a rehearsal, ${problem}. ${leaveHint}`);
  printError("This is a rehearsal: its chain, its account and its quotes are simulated.");
  const signed = own.args.map((arg, at) => {
    if (arg === "--account") return "--unlocked";
    return own.args[at - 1] === "--account" ? rehearsal.operator : arg;
  });
  return [...signed, ...listAdditions(rehearsal, own), ...args.slice(end)];
}

function readRunningRehearsal(file: string): RunningRehearsal {
  const text = readTextIfExists(file);
  if (text === null)
    throw new UsageError("this terminal's rehearsal has ended: open a new terminal in the clone");
  try {
    return runningSchema.parse(JSON.parse(text));
  } catch (cause) {
    const message = `DSTACK_CLUSTER_REHEARSAL names ${file}, which no rehearsal has written: open a new terminal`;
    throw new UsageError(message, { cause });
  }
}

function splitOption(arg: string): readonly string[] {
  return /^(--[a-z-]+)=(.*)$/s.exec(arg)?.slice(1) ?? [arg];
}

function findTerminalProblem(
  rehearsal: RunningRehearsal,
  { cwd, environment }: Invocation,
): string | null {
  const remedy = `run \`. ${shellWord(rehearsal.script)}\``;
  if (!isWithin(rehearsal.workspace, cwd)) return `but has left its workspace: ${remedy}`;
  const changed = pinnedVariables.find((name) => environment[name] !== rehearsal.environment[name]);
  return changed === undefined ? null : `but ${changed} is not the rehearsal's: ${remedy}`;
}

function findArgumentProblem(
  { workspace, rpc, vmmUrls }: RunningRehearsal,
  { name, args, cwd }: Invocation,
): string | null {
  if (refusedCommands.includes(name)) return `which does not need \`${name}\`: skip this step`;
  const refused = args.find((arg) => refusedOptions.includes(arg) || /^DOCKER_SOCKET=/.test(arg));
  if (refused !== undefined) return `which cannot use ${refused}: leave it out`;
  const listValues = (option: string) => args.filter((_, at) => args[at - 1] === option);
  const folder = listValues("--dir").find((dir) => !isWithin(workspace, resolve(cwd, dir)));
  if (folder !== undefined) return `but --dir ${folder} is not: expected a folder in ${workspace}`;
  // A port on this machine may be a tunnel to a real chain or host, so these must match exactly.
  const chains = [
    ...listValues("--rpc"),
    ...args.flatMap((arg) => /^RPC_URLS=(.*)/s.exec(arg)?.[1] ?? []),
  ];
  if (chains.some((url) => url !== rpc))
    return `which has its own chain: expected ${rpc} in --rpc and RPC_URLS`;
  const isOtherHost = (arg: string) => /^https?:/i.test(arg) && ![rpc, ...vmmUrls].includes(arg);
  const isOtherProvider = args.includes(vmmUrls.length === 0 ? "--vmm" : "--phala");
  if (name === "deploy" && (isOtherProvider || args.some(isOtherHost)))
    return `which has its own machines: expected ${formatProvider(vmmUrls)}`;
  const remote = args
    .flatMap(splitUrls)
    .flatMap((arg) => arg.match(/(?:https?|postgres(?:ql)?):\/\/[^,\s]+/gi) ?? [])
    .flatMap((text) => URL.parse(text) ?? [])
    .find(({ href, hostname }) => !isLoopback(href) && !hostname.endsWith(".localhost"));
  if (remote === undefined) return null;
  return `which does not contact ${remote.hostname}: expected a server on this machine`;
}

export function formatProvider(vmmUrls: readonly string[]): string {
  return vmmUrls.length === 0 ? "--phala" : `--vmm ${vmmUrls.join(" ")}`;
}

function isWithin(folder: string, path: string): boolean {
  return `${path}${sep}`.startsWith(`${folder}${sep}`);
}

/** The options that a real cluster does not need, unless the user has given them. */
function listAdditions(
  { root, kms, pccsUrl }: RunningRehearsal,
  { name, args, isInteractive }: Invocation,
): readonly string[] {
  const add = (option: string, ...value: readonly string[]) =>
    args.includes(option) ? [] : [option, ...value];
  const trust = [...add("--root", root), ...add("--kms", kms)];
  if (name === "verify") return trust;
  if (
    name === "logs" ||
    (name === "backup" && args.some((arg) => /^--(check|last-signed)$/.test(arg)))
  )
    return add("--root", root);
  if (name === "connect") return args.includes("--strict") ? trust : add("--root", root);
  if (name !== "deploy" || !(args.includes("--phala") || args.includes("--vmm"))) return [];
  return [
    ...trust,
    // The simulated KMS reads only final blocks, like Phala Cloud's.
    ...add("--wait"),
    ...(isInteractive ? [] : add("--yes")),
    ...(args.some((arg) => arg.startsWith("PCCS_URL=")) ? [] : [`PCCS_URL=${pccsUrl}`]),
  ];
}
