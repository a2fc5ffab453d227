/** Defines and checks the options of `deployment`, and those of `run IMAGE`. */
import type { Command } from "commander";
import { address, dataDirOption, httpUrl, tokenOption } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import { wholeNumber } from "../../lib/wholeNumber.ts";
import { type GivenStandards, type Standards, standardsOf, withStandards } from "../verify/cli.ts";
import type { Where } from "./open.ts";
import { type Given, type Port, readPort, withSpec } from "./wanted.ts";

type Named = { readonly name: string };
export type Task =
  | { readonly kind: "list" }
  | ({ readonly kind: "show" | "events" } & Named)
  | ({ readonly kind: "logs"; readonly tail: number; readonly replica?: string } & Named)
  | ({ readonly kind: "forward"; readonly port?: Port } & Named)
  | ({ readonly kind: "rollback" | "remove"; readonly timeout: number } & Named)
  | ({ readonly kind: "scale"; readonly replicas: number; readonly timeout: number } & Named)
  | { readonly kind: "plan"; readonly image?: string; readonly given: Given }
  | { readonly kind: "book"; readonly owner?: string; readonly key: string }
  | ({ readonly kind: "evidence"; readonly standards: Standards } & Named);

/** @throws UsageError; HelpWanted for `--help` */
export function parseDeploymentOptions(args: readonly string[]): Where & { readonly task: Task } {
  let task: Task | null = null;
  const deployment = commandFor((chosen) => {
    task = chosen;
  });
  deployment.parse(args, { from: "user" });
  if (task === null) throw deployment.error("error: expected a command, such as list; see --help");
  return { ...deployment.opts<Where>(), task };
}

export function command(): Command {
  return commandFor(() => undefined);
}

const notes = `
\`run IMAGE\` starts a deployment. It runs until it is removed, whichever members fail.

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
    ["deployment logs web --tail 20", "what each replica printed last"],
    ["deployment evidence web --root dev", "whether images and settings are as wanted"],
    ["deployment book --owner 0x…", "has that DAO say what runs"],
  ],
  ends: ["done, or all is as it should be", "it failed, or it is not"],
} as const;

function commandFor(decide: (task: Task) => void): Command {
  const deployment = withCluster(newCommand(usage));
  const named = (verb: string, about: string) =>
    deployment.command(verb).description(about).argument("<name>", "the deployment's name");
  deployment
    .command("list")
    .description("list deployments and their health")
    .action(() => decide({ kind: "list" }));
  const look = (kind: "show" | "events", about: string) =>
    named(kind, about).action((name: string) => decide({ kind, name }));
  look("show", "show the replicas, where they run, and their state");
  look("events", "show a deployment's history");
  named("logs", "what its replicas printed last")
    .option(
      "--tail <lines>",
      "how many lines of each replica",
      (text) => wholeNumber(text, 1, 10_000),
      100,
    )
    .option("--replica <id>", "only this replica")
    .action((name: string, given: { tail: number; replica?: string }) =>
      decide({ kind: "logs", name, ...given }),
    );
  named("forward", "have one address here that leads to healthy replicas, until Ctrl-C")
    .option("--port <port>", "8080:8000 for 8080 here, 8000 there (default: its first)", readPort)
    .action((name: string, given: { port?: Port }) => decide({ kind: "forward", name, ...given }));
  const awaited = (kind: "rollback" | "remove", about: string) =>
    withTimeout(named(kind, about)).action((name: string, { timeout }: { timeout: number }) =>
      decide({ kind, name, timeout }),
    );
  awaited("rollback", "go back to the last version before this one that was healthy");
  awaited("remove", "end it, and leave nothing behind");
  withTimeout(named("scale", "change the number of replicas"))
    .argument("<replicas>", "how many", (text) => wholeNumber(text, 0, 100))
    .action((name: string, replicas: number, { timeout }: { timeout: number }) =>
      decide({ kind: "scale", name, replicas, timeout }),
    );
  withSpec(deployment.command("plan"))
    .description("what `run` with the same options would start and stop")
    .action((image: string | undefined, given: Given) =>
      decide({ kind: "plan", given, ...(image !== undefined && { image }) }),
    );
  withStandards(named("evidence", "compare what the members run with the specification")).action(
    (name: string, given: GivenStandards) =>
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

/** `run IMAGE` */
export function imageCommand(): Command {
  const deploy = newCommand({
    name: "run",
    description:
      "Runs a container on the members of a cluster, and waits until it is healthy. An existing deployment of that name is " +
      "changed, one replica after the other, and keeps the settings that you leave out.",
    notes:
      "With permissions on, pass a login token in --token. Use --file for settings without an option.",
    examples: [
      ["run nginx@sha256:… --replicas 3", "one on each of three members"],
      ["run web:1 --port 8080:8000 --health http:8000/", "at port 8080 of its members"],
      ["run web:1 --secret API_KEY", "with this shell's API_KEY, for it alone"],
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
  return command
    .option("--url <url>", "a member's URL (default: the local cluster's)", httpUrl)
    .addOption(tokenOption("for a cluster with permissions on"))
    .option("--rpc <url>", "the chain (default: the local cluster's)", httpUrl)
    .option("--contract <address>", "the cluster's membership contract", address)
    .addOption(dataDirOption("the local cluster's data directory"));
}

function withTimeout(command: Command): Command {
  return command.option(
    "--timeout <seconds>",
    "how long to wait",
    (text) => wholeNumber(text, 1, 86_400),
    300,
  );
}
