/** Defines and checks the options of `deployment`, and those of `run IMAGE`. */
import type { Command } from "commander";
import { address, tokenOption, wholeNumber } from "../../lib/arguments.ts";
import { newCommand, UsageError } from "../../lib/command.ts";
import type { Where } from "../../operations/deployments/open.ts";
import { type Given, type Port, readPort, withSpec } from "../../operations/deployments/wanted.ts";
import type { Standards } from "../../operations/verify/options.ts";
import { withClusterOptions } from "../../target/options.ts";
import { type GivenStandards, standardsOf, withStandards } from "../verify/cli.ts";

type Named = { readonly name: string };
type Awaited = Named & { readonly timeout: number };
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
  | ({ readonly kind: "rollback"; readonly to?: number } & Awaited)
  | ({ readonly kind: "remove"; readonly volumes?: boolean } & Awaited)
  | ({
      readonly kind: "remove-volume";
      readonly ids: readonly string[];
      readonly force?: boolean;
    } & Awaited)
  | ({ readonly kind: "scale"; readonly replicas: number } & Awaited)
  | { readonly kind: "plan" | "diff"; readonly image?: string; readonly given: Given }
  | { readonly kind: "book"; readonly owner?: string; readonly key: string }
  | ({ readonly kind: "evidence"; readonly standards: Standards } & Named);

/** @throws UsageError; HelpWanted for `--help` */
export function parseDeploymentOptions(args: readonly string[]): Where & { readonly task: Task } {
  let task: Task | null = null;
  const deployment = command((chosen) => {
    task = chosen;
  });
  deployment.parse(args, { from: "user" });
  if (task === null) throw deployment.error("error: expected a command, such as list; see --help");
  return { ...deployment.opts<Where>(), task };
}

const noExec =
  "There is no `exec`, on purpose: a shell in a replica could read its secrets and change what `evidence` vouches for. " +
  "Use `logs` and `stats`, or run a task with `run --restart never`.";

const notes = `
\`run IMAGE\` starts a deployment. It runs until it is removed, whichever members fail.

${noExec}

With permissions on, pass the --token that \`login\` prints. Members that speak TLS are reached by \`connect\`.
`;

const usage = {
  name: "deployment",
  description: "Shows and changes the containers that run on a cluster's members.",
  notes,
  examples: [
    ["deployment list", "of the cluster on this machine"],
    ["deployment scale web 5", "waits until they are healthy"],
    ["deployment forward web", "one address here, wherever its replicas are"],
    ["deployment rollback web", "to the last version before this one that was healthy"],
    ["deployment rollback web --to 3", "to one that `versions` lists"],
    ["deployment logs web --follow", "what its replicas print, until Ctrl-C"],
    ["deployment diff --file web.json", "exits with 1 if `run` would change anything"],
    ["deployment evidence web --root dev", "whether images and settings are as wanted"],
    ["deployment book --owner 0x…", "has that DAO say what runs"],
  ],
  ends: ["done, or all is as it should be", "it failed, or it is not"],
} as const;

type Decide = (task: Task) => void;

function named(deployment: Command, verb: string, about: string): Command {
  return deployment.command(verb).description(about).argument("<name>", "the deployment's name");
}

function addLooks(deployment: Command, decide: Decide): void {
  const table = (kind: "list" | "members" | "volumes", about: string) =>
    deployment
      .command(kind)
      .description(about)
      .action(() => decide({ kind }));
  table("list", "list deployments and their health");
  table("members", "list members with their free room and their containers");
  table("volumes", "list volumes, also those of removed deployments");
  const look = (kind: "show" | "events" | "versions" | "stats", about: string) =>
    named(deployment, kind, about).action((name: string) => decide({ kind, name }));
  look("show", "show the replicas, where they run, and their state");
  look("events", "show a deployment's history");
  look("versions", "list its last ten healthy versions, and what each changed");
  look("stats", "show the processor and memory that each replica uses");
  named(deployment, "logs", "what its replicas printed last")
    .option(
      "--tail <lines>",
      "how many lines of each replica",
      (text) => wholeNumber(text, 1, 10_000),
      100,
    )
    .option("--replica <id>", "only this replica")
    .option("-f, --follow", "go on with what they print, until Ctrl-C")
    .action((name: string, given: { tail: number }) => decide({ kind: "logs", name, ...given }));
  deployment
    .command("exec", { hidden: true })
    .description(noExec)
    .argument("[anything...]", "it is not run")
    .allowUnknownOption()
    .action(() => {
      throw new UsageError(noExec);
    });
}

function addChanges(deployment: Command, decide: Decide): void {
  type Timeout = { readonly timeout: number };
  const awaited = (verb: string, about: string) => withTimeout(named(deployment, verb, about));
  awaited("rollback", "go back to the last healthy version before this one; later fronts stay")
    .option("--to <version>", "or to this one, as `versions` lists it", (text) =>
      wholeNumber(text, 1, 999_999_999),
    )
    .action((name: string, given: Timeout) => decide({ kind: "rollback", name, ...given }));
  awaited("remove", "end it, and leave nothing behind but its volumes")
    .option("--volumes", "delete its volumes and their data too")
    .action((name: string, given: Timeout) => decide({ kind: "remove", name, ...given }));
  awaited(
    "remove-volume",
    "delete volumes and their data; a replica that needs one gets an unused or empty one",
  )
    .argument("<volumes...>", "as `volumes` lists them")
    .option("--force", "also if a replica uses it, which is then replaced")
    .action((name: string, ids: string[], given: Timeout) =>
      decide({ kind: "remove-volume", name, ids, ...given }),
    );
  awaited("scale", "change the number of replicas")
    .argument("<replicas>", "how many", (text) => wholeNumber(text, 0, 100))
    .action((name: string, replicas: number, { timeout }: Timeout) =>
      decide({ kind: "scale", name, replicas, timeout }),
    );
  const dryRun = (kind: "plan" | "diff", about: string) =>
    withSpec(deployment.command(kind))
      .description(about)
      .action((image: string | undefined, given: Given) =>
        decide({ kind, given, ...(image !== undefined && { image }) }),
      );
  dryRun("diff", "which settings `run` with the same options would change");
  dryRun("plan", "what `run` with the same options would start and stop");
}

export function command(decide: Decide = () => undefined): Command {
  const deployment = withCluster(newCommand(usage));
  addLooks(deployment, decide);
  addChanges(deployment, decide);
  named(deployment, "forward", "have one address here that leads to healthy replicas, until Ctrl-C")
    .option("--port <port>", "8080:8000 for 8080 here, 8000 there (default: its first)", readPort)
    .action((name: string, given: { port?: Port }) => decide({ kind: "forward", name, ...given }));
  withStandards(
    named(deployment, "evidence", "compare what the members run with the specification"),
  ).action((name: string, given: GivenStandards) =>
    decide({ kind: "evidence", name, standards: standardsOf(given) }),
  );
  deployment
    .command("book")
    .description("have a contract's owner say what runs, such as a DAO's timelock or a multisig")
    .option(
      "--owner <address>",
      "the only account that may deploy (default: the cluster's owner)",
      address,
    )
    .option("--key <file>", "the payer's private key; created if there is none", "creator.key")
    .action((given: { owner?: string; key: string }) => decide({ kind: "book", ...given }));
  return deployment;
}

export type DeployImageOptions = Where &
  Given & { readonly image?: string; readonly timeout: number };

export function parseImageOptions(args: readonly string[]): DeployImageOptions {
  const deploy = imageCommand().parse(args, { from: "user" });
  const [image] = deploy.args;
  return {
    ...deploy.opts<Omit<DeployImageOptions, "image">>(),
    ...(image !== undefined && { image }),
  };
}

const composeNotes = `
A Compose project: docker compose config --format json | dstack-cluster run --file -
Each service becomes a deployment, and may have: image, command, entrypoint, environment, ports, named volumes,
tmpfs, healthcheck, restart (default: always), stop_grace_period, depends_on (the order of this command), cap_add,
cap_drop, network_mode: none, scale, cpus, mem_limit, deploy.replicas and deploy.resources.limits. Any other key is
refused by name. Unlike under Compose, the root file system is read-only, and limits default to 0.5 CPUs and 256 MB.
Services do not find each other by their Compose names. Those that leave the file keep running until
you remove them.`;

/** `run IMAGE` */
export function imageCommand(): Command {
  const deploy = newCommand({
    name: "run",
    description:
      "Runs a container on the members of a cluster, and waits until it is healthy. An existing deployment of that name is " +
      "changed, one replica after the other, and keeps the settings that you leave out.",
    notes: `With permissions on, pass a login token in --token. Use --file for settings without an option.\n${composeNotes}`,
    examples: [
      ["run nginx@sha256:… --replicas 3", "one on each of three members"],
      ["run web:1 --port 8080:8000 --health http:8000/", "at port 8080 of its members"],
      ["run web:1 --secret API_KEY", "with this shell's API_KEY, for it alone"],
      ["run db:1 --volume data:/var/lib/db", "with a folder that outlasts it"],
      ["run migrate:1 --restart never", "a task that runs once, to its end"],
      ["run --file web.json", "with a whole specification"],
    ],
    ends: [
      "all replicas are healthy, or have done what they run once for",
      "they are not, and why",
    ],
  });
  return withTimeout(withCluster(withSpec(deploy)));
}

function withCluster(command: Command): Command {
  return withClusterOptions(command).addOption(tokenOption("for a cluster with permissions on"));
}

function withTimeout(command: Command): Command {
  return command.option(
    "--timeout <seconds>",
    "how long to wait",
    (text) => wholeNumber(text, 1, 86_400),
    300,
  );
}
