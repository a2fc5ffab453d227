/**
 * Turns a command for a real cluster into one for a rehearsal, in a terminal that has entered its workspace. Only the
 * arguments change, so no command for real clusters knows of rehearsals. The simulator's root is added only after the checks here have
 * shown that the command stays on the rehearsal's chain, and each command reports that it is in a rehearsal.
 */
import { join, resolve, sep } from "node:path";
import { withLocalSite } from "../../../clusterAccess/addresses.ts";
import { UsageError } from "../../../lib/command.ts";
import { shellWord } from "../../../lib/shellWord.ts";
import { printError } from "../../../lib/terminal.ts";
import { findForeignUrl, listValues, splitOption } from "../foreignUrls.ts";
import { type RunningRehearsal, readRunningRehearsal } from "../running.ts";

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
  const holders = new Map(Object.entries(rehearsal.holders));
  const signed = own.args.map((arg, at) => {
    if (arg === "--account") return "--unlocked";
    // The rehearsal's page must outlast a change of the sites.
    if (/^SITES=./.test(arg))
      return `SITES=${withLocalSite(arg.slice("SITES=".length), rehearsal.basePort)}`;
    // Only the chain's own endpoint signs for that account, and a sidecar's advice names a provider.
    if (own.args[at - 1] === "--rpc" && own.args.includes("--account")) return rehearsal.rpc;
    return own.args[at - 1] === "--account" ? (holders.get(arg) ?? rehearsal.operator) : arg;
  });
  // The additions go before any options at the end, because one that lacks its value would take an addition as that value.
  const position = signed.findLastIndex((arg) => !arg.startsWith("--")) + 1;
  return [...signed.toSpliced(position, 0, ...listAdditions(rehearsal, own)), ...args.slice(end)];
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
  rehearsal: RunningRehearsal,
  { name, args, cwd }: Invocation,
): string | null {
  // These push images, or start a cluster that would outlast its folder.
  if (name === "start" || (name === "release" && rehearsal.project === undefined))
    return `which does not need \`${name}\`: skip this step`;
  const options = name === "release" ? [...refusedOptions, "--check", "--record"] : refusedOptions;
  const refused = args.find((arg) => options.includes(arg) || /^DOCKER_SOCKET=/.test(arg));
  if (refused !== undefined) return `which cannot use ${refused}: leave it out`;
  const { workspace, vmmUrls } = rehearsal;
  for (const option of ["--dir", "--member-dir"]) {
    const folder = listValues(args, option).find((dir) => !isWithin(workspace, resolve(cwd, dir)));
    if (folder !== undefined)
      return `but ${option} ${folder} is not: expected a folder in ${workspace}`;
  }
  // A port on this machine may be a tunnel to a real host, so these must match exactly.
  const known = [...vmmUrls, ...listValues(args, "--rpc")];
  const isOtherHost = (arg: string) => /^https?:/i.test(arg) && !known.includes(arg);
  const isOtherProvider = args.includes(vmmUrls.length === 0 ? "--vmm" : "--phala");
  if (["deploy", "join"].includes(name) && (isOtherProvider || args.some(isOtherHost)))
    return `which has its own machines: expected ${formatProvider(vmmUrls)}`;
  return findForeignUrl(rehearsal, args);
}

export function formatProvider(vmmUrls: readonly string[]): string {
  return vmmUrls.length === 0 ? "--phala" : `--vmm ${vmmUrls.join(" ")}`;
}

function isWithin(folder: string, path: string): boolean {
  return `${path}${sep}`.startsWith(`${folder}${sep}`);
}

/** The options that a real cluster does not need, unless the user has given them. */
function listAdditions(
  { dir, project = "", root, kms, pccsUrl, sharesMachines }: RunningRehearsal,
  { name, args, isInteractive }: Invocation,
): readonly string[] {
  const add = (option: string, ...value: readonly string[]) =>
    args.includes(option) ? [] : [option, ...value];
  const trust = [...add("--root", root), ...add("--kms", kms)];
  const consent = isInteractive ? [] : add("--yes");
  if (name === "guardian" || name === "workload") return consent;
  if (name === "join" && args.includes("--vmm")) return [...add("--root", root), ...consent];
  if (name === "leave" && args.includes("--account")) return consent;
  if (name === "verify") return trust;
  // The release is only recorded. Its members run the commit's files.
  if (name === "release") return ["--rehearsed", project, "--record", join(dir, "releases.json")];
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
    // A second cluster has the same machines as the first, whose folder remembers this.
    ...(sharesMachines && args.includes("--dir") ? add("--share-machines") : []),
    ...consent,
    ...(args.some((arg) => arg.startsWith("PCCS_URL=")) ? [] : [`PCCS_URL=${pccsUrl}`]),
  ];
}
