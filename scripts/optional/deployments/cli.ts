/** Defines and checks the options of `deployment` and of `run IMAGE`. */
import type { Command } from "commander";
import { clusterFlags, withClusterOptions } from "../../clusterAccess/options.ts";
import { address, tokenOption, wholeNumber } from "../../lib/arguments.ts";
import { newCommand, UsageError } from "../../lib/command.ts";
import { groupOptions, type OptionGroups } from "../../lib/optionGroups.ts";
import type { AttestationPolicy } from "../../verify/options.ts";
import {
  type AttestationOptions,
  toMilliseconds,
  withAttestationOptions,
} from "../../verify/verifyOptions.ts";
import type { OpenClusterOptions } from "./open.ts";
import { addSpecOptions, type Port, readPort, type SpecOptions } from "./specOptions.ts";

type Named = { readonly name: string };
type WithTimeout = Named & { readonly timeout: number };
export type Task =
  | { readonly kind: "list" | "members" | "volumes" }
  | ({ readonly kind: "show" | "events" | "versions" | "stats" } & Named)
  | ({
      readonly kind: "logs";
      readonly tail: number;
      readonly replica?: string;
      readonly follow?: boolean;
    } & Named)
  | ({ readonly kind: "forward"; readonly port?: Port } & Named)
  | ({ readonly kind: "rollback"; readonly to?: number } & WithTimeout)
  | ({ readonly kind: "remove"; readonly volumes?: boolean } & WithTimeout)
  | ({
      readonly kind: "remove-volume";
      readonly ids: readonly string[];
      readonly force?: boolean;
    } & WithTimeout)
  | ({ readonly kind: "scale"; readonly replicas: number } & WithTimeout)
  | { readonly kind: "plan" | "diff"; readonly image?: string; readonly specOptions: SpecOptions }
  | { readonly kind: "book"; readonly owner?: string; readonly key: string }
  | ({ readonly kind: "evidence"; readonly policy: AttestationPolicy } & Named);

/** @throws UsageError; HelpWanted for `--help` */
export function parseDeploymentOptions(
  args: readonly string[],
): OpenClusterOptions & { readonly task: Task } {
  let task: Task | null = null;
  const deployment = command((chosen) => {
    task = chosen;
  });
  deployment.parse(args, { from: "user" });
  if (task === null) throw deployment.error("error: expected a command, such as list; see --help");
  return { ...deployment.opts<OpenClusterOptions>(), task };
}

const noExecMessage =
  "There is no `exec`, on purpose: a shell in a replica could read its secrets and change what `evidence` vouches for. " +
  "Use `logs` and `stats`, or run a task with `run --restart never`.";

const notes = `
\`run IMAGE\` starts a deployment. It runs until it is removed, whichever members fail.

${noExecMessage}

With permissions on, pass the --token that \`login\` prints. Reach members that use TLS through \`connect\`.
`;

const usage = {
  name: "deployment",
  description: "Shows and changes the containers that run on a cluster's members.",
  notes,
  examples: [
    ["deployment list", "lists the local cluster's deployments"],
    ["deployment scale web 5", "scales to five replicas, and waits until they are healthy"],
    ["deployment forward web", "forwards a local port to its replicas"],
    ["deployment rollback web", "restores the previous healthy version"],
    ["deployment rollback web --to 3", "restores a version that `versions` lists"],
    ["deployment logs web --follow", "streams its replicas' logs until Ctrl-C"],
    ["deployment diff --file web.json", "exits with 1 if `run` would change anything"],
    [
      "deployment evidence web --root dev",
      "verifies that images and settings match the specification",
    ],
    ["deployment book --owner 0x…", "lets that DAO control what runs"],
  ],
  exitMeanings: ["done, or the check passed", "the command or the check failed"],
} as const;

const specGroups: OptionGroups = {
  "What to run": [
    "--file",
    "--name",
    "--entrypoint",
    "--command",
    "--env",
    "--secret",
    "--registry-auth",
    "--adopt",
    "--no-adopt",
  ],
  Replicas: [
    "--replicas",
    "--cpu",
    "--memory",
    "--health",
    "--restart",
    "--stop-grace",
    "--at-most-once",
  ],
  Network: ["--port", "--front", "--uses", "--egress"],
  "Files and permissions": [
    "--volume",
    "--writable",
    "--executable",
    "--capability",
    "--login",
    "--no-login",
  ],
};

const runGroups: OptionGroups = {
  ...specGroups,
  "Finding the cluster": [...clusterFlags, "--token"],
};

type OnTask = (task: Task) => void;

function addNamedCommand(deployment: Command, verb: string, description: string): Command {
  return deployment
    .command(verb)
    .description(description)
    .argument("<name>", "the deployment's name, or PROJECT/SERVICE");
}

function addReadCommands(deployment: Command, onTask: OnTask): void {
  const addListCommand = (kind: "list" | "members" | "volumes", description: string) =>
    deployment
      .command(kind)
      .description(description)
      .action(() => onTask({ kind }));
  addListCommand("list", "list deployments and their health");
  addListCommand("members", "list members with their free capacity and their containers");
  addListCommand("volumes", "list volumes, including those of removed deployments");
  const addReadCommand = (kind: "show" | "events" | "versions" | "stats", description: string) =>
    addNamedCommand(deployment, kind, description).action((name: string) => onTask({ kind, name }));
  addReadCommand("show", "show the replicas, where they run, and their state");
  addReadCommand("events", "show a deployment's history");
  addReadCommand("versions", "list its last ten healthy versions, and what each changed");
  addReadCommand("stats", "show each replica's CPU and memory usage");
  addNamedCommand(deployment, "logs", "show the replicas' latest logs")
    .option(
      "--tail <lines>",
      "how many lines of each replica",
      (text) => wholeNumber(text, 1, 10_000),
      100,
    )
    .option("--replica <id>", "only this replica")
    .option("-f, --follow", "stream new output until Ctrl-C")
    .action((name: string, options: { tail: number }) =>
      onTask({ kind: "logs", name, ...options }),
    );
  deployment
    .command("exec", { hidden: true })
    .description(noExecMessage)
    .argument("[anything...]", "ignored")
    .allowUnknownOption()
    .action(() => {
      throw new UsageError(noExecMessage);
    });
}

function addWriteCommands(deployment: Command, onTask: OnTask): void {
  type Timeout = { readonly timeout: number };
  const addWaitingCommand = (verb: string, description: string) =>
    withTimeout(addNamedCommand(deployment, verb, description));
  addWaitingCommand(
    "rollback",
    "restore the previous healthy version; front ports added since then are kept",
  )
    .option("--to <version>", "the version to restore, as `versions` lists it", (text) =>
      wholeNumber(text, 1, 999_999_999),
    )
    .action((name: string, options: Timeout) => onTask({ kind: "rollback", name, ...options }));
  addWaitingCommand("remove", "remove a deployment, but keep its volumes")
    .option("--volumes", "delete its volumes and their data too")
    .action((name: string, options: Timeout) => onTask({ kind: "remove", name, ...options }));
  addWaitingCommand(
    "remove-volume",
    "delete volumes and their data; a replica that needs one gets an unused or empty one",
  )
    .argument("<volumes...>", "volume ids, as `volumes` lists them")
    .option("--force", "delete a volume even if it is in use; its replica is replaced")
    .action((name: string, ids: string[], options: Timeout) =>
      onTask({ kind: "remove-volume", name, ids, ...options }),
    );
  addWaitingCommand("scale", "change the number of replicas")
    .argument("<replicas>", "the number of replicas", (text) => wholeNumber(text, 0, 100))
    .action((name: string, replicas: number, { timeout }: Timeout) =>
      onTask({ kind: "scale", name, replicas, timeout }),
    );
  const addDryRunCommand = (kind: "plan" | "diff", description: string) =>
    groupOptions(addSpecOptions(deployment.command(kind)), specGroups)
      .description(description)
      .action((image: string | undefined, options: SpecOptions) =>
        onTask({ kind, specOptions: options, ...(image !== undefined && { image }) }),
      );
  addDryRunCommand("diff", "show which settings `run` with the same options would change");
  addDryRunCommand("plan", "show what `run` with the same options would start and stop");
}

export function command(onTask: OnTask = () => undefined): Command {
  const deployment = withCluster(newCommand(usage));
  addReadCommands(deployment, onTask);
  addWriteCommands(deployment, onTask);
  addNamedCommand(deployment, "forward", "forward a local port to healthy replicas until Ctrl-C")
    .option(
      "--port <port>",
      "LOCAL:REMOTE, such as 8080:8000 (default: the deployment's first port)",
      readPort,
    )
    .action((name: string, options: { port?: Port }) =>
      onTask({ kind: "forward", name, ...options }),
    );
  withAttestationOptions(
    addNamedCommand(deployment, "evidence", "compare what the members run with the specification"),
  ).action((name: string, options: AttestationOptions) =>
    onTask({ kind: "evidence", name, policy: toMilliseconds(options) }),
  );
  deployment
    .command("book")
    .description("let a contract's owner control what runs, such as a DAO's timelock or a multisig")
    .option(
      "--owner <address>",
      "the only account that may deploy (default: the cluster's owner)",
      address,
    )
    .option("--key <file>", "the payer's private key; created if missing", "creator.key")
    .action((options: { owner?: string; key: string }) => onTask({ kind: "book", ...options }));
  return deployment;
}

export type DeployImageOptions = OpenClusterOptions &
  SpecOptions & { readonly image?: string; readonly timeout: number };

export function parseImageOptions(args: readonly string[]): DeployImageOptions {
  const deploy = imageCommand().parse(args, { from: "user" });
  const [image] = deploy.args;
  return {
    ...deploy.opts<Omit<DeployImageOptions, "image">>(),
    ...(image !== undefined && { image }),
  };
}

const composeNotes = `
A Compose file in YAML needs \`docker compose\` on this machine. Each service becomes the deployment PROJECT-SERVICE, and
the services reach each other by their Compose names. Small read-only bind mounts, configs and secrets travel with them.
Images with \`build\` have to be built first. Before anything starts, \`run\` lists the keys that it passes over and the
defaults that differ from Compose's, or everything that it has to refuse. The output of \`docker compose config --format json\`
is taken too, with other names and defaults. docs/optional/containers.md#projects-in-json has the details.`;

/** Defines the command `run IMAGE`. */
export function imageCommand(): Command {
  const deploy = newCommand({
    name: "run",
    description:
      "Runs a container on the members of a cluster, and waits until it is healthy. An existing deployment of that name is " +
      "updated one replica at a time, and keeps the settings that you leave out.",
    notes: `With permissions on, pass a login token in --token. Use --file for settings without an option.\n${composeNotes}`,
    examples: [
      ["run nginx@sha256:… --replicas 3", "runs one replica on each of three members"],
      ["run web:1 --port 8080:8000 --health http:8000/", "publishes port 8080 on its members"],
      ["run web:1 --secret API_KEY", "passes this shell's API_KEY as a secret"],
      ["run db:1 --volume data:/var/lib/db", "mounts a persistent volume"],
      ["run migrate:1 --restart never", "runs a task once, to completion"],
      ["run --file compose.yaml", "runs each service of a Compose project"],
      ["run --file web.json", "reads the specification from a file"],
    ],
    exitMeanings: [
      "all replicas are healthy, or the task has completed",
      "a replica is unhealthy or failed",
    ],
  });
  return groupOptions(withTimeout(withCluster(addSpecOptions(deploy))), runGroups);
}

function withCluster(command: Command): Command {
  return withClusterOptions(command).addOption(tokenOption());
}

function withTimeout(command: Command): Command {
  return command.option(
    "--timeout <seconds>",
    "how long to wait",
    (text) => wholeNumber(text, 1, 86_400),
    300,
  );
}
