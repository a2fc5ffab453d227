/** `deployment`: shows and changes what runs on a cluster's members. `run IMAGE` starts it. */
import { RefusedError } from "../../../node/client/index.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { readMemberNames } from "../../lib/memberNames.ts";
import { stopRequested } from "../../lib/stopRequested.ts";
import { complain, say } from "../../lib/terminal.ts";
import { followBook } from "../../operations/deployments/book.ts";
import { warningsOfNames } from "../../operations/deployments/composeNames.ts";
import { diffText } from "../../operations/deployments/diff.ts";
import { examineDeployment } from "../../operations/deployments/evidence.ts";
import { follow } from "../../operations/deployments/follow.ts";
import { forward } from "../../operations/deployments/forward.ts";
import { type Cluster, openCluster, type Where } from "../../operations/deployments/open.ts";
import { removeDeployment, removeVolumes } from "../../operations/deployments/remove.ts";
import { requestFor, requireAccepted } from "../../operations/deployments/request.ts";
import { rollBack } from "../../operations/deployments/rollBack.ts";
import { eventsOf, listText, planText, textOf } from "../../operations/deployments/show.ts";
import { membersOf, statsOf, versionsOf, volumesOf } from "../../operations/deployments/tables.ts";
import { adviceFor, deploymentOf, untilHealthy } from "../../operations/deployments/wait.ts";
import { type Wanted, wantedOf } from "../../operations/deployments/wanted.ts";
import { tableOfSteps, withSignerNames } from "../../operations/receipts/report.ts";
import { readRoster } from "../../operations/receipts/roster.ts";
import { composedFor, placeOf, resolveTarget, trustOf } from "../../operations/verify/place.ts";
import { standardsAt } from "../../operations/verify/verify.ts";
import { namedMembers } from "../../target/options.ts";
import { parseDeploymentOptions, parseImageOptions, type Task } from "./cli.ts";

type CommandOutput = Pick<Result, "document" | "text" | "rest"> & { readonly exitCode?: number };

export async function main(args: readonly string[]): Promise<Result> {
  const { task, ...where } = parseDeploymentOptions(args);
  return { exitCode: exitCodes.done, ...(await plainly(carryOut(where, task))) };
}

/** `run IMAGE` */
export async function deployImage(args: readonly string[]): Promise<Result> {
  const options = parseImageOptions(args);
  const {
    image,
    timeout,
    url,
    cluster: urls,
    token,
    rpc,
    contract,
    dataDir,
    compose,
    ...given
  } = options;
  const wanted = await wantedOf(image, given);
  const cluster = await openCluster(options);
  return { exitCode: exitCodes.done, ...(await plainly(deploy(cluster, wanted, timeout))) };
}

/** All are checked before any is changed. */
function requestsFor(cluster: Cluster, all: readonly Wanted[]) {
  return Promise.all(
    all.map(async (wanted) => ({ ...wanted, ...(await requestFor(cluster, wanted)) })),
  );
}

/** Runs one after the other, and ends at the first that does not get healthy. */
async function deploy(cluster: Cluster, all: readonly Wanted[], timeout: number) {
  const outputs: CommandOutput[] = [];
  const requests = await requestsFor(cluster, all);
  if (requests.length > 1) await requireAccepted(cluster, requests);
  for (const line of warningsOfNames(requests)) complain(line);
  for (const { name, body, whole, kept, changes, isWhole } of requests) {
    if (changes !== null) complain(diffText(name, changes));
    sayKept(name, kept);
    if (isWhole && changes !== null) {
      await cluster.call("PUT /api/v1/deployments/:name", { params: { name }, body: whole });
    } else await cluster.call("POST /deploy", { body: { ...body, name } });
    const output = await waitFor(cluster, name, timeout);
    outputs.push(output);
    if (output.exitCode === undefined) continue;
    const left = all.slice(outputs.length).map((each) => each.name);
    if (left.length > 0) complain(`Left as they were: ${left.join(", ")}.`);
    return { ...output, text: together(all, outputs).text ?? "" };
  }
  return together(all, outputs);
}

/** A Compose project's document is always a list, however many services it has. */
function together(all: readonly Wanted[], outputs: readonly CommandOutput[]): CommandOutput {
  const [first] = outputs;
  if (first !== undefined && all[0]?.isWhole !== true) return first;
  return {
    document: { deployments: outputs.map(({ document }) => document) },
    text: outputs.map(({ text }) => text).join("\n\n"),
  };
}

async function dryRun(cluster: Cluster, task: Extract<Task, { given: unknown }>) {
  const requests = await requestsFor(cluster, await wantedOf(task.image, task.given));
  const outputs: CommandOutput[] = [];
  for (const { name, whole: body, kept, changes } of requests) {
    const text = diffText(name, changes);
    if (task.kind === "diff") outputs.push({ document: { name, changes }, text });
    else {
      complain(text);
      sayKept(name, kept);
      const plan = await cluster.call("POST /api/v1/deployments/:name/plan", {
        params: { name },
        body,
      });
      const head = requests.length > 1 ? `${name}\n` : "";
      outputs.push({ document: plan, text: head + planText(plan, await cluster.names()) });
    }
  }
  const differs = task.kind === "diff" && requests.some(({ changes }) => changes?.length !== 0);
  return { ...together(requests, outputs), exitCode: differs ? exitCodes.notDone : exitCodes.done };
}

async function logsOf(
  cluster: Cluster,
  task: Extract<Task, { kind: "logs" }>,
): Promise<CommandOutput> {
  const { name, tail, replica } = task;
  await expectKnown(cluster, name);
  const query = new URLSearchParams({ tail: `${tail}`, ...(replica && { replica }) });
  const path = `/api/v1/deployments/${encodeURIComponent(name)}`;
  if (task.follow === true) {
    // The member refuses an unknown replica, which would otherwise look like one that has ended.
    if (replica !== undefined) await cluster.text(`${path}/output?${query}`);
    const following = follow(cluster, { ...task, say, complain });
    return { document: { name }, rest: Promise.race([following, stopRequested()]) };
  }
  const text = await cluster.text(`${path}/logs?${query}`);
  return { document: { logs: text }, text: text.trimEnd() };
}

/** Comes before calls whose refusals would say more than a user wants. @throws RefusedError */
async function expectKnown({ call }: Cluster, name: string): Promise<void> {
  await call("GET /api/v1/deployments/:name", { params: { name }, consistency: "local" });
}

function sayKept(name: string, kept: readonly string[]): void {
  if (kept.length > 0) complain(`${name} is there already, and keeps its ${kept.join(", ")}.`);
}

/** A refusal's detail is for people, its code for programs. */
function plainly<Done>(work: Promise<Done>): Promise<Done> {
  return work.catch((error: unknown) => {
    if (!(error instanceof RefusedError)) throw error;
    throw new Error(error.problem.detail ?? error.message, { cause: error });
  });
}

async function carryOut(where: Where, task: Task): Promise<CommandOutput> {
  if (task.kind === "book") return followBook(where, task);
  const cluster = await openCluster(where);
  const { call } = cluster;
  switch (task.kind) {
    case "list": {
      const deployments = await call("GET /api/v1/deployments");
      return { document: { deployments }, text: listText(deployments) };
    }
    case "show": {
      const shown = await deploymentOf(cluster, task.name);
      return { document: shown, text: textOf(shown, await cluster.names()) };
    }
    case "events":
      return eventsOf(cluster, task.name);
    case "members":
      return membersOf(cluster);
    case "volumes":
      return volumesOf(cluster);
    case "versions":
      return versionsOf(cluster, task.name);
    case "stats":
      await expectKnown(cluster, task.name);
      return statsOf(cluster, task.name);
    case "logs":
      return logsOf(cluster, task);
    case "forward":
      return forward(cluster, task);
    case "rollback":
      complain(await rollBack(cluster, task));
      return waitFor(cluster, task.name, task.timeout);
    case "scale": {
      const { name, replicas, timeout } = task;
      await call("PATCH /api/v1/deployments/:name", { params: { name }, body: { replicas } });
      return waitFor(cluster, name, timeout);
    }
    case "plan":
    case "diff":
      return dryRun(cluster, task);
    case "remove":
      return removeDeployment(cluster, task);
    case "remove-volume":
      return removeVolumes(cluster, task);
    case "evidence":
      await expectKnown(cluster, task.name);
      return showEvidence(cluster, where, task);
    default:
      return task satisfies never;
  }
}

async function waitFor(cluster: Cluster, name: string, timeout: number): Promise<CommandOutput> {
  const given = { timeoutMs: timeout * 1_000, say: complain };
  const { shown, problem } = await untilHealthy(cluster, name, given);
  const text = textOf(shown, await cluster.names());
  if (problem === null) return { document: shown, text };
  const error = `${name}: ${problem}\n${adviceFor(shown)}`;
  return {
    exitCode: exitCodes.notDone,
    document: { error, deployment: shown },
    text,
  };
}

async function showEvidence(
  cluster: Cluster,
  where: Where,
  { name, standards }: Extract<Task, { kind: "evidence" }>,
): Promise<CommandOutput> {
  const { rpc, contract, dataDir, compose } = where;
  const members = namedMembers(where);
  const options = await resolveTarget({
    ...standards,
    rpc: rpc === undefined ? [] : [rpc],
    dataDir,
    compose,
    quorum: false,
    verbose: false,
    ...(members !== undefined && { cluster: members }),
    ...(contract !== undefined && { contract }),
  });
  const composed = await composedFor(options);
  const place = await placeOf(options, composed);
  if (!place.pinned) {
    const advice = `expected --contract; the node names ${place.contract}, as whoever is in between can`;
    throw new UsageError(advice);
  }
  const [chain] = place.endpoints;
  if (chain === undefined) throw new UsageError("expected --rpc, where the contract is");
  const [held, roster] = await Promise.all([
    standardsAt(options, place, trustOf(options, composed)),
    readRoster(chain, place.contract),
  ]);
  const names = await readMemberNames(chain, place.contract, held.cluster);
  const steps = await examineDeployment(cluster, name, { ...held, roster, names });
  const holds = steps.every(({ result }) => result !== "failed");
  const verdict = holds
    ? `As many containers of ${name} run as are wanted, with the image and the settings that are wanted.`
    : `${name} is not shown to run as wanted.`;
  return {
    exitCode: holds ? exitCodes.done : exitCodes.notDone,
    document: { holds, steps },
    text: [...tableOfSteps(withSignerNames(steps, names)), "", verdict].join("\n"),
  };
}
