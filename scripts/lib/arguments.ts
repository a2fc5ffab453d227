/** Parsers for arguments and options, with errors that say what was expected. */
import { type Command, InvalidArgumentError, Option } from "commander";
import * as Value from "ox/Value";
import { hasOtherNotation, isUrlList, splitList } from "../../node/src/lib/list.ts";
import { checksumProblem, findMistypedAddress } from "./checksum.ts";
import { printError } from "./terminal.ts";

export function isHttpUrl(text: string): boolean {
  return /^https?:$/.test(URL.parse(text)?.protocol ?? "") && !isUrlList(text);
}

/** @throws InvalidArgumentError */
export function httpUrl(text: string): string {
  if (isHttpUrl(text)) return text;
  if (/https?:.*https?:/is.test(text))
    throw new InvalidArgumentError("Expected one URL, not a list.");
  throw new InvalidArgumentError("Expected an http or https URL.");
}

/** Returns the parser of an option that takes a list. If the option is repeated, its lists are joined. */
export function listOf<Entry>(parseEntry: (text: string) => Entry) {
  // Commander passes an option's default in the same way as its earlier value.
  const parsedLists = new WeakSet<readonly Entry[]>();
  return (text: string, previous?: readonly Entry[] | null): readonly Entry[] => {
    const entries = splitList(text);
    if (entries.some(hasOtherNotation)) {
      throw new InvalidArgumentError(
        "Expected only commas between the entries, and no semicolons, blanks, brackets or quotes.",
      );
    }
    // The entry's parser says what is expected in place of an empty list.
    const added = (entries.length === 0 ? [text] : entries).map((entry) => parseEntry(entry));
    const earlier = previous != null && parsedLists.has(previous) ? previous : [];
    const list = [...new Set([...earlier, ...added])];
    parsedLists.add(list);
    return list;
  };
}

export const urls = listOf(httpUrl);

/** @throws InvalidArgumentError */
export function wholeNumber(text: string, min: number, max: number): number {
  const value = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
}

export const blockTimeSecondsMax = 3_600;
/** Shorter intervals would keep a core busy with empty blocks. */
const blockTimeSecondsMin = 0.05;

/** @returns seconds. @throws InvalidArgumentError */
export function blockTime(text: string): number {
  const value = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= blockTimeSecondsMin && value <= blockTimeSecondsMax) return value;
  throw new InvalidArgumentError(
    `Expected a number of seconds from ${blockTimeSecondsMin} to ${blockTimeSecondsMax}, such as 0.2 or 12.`,
  );
}

export const percent = (text: string): number => wholeNumber(text, 0, 100);

/** @returns the address in lower case. @throws InvalidArgumentError */
export function address(text: string): string {
  if (!/^0x[0-9a-fA-F]{40}$/.test(text))
    throw new InvalidArgumentError("Expected 0x and 40 hex digits.");
  if (findMistypedAddress(text) !== null) throw new InvalidArgumentError(`Its ${checksumProblem}.`);
  if (BigInt(text) === 0n)
    throw new InvalidArgumentError("The zero address is not an account. Expected another address.");
  return text.toLowerCase();
}

export const defaultDataDir = ".cluster";

/**
 * The option for a local cluster's data directory. The environment variable sets it for all commands, and the flag for
 * one command.
 */
export function dataDirOption(description: string): Option {
  return new Option("--data-dir <dir>", description)
    .env("DSTACK_CLUSTER_DATA_DIR")
    .default(defaultDataDir)
    .argParser(folder);
}

export function tokenOption(): Option {
  const description = "a token from `login`, for a cluster with permissions on";
  return new Option("--token <token>", description).env("DSTACK_CLUSTER_TOKEN");
}

/** @throws InvalidArgumentError if the name is empty, which would mean the current folder */
export function folder(text: string): string {
  if (text !== "") return text;
  throw new InvalidArgumentError("Expected a folder.");
}

/** Parses an amount of the chain's native coin, and returns it in wei. */
export function wei(text: string): bigint {
  if (/^\d{1,9}(\.\d{1,18})?$/.test(text) && Number(text) > 0) return Value.fromEther(text);
  throw new InvalidArgumentError("Expected a number of coins, such as 0.5.");
}

/**
 * Adds the options that select a signer.
 * @param unlockedHelp the help text of `--unlocked`
 */
export function withSigner(
  command: Command,
  unlockedHelp = "use this unlocked account of a development chain",
): Command {
  return command
    .option("--account <name>", "sign with this Foundry keystore")
    .option("--keystore <file>", "sign with this keystore file")
    .addOption(
      new Option("--password-file <file>", "a file with the keystore's password").env(
        "ETH_PASSWORD",
      ),
    )
    .option("--ledger", "sign with a Ledger", false)
    .option("--trezor", "sign with a Trezor", false)
    .option("--unlocked <address>", unlockedHelp, address);
}

/** The options that `withSigner` adds. */
export const signerFlags = [
  "--account",
  "--keystore",
  "--password-file",
  "--ledger",
  "--trezor",
  "--unlocked",
];

/** Parses a number of CPU cores, which may be fractional. */
export function cores(text: string): number {
  const number = Number(text);
  if (number > 0 && number <= 4_096) return number;
  throw new InvalidArgumentError("Expected a number of cores, such as 4 or 0.5.");
}

type Variables = Readonly<Record<string, string>>;

/**
 * Parses NAME=VALUE. A name without a value takes its value from the environment, because any local user can read
 * command lines.
 */
export function variable(text: string, previous: Variables): Variables {
  const [, name = "", value = process.env[name]] = /^([^=]+)(?:=(.*))?$/s.exec(text) ?? [];
  // Such a value may be meant, so it is not refused.
  if (/=.*[\s,;][A-Z][A-Z0-9_]*=/s.test(text))
    printError(
      `warning: all after ${name}= is read as one value; repeat the option for each variable`,
    );
  if (name !== "" && value !== undefined) return { ...previous, [name]: value };
  throw new InvalidArgumentError(
    "Expected NAME=VALUE, or the name of a variable that is set in the environment.",
  );
}

export function collectVmmUrls(text: string, previous: readonly string[] = []): readonly string[] {
  const url = isHttpUrl(text) ? new URL(text) : null;
  if (url === null || url.href !== `${url.origin}/`) {
    throw new InvalidArgumentError(
      "Expected a URL such as http://host:9080, without a path. Credentials belong in DSTACK_VMM_TOKEN.",
    );
  }
  if (previous.includes(url.origin)) throw new InvalidArgumentError("Expected different URLs.");
  return [...previous, url.origin];
}

/** @returns wei */
export function parseEther(text: string): bigint {
  if (/^\d{1,6}(?:\.\d{1,18})?$/.test(text)) return Value.fromEther(text);
  throw new InvalidArgumentError("Expected an amount of ether, such as 0.01.");
}
