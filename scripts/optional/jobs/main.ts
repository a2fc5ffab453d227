/** `job`: posts, shows, reviews and settles paid jobs, and publishes worker reputations on other chains. */
import { exitCodes, type Result } from "../../lib/command.ts";
import { toPlainText } from "../../lib/programOutput.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { cancelJob } from "./cancel.ts";
import { parseJobOptions, type Task } from "./cli.ts";
import { requireRightClock } from "./clockCheck.ts";
import { showLog } from "./logs.ts";
import { openJobs, openReadOnly, openToSign, type SigningJobsOptions } from "./open.ts";
import { describeWorker, type JobContext, postJob, readJobFiles } from "./post.ts";
import { createReputationBook } from "./reputation.ts";
import {
  computeStartTimes,
  listSchedules,
  postSeries,
  requireFilesKept,
  schedule,
  unschedule,
} from "./schedule.ts";
import { settleJob } from "./settleJob.ts";
import { formatJob, inspectJob } from "./show.ts";
import type { Market } from "./worker/market.ts";

type TaskOutput = Pick<Result, "document" | "text">;

export async function main(args: readonly string[]): Promise<Result> {
  const { task, ...options } = parseJobOptions(args);
  return { exitCode: exitCodes.success, ...(await runTask(options, task)) };
}

/** No key file is created for a task that signs nothing, or for a job that fails validation here. */
async function runTask(options: SigningJobsOptions, task: Task): Promise<TaskOutput> {
  switch (task.kind) {
    case "show": {
      const job = await inspectJob(await openReadOnly(options), task);
      return { document: job, text: formatJob(job) };
    }
    case "logs": {
      const { market } = await openReadOnly(options);
      const print = (lines: string) => printLine(toPlainText(lines));
      return { document: await showLog(market, task, { print, printStatus: printError }) };
    }
    case "schedules":
      return listSchedules((await openReadOnly(options)).market);
    case "unschedule":
      return unschedule((await openReadOnly(options)).market, task.name);
    case "schedule":
      await readJobFiles(task.work);
      return schedule(await openToSign(options), task);
    case "post": {
      const { request } = task;
      await readJobFiles(request);
      if (request.notBefore !== undefined) requireFilesKept(request, request.notBefore);
      const posted = await postJob(await openToPost(options), request, printLine);
      const conditions =
        request.after || request.notBefore ? "its start conditions, and then for " : "";
      const waitsFor = conditions + describeWorker(request);
      const text =
        `${posted.id} waits for ${waitsFor}. Once the result is submitted, you have ${request.review} h to review it: ` +
        "after that the worker is paid, unless you have disputed the result.";
      return { document: posted, text };
    }
    case "series": {
      const startTimes = computeStartTimes(task, task.request);
      await readJobFiles(task.request);
      return postSeries(await openToPost(options), task.request, startTimes, printLine);
    }
    case "confirm":
    case "dispute":
      return reviewResult((await openToSign(options)).market, task);
    case "cancel":
    case "settle":
    case "reputation":
      return runChainTask(await openJobs(options), task);
    default:
      return task satisfies never;
  }
}

async function openToPost(options: SigningJobsOptions): Promise<JobContext> {
  const context = await openJobs(options);
  await requireRightClock(context.market);
  return context;
}

async function reviewResult(
  market: Market,
  task: Extract<Task, { kind: "confirm" | "dispute" }>,
): Promise<TaskOutput> {
  const { id } = task;
  if (task.kind === "confirm") {
    await market.signedCall("POST /api/v1/jobs/:id/confirm", { quality: task.quality }, { id });
    return { document: { id }, text: `${id} is confirmed.` };
  }
  await market.signedCall("POST /api/v1/jobs/:id/dispute", { reason: task.reason }, { id });
  return {
    document: { id },
    text: `${id} is disputed: an arbiter decides. If none does, the reward is split equally between you and the worker.`,
  };
}

type ChainTask = Extract<Task, { kind: "cancel" | "settle" | "reputation" }>;

async function runChainTask(context: JobContext, task: ChainTask): Promise<TaskOutput> {
  switch (task.kind) {
    case "cancel":
      return { document: { id: task.id }, text: await cancelJob(context, task.id) };
    case "settle": {
      const settled = await settleJob(context, task.id);
      const payment =
        settled.outcome === "halved"
          ? `half of the reward to ${settled.paid}, and the rest to the job's creator`
          : `the reward to ${settled.paid}`;
      const text = `${task.id} is ${settled.outcome}: paid ${payment}.`;
      return { document: settled, text };
    }
    case "reputation": {
      const created = await createReputationBook(context, task.owner);
      const text =
        `Set REPUTATION_BOOK=${created.book} to make the nodes write to this contract, and REPUTATION_RPC_URLS if chain ` +
        `${created.chainId} is not their own. They pay for gas from ${created.writer}.`;
      return { document: created, text };
    }
    default:
      return task satisfies never;
  }
}
