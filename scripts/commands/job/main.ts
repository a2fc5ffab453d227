/** `job`: posts work with a reward, shows, judges and settles it, and reports good workers to other chains. */
import { exitCodes, type Result } from "../../lib/command.ts";
import { say } from "../../lib/terminal.ts";
import { callOff } from "./cancel.ts";
import { parseJobOptions, type Task } from "./cli.ts";
import { finish } from "./finish.ts";
import { openJobs, openToLook } from "./open.ts";
import { filesOf, type Parts, post } from "./post.ts";
import { createReputationBook } from "./reputation.ts";
import { look, textOf } from "./show.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const { task, ...where } = parseJobOptions(args);
  if (task.kind === "show") {
    const looked = await look(await openToLook(where), task);
    return { exitCode: exitCodes.done, document: looked, text: textOf(looked) };
  }
  // No key is made or funded for a job whose files are refused.
  if (task.kind === "post") await filesOf(task.wanted);
  return { exitCode: exitCodes.done, ...(await carryOut(await openJobs(where), task)) };
}

async function carryOut(
  parts: Parts,
  task: Exclude<Task, { readonly kind: "show" }>,
): Promise<Pick<Result, "document" | "text">> {
  const { market } = parts;
  switch (task.kind) {
    case "post": {
      const posted = await post(parts, task.wanted, say);
      const text =
        `${posted.id} waits for a worker. Once its result is there, you can look at it for ${task.wanted.review} h: ` +
        "after that it is paid, unless you have disputed it.";
      return { document: posted, text };
    }
    case "confirm": {
      const { id, quality } = task;
      await market.speak("POST /api/v1/jobs/:id/confirm", { quality }, { id });
      return { document: { id }, text: `${id} is confirmed.` };
    }
    case "dispute": {
      const { id, reason } = task;
      await market.speak("POST /api/v1/jobs/:id/dispute", { reason }, { id });
      return {
        document: { id },
        text: `${id} is disputed: an arbiter decides. Where none does, its worker and you have half of the reward each.`,
      };
    }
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
