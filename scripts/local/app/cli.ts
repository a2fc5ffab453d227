/** The options of `app`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { privateRole } from "../../../node/src/stateMachine/etcd/reservedNames.ts";
import { dataDirOption, wholeNumber } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import { parseRole, warnOfMistypedRole } from "../../owner/roleName.ts";

export type AppOptions = {
  readonly name: string;
  /** The program and its arguments; empty if there is none. */
  readonly program: readonly string[];
  readonly roles: readonly string[];
  /** Whether the program's whole key space is its private one. */
  readonly namespace: boolean;
  /** 0 for any free port. */
  readonly port: number;
  readonly dataDir: string;
  readonly dataDirIsDefault: boolean;
  /** The path of the app's Compose file. */
  readonly compose?: string;
  readonly osImage?: `0x${string}`;
  readonly machine?: string;
};

type ParsedOptions = Pick<AppOptions, "port" | "dataDir" | "compose" | "osImage" | "machine"> & {
  readonly role: readonly string[];
  readonly namespace?: true;
};

/** A workload needs some role to sign in. */
const defaultRole = "app";

const notes = `
It simulates the app's CVM, has the local contract's owner grant the roles, and runs \`connect --attest\`. The same name
is always the same app, so run the command twice for two replicas. The cluster needs TLS: \`start --production\` or \`--tls\`.

In a rehearsal's workspace, the app runs beside the rehearsal's cluster, and has a contract of its own. Under a timelock
it waits for its grant. There, --compose stands in for \`phala deploy\`: it measures your file, runs \`connect\` with the
command of the service that has --attest, and grants nothing.

The program gets these variables:
  ETCDCTL_ENDPOINTS, ETCD_ENDPOINT   http://127.0.0.1:PORT, where etcd's API needs no login
  DSTACK_APP_ID                      without --namespace, its private keys begin with dstack-cluster/.private/apps/APP_ID/
  DSTACK_SIMULATOR_ENDPOINT          the guest agent's socket, for dstack's SDK

Signals are passed on to the program, and the command exits with the program's exit code. Without a program, it prints
the variables and runs until Ctrl-C. The identity is simulated: anyone on this machine can take it.
`;

export function command(): Command {
  return newCommand({
    name: "app",
    description:
      "Runs a program beside the local cluster or a rehearsal, as an attested app with its own identity.",
    notes,
    examples: [
      ["app bot --namespace -- etcdctl put secret 42", "stores a key that only this app can read"],
      ["app shop --role shop --port 2380", "then: etcdctl --endpoints 127.0.0.1:2380 …"],
      ["app shop --compose shop.yaml -- ./shop", "in a rehearsal: runs your file's sidecar"],
    ],
  })
    .usage("<name> [options] [-- <program...>]")
    .argument("<name>", "the app's name, from which its app ID and compose hash derive", parseName)
    .argument("[program...]", "the program and its arguments, after --")
    .addOption(
      new Option("--role <name>", "a role to grant; repeatable")
        .default([], defaultRole)
        .argParser(collectRoles),
    )
    .option("--namespace", "make all of the program's keys private; grants the role private")
    .addOption(
      new Option("--port <port>", "the port to listen on")
        .default(0, "a free one")
        .argParser((text) => wholeNumber(text, 1, 65_535)),
    )
    .addOption(
      new Option(
        "--compose <file>",
        "in a rehearsal: the app's Compose file, with its sidecar",
      ).conflicts(["role", "namespace"]),
    )
    .option("--os-image <hash>", "in a rehearsal: the OS image (default: a member's)", parseHash)
    .option(
      "--machine <name>",
      "in a rehearsal: any machine, such as prod3 (default: a member's)",
      parseName,
    )
    .addOption(dataDirOption("the data directory of the cluster that `start` runs"));
}

/** @throws UsageError; HelpWanted for `--help` */
export function parseAppOptions(args: readonly string[]): AppOptions {
  const app = command().parse(args, { from: "user" });
  const { role, namespace = false, ...rest } = app.opts<ParsedOptions>();
  const [name = "", ...program] = app.args;
  const afterDashes = args.includes("--") ? args.slice(args.indexOf("--") + 1) : [];
  if (program.length !== afterDashes.length) {
    app.error("error: expected the app's name, and then -- before the program: app bot -- ./bot");
  }
  const named = [...new Set(namespace ? [...role, privateRole] : role)];
  for (const each of named) warnOfMistypedRole(each);
  const roles = named.length === 0 ? [defaultRole] : named;
  const dataDirIsDefault = app.getOptionValueSource("dataDir") === "default";
  return { ...rest, name, program, roles, namespace, dataDirIsDefault };
}

function parseHash(text: string): string {
  const digits = text.replace(/^0x/, "").toLowerCase();
  if (/^[0-9a-f]{64}$/.test(digits)) return `0x${digits}`;
  throw new InvalidArgumentError("Expected 64 hex digits.");
}

function parseName(text: string): string {
  if (/^[a-z0-9][a-z0-9_-]{0,62}$/.test(text)) return text;
  throw new InvalidArgumentError(
    "Expected a name such as bot: up to 63 lower-case letters, digits, - and _.",
  );
}

function collectRoles(text: string, previous: readonly string[]): readonly string[] {
  return [...previous, parseRole(text)];
}
