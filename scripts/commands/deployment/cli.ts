/** Defines and checks the options of `deployment`, and those of `deploy IMAGE`. */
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
\`deploy IMAGE\` has one run. It goes on until it is removed, whichever members fail.

With permissions on, --token says who asks, as \`login\` prints it. Members that speak TLS are reached by \`connect\`.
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
    deployment.command(verb).description(about).argument("<name>", "of a deployment");
  deployment
    .command("list")
    .description("what is to run, and how much of it is healthy")
    .action(() => decide({ kind: "list" }));
  const look = (kind: "show" | "events", about: string) =>
    named(kind, about).action((name: string) => decide({ kind, name }));
  look("show", "its replicas, where they run, and how they are");
  look("events", "what happened to it");
  named("logs", "what its replicas printed last")
    .option("--tail <lines>", "of each", (text) => wholeNumber(text, 1, 10_000), 100)
    .option("--replica <id>", "of that one alone")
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
  withTimeout(named("scale", "have more of it, or fewer"))
    .argument("<replicas>", "how many", (text) => wholeNumber(text, 0, 100))
    .action((name: string, replicas: number, { timeout }: { timeout: number }) =>
      decide({ kind: "scale", name, replicas, timeout }),
    );
  withSpec(deployment.command("plan"))
    .description("what `deploy` with the same options would start and stop")
    .action((image: string | undefined, given: Given) =>
      decide({ kind: "plan", given, ...(image !== undefined && { image }) }),
    );
  withStandards(named("evidence", "hold what its members run against what is wanted")).action(
    (name: string, given: GivenStandards) =>
      decide({ kind: "evidence", name, standards: standardsOf(given) }),
  );
  deployment
    .command("book")
    .description("have a contract's owner say what runs, such as a DAO's timelock or a multisig")
    .option("--owner <address>", "who alone says it (default: the cluster's owner)", address)
    .option("--key <file>", "the private key of who pays, made if there is none", "creator.key")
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

/** `deploy IMAGE` */
export function imageCommand(): Command {
  const deploy = newCommand({
    name: "deploy",
    description:
      "Has a container run on the members of a cluster, and waits until it is healthy. What has that name already is " +
      "changed, one replica after the other, and keeps what is not said anew.",
    notes:
      "With permissions on, --token says who asks. Whatever has no option here, --file can say.",
    examples: [
      ["deploy nginx@sha256:… --replicas 3", "one on each of three members"],
      ["deploy web:1 --port 8080:8000 --health http:8000/", "at port 8080 of its members"],
      ["deploy web:1 --secret API_KEY", "with this shell's API_KEY, for it alone"],
      ["deploy migrate:1 --restart never", "a task that runs once, to its end"],
      ["deploy --file web.json", "the whole of it"],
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
    .option("--url <url>", "of a member (default: the local cluster's)", httpUrl)
    .addOption(tokenOption("for a cluster with permissions on"))
    .option("--rpc <url>", "the chain (default: the local cluster's)", httpUrl)
    .option("--contract <address>", "of the cluster that is meant", address)
    .addOption(dataDirOption("the local cluster's data directory"));
}

function withTimeout(command: Command): Command {
  return command.option(
    "--timeout <seconds>",
    "until all of it is done",
    (text) => wholeNumber(text, 1, 86_400),
    300,
  );
}
