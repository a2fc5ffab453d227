/** `deployment`: shows and changes what runs on a cluster's members. `run IMAGE` starts it. */
import { RefusedError } from "../../../node/client/index.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { complain } from "../../lib/terminal.ts";
import { tableOfSteps } from "../receipt/report.ts";
import { readRoster } from "../receipt/roster.ts";
import { placeOf, trustOf } from "../verify/place.ts";
import { standardsAt } from "../verify/verify.ts";
import { followBook } from "./book.ts";
import { parseDeploymentOptions, parseImageOptions, type Task } from "./cli.ts";
import { examineDeployment } from "./evidence.ts";
import { forward } from "./forward.ts";
import { type Cluster, openCluster, type Where } from "./open.ts";
import { requestFor } from "./request.ts";
import { eventsOf, listText, planText, textOf } from "./show.ts";
import { adviceFor, deploymentOf, untilGone, untilHealthy } from "./wait.ts";
import { type Wanted, wantedOf } from "./wanted.ts";

type CommandOutput = Pick<Result, "document" | "text" | "rest"> & { readonly exitCode?: number };

export async function main(args: readonly string[]): Promise<Result> {
  const { task, ...where } = parseDeploymentOptions(args);
  return { exitCode: exitCodes.done, ...(await plainly(carryOut(where, task))) };
}

/** `run IMAGE` */
export async function deployImage(args: readonly string[]): Promise<Result> {
  const { image, timeout, url, token, rpc, contract, dataDir, ...given } = parseImageOptions(args);
  const wanted = await wantedOf(image, given);
  const where = { url, token, rpc, contract };
  const known = Object.fromEntries(
    Object.entries(where).filter(([, value]) => value !== undefined),
  );
  const cluster = openCluster({ ...known, dataDir });
  return { exitCode: exitCodes.done, ...(await plainly(deploy(cluster, wanted, timeout))) };
}

async function deploy(cluster: Cluster, wanted: Wanted, timeout: number): Promise<CommandOutput> {
  const { name } = wanted;
  const { body, kept } = await requestFor(cluster, wanted);
  sayKept(name, kept);
  await cluster.call("POST /deploy", { body: { ...body, name } });
  return waitFor(cluster, name, timeout);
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
  const cluster = openCluster(where);
  const { call } = cluster;
  switch (task.kind) {
    case "list": {
      const deployments = await call("GET /api/v1/deployments");
      return { document: { deployments }, text: listText(deployments) };
    }
    case "show": {
      const shown = await deploymentOf(cluster, task.name);
      return { document: shown, text: textOf(shown) };
    }
    case "events":
      return eventsOf(cluster, task.name);
    case "logs": {
      const { name, tail, replica } = task;
      await expectKnown(cluster, name);
      const query = new URLSearchParams({ tail: `${tail}`, ...(replica && { replica }) });
      const text = await cluster.text(
        `/api/v1/deployments/${encodeURIComponent(name)}/logs?${query}`,
      );
      return { document: { logs: text }, text: text.trimEnd() };
    }
    case "forward":
      return forward(cluster, task);
    case "rollback": {
      const { name, timeout } = task;
      await call("POST /api/v1/deployments/:name/rollback", { params: { name } });
      return waitFor(cluster, name, timeout);
    }
    case "scale": {
      const { name, replicas, timeout } = task;
      await call("PATCH /api/v1/deployments/:name", { params: { name }, body: { replicas } });
      return waitFor(cluster, name, timeout);
    }
    case "plan": {
      const wanted = await wantedOf(task.image, task.given);
      const { name } = wanted;
      const { whole: body, kept } = await requestFor(cluster, wanted);
      sayKept(name, kept);
      const plan = await call("POST /api/v1/deployments/:name/plan", { params: { name }, body });
      return { document: plan, text: planText(plan) };
    }
    case "remove": {
      const { name } = task;
      await call("DELETE /api/v1/deployments/:name", { params: { name } });
      await untilGone(cluster, name, task.timeout * 1_000);
      return { document: { name }, text: `${name} is gone.` };
    }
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
  if (problem === null) return { document: shown, text: textOf(shown) };
  const error = `${name}: ${problem}\n${adviceFor(shown)}`;
  return {
    exitCode: exitCodes.notDone,
    document: { error, deployment: shown },
    text: textOf(shown),
  };
}

async function showEvidence(
  cluster: Cluster,
  { url, rpc, contract, dataDir }: Where,
  { name, standards }: Extract<Task, { kind: "evidence" }>,
): Promise<CommandOutput> {
  const options = {
    ...standards,
    rpc: rpc === undefined ? [] : [rpc],
    dataDir,
    quorum: false,
    verbose: false,
    ...(url !== undefined && { target: url }),
    ...(contract !== undefined && { contract }),
  };
  const place = await placeOf(options, null);
  if (!place.pinned) {
    const advice = `expected --contract; the node names ${place.contract}, as whoever is in between can`;
    throw new UsageError(advice);
  }
  const [chain] = place.endpoints;
  if (chain === undefined) throw new UsageError("expected --rpc, where the contract is");
  const [held, roster] = await Promise.all([
    standardsAt(options, place, trustOf(options, null)),
    readRoster(chain, place.contract),
  ]);
  const steps = await examineDeployment(cluster, name, { ...held, roster });
  const holds = steps.every(({ result }) => result !== "failed");
  const verdict = holds
    ? `As many containers of ${name} run as are wanted, with the image and the settings that are wanted.`
    : `${name} is not shown to run as wanted.`;
  return {
    exitCode: holds ? exitCodes.done : exitCodes.notDone,
    document: { holds, steps },
    text: [...tableOfSteps(steps), "", verdict].join("\n"),
  };
}
