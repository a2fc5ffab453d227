/** The options with which `deploy` also runs the CVMs. */
import { type Command, InvalidArgumentError, Option } from "commander";
import type { Deployment } from "../../deploymentState/deployment.ts";
import { collectVmmUrls, listOf } from "../../lib/arguments.ts";
import { UsageError } from "../../lib/command.ts";
import type { DeployOptions, ParsedDeployOptions } from "../options.ts";

export function withProviderOptions(deploy: Command): Command {
  return deploy
    .option("--phala", "run the CVMs on Phala Cloud, with the key in PHALA_CLOUD_API_KEY")
    .addOption(
      new Option("--vmm <url...>", "run the CVMs on your own hosts, by the URLs of their VMMs")
        .argParser((text, previous: readonly string[] = []) =>
          isValue(text) ? [...previous, text] : collectVmmUrls(text, previous),
        )
        .conflicts("phala"),
    )
    .option("--full", "with --phala or --vmm: run the release's full image")
    .option("--no-full", "run its core image (default)")
    .option(
      "--share-machines",
      "with --phala or --vmm: accept that one machine can stop the cluster, also in later runs",
    )
    .option(
      "--root <file>",
      "with --phala or --vmm: the root certificate of quotes (default: Intel's)",
    )
    .option(
      "--unset <names>",
      "with --phala or --vmm: clear these variables of the members' files",
      listOf(parseClearable),
    )
    .option(
      "--replay <file>",
      "with --rehearse and --phala: answer with the replies in a report.json",
    )
    .option("--keep", "with --rehearse and --phala or --vmm: keep it all running until Ctrl-C");
}

/** @throws UsageError if an option or the folder does not go with a provider */
export function requireProviderOptions(options: DeployOptions, previous: Deployment | null): void {
  const option = options.phala === true ? "--phala" : "--vmm";
  const recorded = previous?.hosting?.provider;
  if (previous !== null && `--${recorded}` !== option) {
    const how = recorded === undefined ? "by hand" : `with --${recorded}`;
    throw new UsageError(
      `${options.dir} was deployed ${how}: go on that way, or use another --dir for a new cluster`,
    );
  }
  const { TLS = "", ROOT_PASSWORD } = { ...previous?.values, ...options.values };
  const conflicts = {
    "--any-device": options.anyDevice === true,
    "--compose-hash": options.composeHash.length > 0,
    "--contract": options.contract !== undefined && options.contract !== previous?.contract,
    "--gateway": typeof options.gateway === "string",
    "--no-gateway": options.gateway === false,
    "--member": Object.keys(options.member).length > 0,
    // Empty values are refused with all others.
    [`TLS=${TLS}`]: TLS !== "" && TLS !== "attested",
    "ROOT_PASSWORD=off": ROOT_PASSWORD === "off",
  };
  const [conflict] = Object.entries(conflicts).find(([, isGiven]) => isGiven) ?? [];
  if (conflict === undefined) return;
  if (conflict.includes("=")) {
    throw new UsageError(
      `${option} refuses ${conflict}: expected TLS=attested, and a ROOT_PASSWORD from \`dstack-cluster password\``,
    );
  }
  throw new UsageError(
    `${option} decides that itself: leave out ${conflict}, or follow docs/deploy/by-hand.md`,
  );
}

/** @throws UsageError if an option is given that means something only with a provider */
export function requireNoProviderOptions({
  full,
  shareMachines,
  root,
  keep,
  unset,
}: ParsedDeployOptions): void {
  const options = {
    [full === false ? "--no-full" : "--full"]: full,
    "--share-machines": shareMachines,
    "--root": root,
    "--keep": keep,
    "--unset": unset,
  };
  const [name] = Object.entries(options).find(([, value]) => value !== undefined) ?? [];
  if (name !== undefined) throw new UsageError(`${name}: expected --phala or --vmm as well`);
}

/** Commander gives `--vmm` all arguments up to the next option, including those of the form NAME=value. */
export function splitVmmArguments(args: readonly string[] | undefined) {
  const urls = args?.filter((text) => !isValue(text));
  if (urls?.length === 0) throw new UsageError("--vmm: expected the URL of at least one VMM");
  return { vmm: urls === undefined ? {} : { vmm: urls }, values: args?.filter(isValue) ?? [] };
}

function parseClearable(name: string): string {
  const names = ["RPC_KEYS", "DATABASE_PASSWORD", "BACKUP_S3_CREDENTIALS", "TOKEN_ID", "LOG_LEVEL"];
  if (names.includes(name)) return name;
  throw new InvalidArgumentError(
    `Expected some of ${names.join(", ")}. NAME= clears a value of the cluster.`,
  );
}

function isValue(text: string): boolean {
  return /^\w+=/.test(text);
}
