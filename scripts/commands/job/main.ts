/** `job`: posts work with a reward, shows, judges and settles it, and reports good workers to other chains. */
import { exitCodes, type Result } from "../../lib/command.ts";
import { complain, say } from "../../lib/terminal.ts";
import { callOff } from "../../operations/jobs/cancel.ts";
import { finish } from "../../operations/jobs/finish.ts";
import { showLog } from "../../operations/jobs/logs.ts";
import { openJobs, openToLook, openToSign, type Where } from "../../operations/jobs/open.ts";
import { filesOf, type Parts, post } from "../../operations/jobs/post.ts";
import { createReputationBook } from "../../operations/jobs/reputation.ts";
import {
  listSchedules,
  postSeries,
  requireFilesKept,
  schedule,
  startsOf,
  unschedule,
} from "../../operations/jobs/schedule.ts";
import { look, textOf } from "../../operations/jobs/show.ts";
import type { Market } from "../../operations/worker/market.ts";
import { parseJobOptions, type Task } from "./cli.ts";

type Told = Pick<Result, "document" | "text">;

export async function main(args: readonly string[]): Promise<Result> {
  const { task, ...where } = parseJobOptions(args);
  return { exitCode: exitCodes.done, ...(await carryOut(where, task)) };
}

/** No key is made for a task that signs nothing, or for a job that is refused here. */
async function carryOut(where: Where, task: Task): Promise<Told> {
  switch (task.kind) {
    case "show": {
      const looked = await look(await openToLook(where), task);
      return { document: looked, text: textOf(looked) };
    }
    case "logs": {
      const { market } = await openToLook(where);
      return { document: await showLog(market, task, { print: say, remark: complain }) };
    }
    case "schedules":
      return listSchedules((await openToLook(where)).market);
    case "unschedule":
      return unschedule((await openToLook(where)).market, task.name);
    case "schedule":
      await filesOf(task.work);
      return schedule(await openToSign(where), task);
    case "post": {
      const { wanted } = task;
      await filesOf(wanted);
      if (wanted.notBefore !== undefined) requireFilesKept(wanted, wanted.notBefore);
      const posted = await post(await openJobs(where), wanted, say);
      const awaited =
        wanted.after || wanted.notBefore ? "its turn, and then for a worker" : "a worker";
      const text =
        `${posted.id} waits for ${awaited}. Once its result is there, you can look at it for ${wanted.review} h: ` +
        "after that it is paid, unless you have disputed it.";
      return { document: posted, text };
    }
    case "series": {
      const starts = startsOf(task, task.wanted);
      await filesOf(task.wanted);
      return postSeries(await openJobs(where), task.wanted, starts, say);
    }
    case "confirm":
    case "dispute":
      return judge((await openToSign(where)).market, task);
    case "cancel":
    case "settle":
    case "reputation":
      return decide(await openJobs(where), task);
    default:
      return task satisfies never;
  }
}

async function judge(
  market: Market,
  task: Extract<Task, { kind: "confirm" | "dispute" }>,
): Promise<Told> {
  const { id } = task;
  if (task.kind === "confirm") {
    await market.speak("POST /api/v1/jobs/:id/confirm", { quality: task.quality }, { id });
    return { document: { id }, text: `${id} is confirmed.` };
  }
  await market.speak("POST /api/v1/jobs/:id/dispute", { reason: task.reason }, { id });
  return {
    document: { id },
    text: `${id} is disputed: an arbiter decides. Where none does, its worker and you have half of the reward each.`,
  };
}

type Decision = Extract<Task, { kind: "cancel" | "settle" | "reputation" }>;

async function decide(parts: Parts, task: Decision): Promise<Told> {
  switch (task.kind) {
    case "cancel":
      return { document: { id: task.id }, text: await callOff(parts, task.id) };
    case "settle": {
      const settled = await finish(parts, task.id);
      const share =
        settled.outcome === "halved" ? "half of the money, its creator the rest" : "the money";
      const text = `${task.id} is ${settled.outcome}: ${settled.paid} has ${share}.`;
      return { document: settled, text };
    }
    case "reputation": {
      const created = await createReputationBook(parts, task.owner);
      const text =
        `REPUTATION_BOOK=${created.book} has the nodes write there, with REPUTATION_RPC_URLS where chain ` +
        `${created.chainId} is not their own. They pay with the coins of ${created.writer}.`;
      return { document: created, text };
    }
    default:
      return task satisfies never;
  }
}
