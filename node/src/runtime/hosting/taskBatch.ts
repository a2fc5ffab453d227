/** Collects the tasks of one turn of the event loop, so that they share the cost of their deadlines (deadline.ts). */
import type { Task } from "../../store/steps.ts";
import { clientMsMax, clientWork } from "../lib/clientWork.ts";
import { type LimitedTask, runTasks } from "./deadline.ts";

const waiting: { readonly task: Task; readonly resolve: () => void }[] = [];

/** Runs the task in the next turn. Rejects with DeadlineError, and anything that the task throws */
export function runInBatch<Result>(task: LimitedTask<Result>): Promise<Result> {
  if (waiting.length === 0) scheduleBatch();
  return new Promise<void>((resolve) => waiting.push({ task, resolve })).then(task.result);
}

function scheduleBatch(): void {
  void clientWork.runLater(() => runTasks(takeTasks()));
}

function* takeTasks(): Generator<Task, void, void> {
  const endMs = performance.now() + clientMsMax / 2;
  for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) {
    yield next.task;
    next.resolve();
    if (waiting.length > 0 && performance.now() >= endMs) return scheduleBatch();
  }
}
