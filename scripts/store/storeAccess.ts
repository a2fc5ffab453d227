/** The options with which a command signs in to a cluster's store. */
import { type Command, InvalidArgumentError } from "commander";
import { splitList } from "../../node/src/lib/list.ts";
import type { LocalOptions, MemberOptions } from "../clusterAccess/options.ts";
import { tokenOption } from "../lib/arguments.ts";

export type StoreAccessOptions = LocalOptions &
  MemberOptions & {
    readonly user?: string;
    readonly token?: string;
    readonly pin?: string;
    readonly cacert?: string;
    readonly cert?: string;
    readonly key?: string;
  };

export function withStoreAccessOptions(command: Command): Command {
  return command
    .option("--user <name>", "the user to sign in as, in place of --token")
    .addOption(tokenOption().conflicts("user"))
    .option(
      "--pin <key>",
      "sha256//…, the node's TLS key as `verify` prints it, or several separated by ;",
      parsePin,
    )
    .option("--cacert <file>", "the authority that signed an https URL's certificate")
    .option("--cert <file>", "a client certificate, if the server requires one")
    .option("--key <file>", "the certificate's private key");
}

/** The options that `withStoreAccessOptions` adds. */
export const storeAccessFlags = ["--user", "--token", "--pin", "--cacert", "--cert", "--key"];

function parsePin(text: string, previous = ""): string {
  // curl has semicolons between its pins.
  const pins = splitList(text.replaceAll(";", ","));
  if (pins.length > 0 && pins.every((pin) => /^sha256\/\/[A-Za-z0-9+/]{43}=$/.test(pin)))
    return [previous, ...pins].filter(Boolean).join(";");
  throw new InvalidArgumentError(
    "Expected sha256// and a hash in base64, or several with commas or semicolons between them.",
  );
}
