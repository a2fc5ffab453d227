/** The options of `connect`: all options of `verify`, plus the port to listen on. */

import { type Command, InvalidArgumentError, Option } from "commander";
import { appSecretNamePattern } from "../../node/src/runtime/secrets/appSecretPaths.ts";
import { clusterFlags } from "../clusterAccess/options.ts";
import { folder, wholeNumber } from "../lib/arguments.ts";
import { newCommand } from "../lib/command.ts";
import { groupOptions, type OptionGroups } from "../lib/optionGroups.ts";
import type { AuditSources } from "../verify/audit/audit.ts";
import {
  attestationFlags,
  auditFlags,
  readVerifyOptions,
  withAuditOptions,
  withVerifyOptions,
} from "../verify/verifyOptions.ts";
import type { IdentityFiles } from "./identity.ts";
import type { ConnectOptions } from "./options.ts";

type ParsedOptions = Partial<IdentityFiles> & {
  readonly port: number;
  readonly own?: number;
  readonly attest?: true;
  readonly namespace?: true;
  readonly metrics?: true;
  readonly maxRecoveries?: number;
  readonly agent?: string;
  readonly secret: readonly string[];
  readonly secretsDir: string;
};

/** etcd's default client port. */
const etcdPort = 2_379;

const notes = `
It accepts HTTP/1.1 and gRPC without TLS, on 127.0.0.1 only, and forwards each connection to the next member that
has passed \`verify\`, pinned to the TLS key in its quote. It verifies again when a member restarts, and every few
minutes: a member that no longer passes loses its connections.

A majority of the RPC endpoints is enough. Without one, it verifies restarted members against its last view of the
contract, for the members' CHAIN_GRACE_MS.

Each member reports its health every two seconds. An unhealthy member is left out and loses its connections, so that their
clients reconnect. If no member is healthy, connections go to any that accepts them.

With --attest it is an app's sidecar. It signs in with a quote of its app ID and compose hash, keeps the key in
memory, and renews the certificate. It waits until the cluster passes verification and the contract's owner has given
the app a role. Write its options into the measured Compose file, and never take them from variables.

With --namespace too, all keys of etcd's API are the app's private ones, so the program needs no prefix and no login.
It takes no value: the members add the app's prefix, and remove it again.

It opens its port only if \`verify\` finds no error, such as a weak OS image, and cuts all connections while there is one.
With --strict it also refuses each warning. In place of a record of releases, --compose-hash can then name each file
that you trust.

After a recovery, which rolls the cluster back to a backup, it logs a warning and moves to the new members. With
--max-recoveries 0 it forwards nothing instead.

With --metrics it lists the members at /targets, for Prometheus's http_sd_configs. Each target leads to one member only.

With --cert and --key it presents a client certificate. If the files are renewed, open connections move to the new one.

Every local program that connects acts as that workload or user.

With --own it runs beside a node in a member's CVM, in the same network namespace. It forwards only to that node, needs
no chain, and stays signed in as members/app, who may read and write the keys that begin with /members/app/. Each
--secret becomes a file with 64 hex digits that dstack's KMS derives from its name: the same at all members, and in
every release.
`;

/** Commander's names for the options that belong to --own. */
const ownOptionNames = ["own", "secret", "secretsDir"];
const commonOptionNames = ["port", "json", "agent"];

/** @throws UsageError; HelpWanted for `--help` */
export function parseConnectOptions(args: readonly string[]): ConnectOptions {
  const connect = command().parse(args, { from: "user" });
  const {
    port,
    cert,
    key,
    own: nodePort,
    attest,
    namespace = false,
    metrics = false,
    maxRecoveries: recoveriesMax = null,
    agent,
    secret,
    secretsDir,
  } = connect.opts<ParsedOptions>();
  const own = nodePort === undefined ? null : { nodePort, agent, secrets: secret, secretsDir };
  rejectMixedOptions(connect, own !== null);
  if ((cert === undefined) !== (key === undefined)) {
    connect.error("error: expected --cert and --key together");
  }
  if (attest && cert !== undefined) {
    connect.error("error: --attest gets its own certificate: expected no --cert with it");
  }
  if (namespace && !attest) {
    connect.error(
      "error: --namespace is the private key space of an app: expected --attest with it",
    );
  }
  if (!attest && own === null && connect.getOptionValueSource("agent") === "cli") {
    connect.error("error: --agent requires --own or --attest, which are for use inside a CVM");
  }
  const identity = cert === undefined || key === undefined ? null : { cert, key };
  // A quorum is enough: one member that is down must not cut clients off from the other members.
  return {
    ...readVerifyOptions(connect),
    audit: readAuditSources(connect),
    recoveriesMax,
    metrics,
    port,
    identity,
    ownNode: own,
    attest: attest ? { agent, namespace } : null,
    quorum: true,
    verbose: false,
  };
}

function readAuditSources(connect: Command): AuditSources | null {
  const { strict, record, kms, standby, osImage } = connect.opts<
    AuditSources & { strict?: true }
  >();
  if (strict) return { record, kms, standby, osImage };
  const given = connect.options.find(
    (option) =>
      auditFlags.includes(option.long ?? "") &&
      connect.getOptionValueSource(option.attributeName()) === "cli",
  );
  if (given !== undefined) connect.error(`error: ${given.long} has no effect without --strict`);
  return null;
}

function rejectMixedOptions(connect: Command, isOwn: boolean): void {
  const misplacedOption = connect.options.find((option) => {
    const name = option.attributeName();
    const isGiven = connect.getOptionValueSource(name) === "cli";
    return isGiven && !commonOptionNames.includes(name) && ownOptionNames.includes(name) !== isOwn;
  });
  const misplacedArgument = misplacedOption?.long ?? (isOwn ? connect.args[0] : undefined);
  if (misplacedArgument === undefined) return;
  connect.error(
    isOwn
      ? `error: --own forwards to the local node without verification, so it cannot be used with ${misplacedArgument}`
      : `error: ${misplacedArgument} requires --own, which is for use inside a member's CVM`,
  );
}

function collectSecretNames(text: string, previous: readonly string[]): readonly string[] {
  if (appSecretNamePattern.test(text)) return [...previous, text];
  throw new InvalidArgumentError(
    "Expected a name such as postgres: up to 63 lower-case letters, digits, - and _.",
  );
}

const optionGroups: OptionGroups = {
  "Finding the cluster": [...clusterFlags, "--rpc-plaintext"],
  "What it serves": ["--port", "--metrics"],
  "Signing in": ["--attest", "--namespace", "--agent", "--cert", "--key"],
  "Accepted quotes": attestationFlags,
  "Refusing a weak cluster": ["--strict", ...auditFlags, "--max-recoveries"],
  "Beside a node, in a member's CVM": ["--own", "--secret", "--secrets-dir"],
};

export function command(): Command {
  const connect = newCommand({
    name: "connect",
    description:
      "A local proxy: verifies a cluster's members, and forwards connections to their enclaves.",
    notes,
    examples: [
      ["connect 0x…", "for the cluster in deployment/; then: etcdctl get greeting"],
      [
        "connect 0x… --rpc https://a.example,https://b.example,https://c.example",
        "for another cluster",
      ],
      ["connect --root dev --port 2400", "for the local cluster, after `start --tls`"],
      [
        "connect 0x… --rpc … --attest --namespace",
        "beside an app in its CVM: makes its keys private",
      ],
      ["connect 0x… --rpc … --cert anna.pem --key anna-key.pem", "signs in as anna"],
      ["connect 0x… --rpc … --metrics --port 9379", "for Prometheus: a target for each member"],
      ["connect --own 8080 --secret postgres", "beside a node, in a member's CVM"],
    ],
    exitMeanings: [
      "stopped",
      "no quorum passed verification, the cluster is unsafe, --strict or --max-recoveries refused it, or the chain is unreachable",
    ],
  });
  withVerifyOptions(connect, "a majority").option(
    "--strict",
    "forward nothing while `verify --strict` would warn",
  );
  withAuditOptions(connect)
    .option(
      "--max-recoveries <count>",
      "forward nothing once the owner has rolled the cluster back more often (default: no limit)",
      (text) => wholeNumber(text, 0, 64),
    )
    .option(
      "--port <port>",
      "the port to listen on",
      (text) => wholeNumber(text, 1, 65_535),
      etcdPort,
    )
    .option("--attest", "sign in with this CVM's quote, and stay signed in")
    .option(
      "--namespace",
      "with --attest: make all of the program's keys private, whatever their names",
    )
    .addOption(
      new Option(
        "--metrics",
        "serve each member's metrics to Prometheus, and forward nothing else",
      ).conflicts(["attest", "cert", "key", "strict", "maxRecoveries"]),
    )
    .option("--cert <file>", "a client certificate to sign in with")
    .option("--key <file>", "the certificate's private key")
    .option("--own <port>", "forward to the node at this local port, as members/app", (text) =>
      wholeNumber(text, 1, 65_535),
    )
    .addOption(
      new Option(
        "--secret <name>",
        "with --own: write a password that all members share; repeatable",
      )
        .default([], "none")
        .argParser(collectSecretNames),
    )
    .option(
      "--secrets-dir <folder>",
      "with --own: where to write the secrets",
      folder,
      "/run/secrets",
    )
    .addOption(
      new Option(
        "--agent <endpoint>",
        "with --attest or --own: the guest agent's endpoint (default: dstack's socket)",
      ).env("DSTACK_SIMULATOR_ENDPOINT"),
    );
  return groupOptions(connect, optionGroups);
}
