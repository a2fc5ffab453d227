/** The options that select a cluster. Every command that talks to a running cluster takes them from here. */
import { type Command, Option } from "commander";
import { address, dataDirOption, httpUrl, urls } from "../lib/arguments.ts";
import { UsageError } from "../lib/command.ts";

export type LocalOptions = {
  readonly dataDir: string;
  /** The name of a Compose project. */
  readonly compose?: string | undefined;
};

export type MemberOptions = {
  readonly cluster?: readonly string[];
  readonly url?: string;
};

export type ChainOptions = {
  readonly rpc?: string;
  /** The membership contract, in lower case. */
  readonly contract?: string;
};

export type ClusterOptions = LocalOptions & MemberOptions & ChainOptions;

/** The options, in the order in which the help lists them. */
const definitions = {
  url: () =>
    new Option("--url <url>", "a member's URL (default: the local cluster's)").argParser(httpUrl),
  cluster: () =>
    new Option("--cluster <urls>", "several members' URLs, separated by commas")
      .argParser(urls)
      .conflicts("url"),
  rpc: () => rpcOption().argParser(httpUrl),
  contract: () =>
    new Option(
      "--contract <address>",
      "the cluster's membership contract; any other cluster is refused",
    ).argParser(address),
  dataDir: () => dataDirOption("the data directory of a local cluster that `start` runs"),
  compose: () =>
    new Option(
      "--compose <project>",
      "the project name of a local cluster that `docker compose up` runs",
    ).conflicts("dataDir"),
} as const;

/** `null` omits an option that would have no effect on a command. An Option replaces the default definition. */
type OptionOverrides = { readonly [Name in keyof typeof definitions]?: Option | null };

export function withClusterOptions(command: Command, overrides: OptionOverrides = {}): Command {
  for (const [name, define] of Object.entries(definitions)) {
    const { [name as keyof OptionOverrides]: option = define() } = overrides;
    if (option !== null) command.addOption(option);
  }
  return command;
}

/** The options that `withClusterOptions` adds. */
export const clusterFlags = [
  "--url",
  "--cluster",
  "--rpc",
  "--contract",
  "--data-dir",
  "--compose",
];

/** For commands that work on the processes or containers of this machine. */
export function withLocalOptions(command: Command): Command {
  return withClusterOptions(command, { url: null, cluster: null, rpc: null, contract: null });
}

/** The `--rpc` option without a parser, for commands that accept it several times or read it from the environment. */
export function rpcOption(
  description = "an RPC endpoint of the cluster's chain (default: the local cluster's)",
): Option {
  return new Option("--rpc <url>", description);
}

/** @returns `undefined` if neither option is given */
export function getNamedMembers({ cluster, url }: MemberOptions): readonly string[] | undefined {
  return url === undefined ? cluster : [url];
}

/** For commands that take `--url` as a positional argument too. @throws UsageError if members are named twice */
export function withUrlArgument<Options extends MemberOptions>(
  options: Options,
  url: string | undefined,
): Options {
  if (url === undefined) return options;
  if (getNamedMembers(options) === undefined) return { ...options, url };
  throw new UsageError(`${url} already names the cluster: expected no --url or --cluster with it`);
}

/** Plain HTTP has no key to check, so a pin would protect nothing. @throws UsageError */
export function requireHttpsForPin(urls: readonly string[], pin: string | undefined): void {
  const plain = urls.find((url) => new URL(url).protocol !== "https:");
  if (pin === undefined || plain === undefined) return;
  throw new UsageError(
    `--pin cannot be checked, because ${plain} does not use TLS; expected an https URL, or no --pin`,
  );
}
