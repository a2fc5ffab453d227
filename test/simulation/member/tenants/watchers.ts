/** The small app watches some of its keys with long breaks, while it writes others, and its neighbours make the store compact. */
import { connect, pickMachine } from "../clients/client.ts";
import { describeError, openWatch } from "../clients/handlers.ts";
import { cover } from "../coverage.ts";
import type { Keys } from "../model/api.ts";
import type { WatchResponse } from "../oracle/watchCheck.ts";
import { note, outside, post, random, sleep } from "../system/scheduler.ts";
import type { AppHistory } from "./appHistory.ts";
import { etcdCall, root, send, type Tenants } from "./calls.ts";
import { mark } from "./marks.ts";
import { keysUnder, modestApp } from "./owners.ts";

const toKey = (name: string) => modestApp.prefix + mark(name);
const watchedKeys: readonly Keys[] = [
  keysUnder(toKey("config/")),
  keysUnder(toKey("finished-jobs/")),
  keysUnder(toKey("idle/")),
  { key: toKey("config/0") },
  { key: toKey("lock") },
];

export async function watchAcrossCompactions(tenants: Tenants, history: AppHistory): Promise<void> {
  const compact = () => etcdCall("KV/Compact", { revision: history.revision });
  const jobKeys: string[] = [];
  const chores = [
    repeat(tenants, 500, () => watchOldJob(tenants, history, jobKeys)),
    repeat(tenants, 3_000, () => changeConfig(tenants)),
    // An erasure of merged names may end a watch that has missed nothing, so no run has both.
    random().chance(0.2)
      ? repeat(tenants, 8_000, () => send(tenants, modestApp, compact()))
      : repeat(tenants, 300, () => finishJob(tenants, jobKeys)),
    random().chance(0.6) ? repeat(tenants, 1_500, () => send(tenants, root, compact())) : null,
  ];
  await Promise.all([
    ...chores,
    ...watchedKeys.map((keys) => keepWatching(tenants, history, keys)),
  ]);
}

async function repeat(
  tenants: Tenants,
  pauseMsMax: number,
  run: () => Promise<unknown>,
): Promise<void> {
  while (!tenants.isOver) {
    await run();
    await sleep(random().integer(50, pauseMsMax));
  }
}

function changeConfig(tenants: Tenants): Promise<unknown> {
  const key = toKey(`config/${random().integer(0, 1)}`);
  return send(tenants, modestApp, etcdCall(random().pick(["KV/Put", "KV/DeleteRange"]), { key }));
}

async function finishJob(tenants: Tenants, jobKeys: string[]): Promise<void> {
  const jobs = keysUnder(toKey("finished-jobs/"));
  // The names ascend, so a merged range never covers a job that is not compacted yet.
  const key = jobs.key + String(tenants.callCount).padStart(6, "0");
  if ("value" in (await send(tenants, modestApp, etcdCall("KV/Put", { key })))) jobKeys.push(key);
  await send(tenants, modestApp, etcdCall("KV/DeleteRange", jobs));
}

/** A job is deleted only once, so no later event hides that a member has forgotten its deletion. */
async function watchOldJob(
  tenants: Tenants,
  history: AppHistory,
  jobKeys: readonly string[],
): Promise<void> {
  if (jobKeys.length === 0) return;
  const keys = { key: random().pick(jobKeys) };
  let start = 1;
  await watchOnce(tenants, { keys, startRevision: start }, (response) => {
    start = history.check(keys, start, response);
  });
}

function keepWatching(tenants: Tenants, history: AppHistory, keys: Keys): Promise<void> {
  let start = history.revision + 1;
  return repeat(tenants, 3_000, () => {
    const isCompacted = start < history.compacted;
    return watchOnce(tenants, { keys, startRevision: start }, (response) => {
      note(
        () =>
          `the watch of ${keys.key} from ${start} gets ${response.kind} at ${response.revision}`,
      );
      const next = history.check(keys, start, response);
      // Most clients never learn of progress, and resume from their last event.
      if (response.kind !== "progress") start = next;
      if (response.kind === "compacted") cover("app's watch compacted");
      else if (response.kind !== "created" && isCompacted) cover("app's watch resumed");
    });
  });
}

function watchOnce(
  tenants: Tenants,
  request: Parameters<typeof openWatch>[1],
  onResponse: (response: WatchResponse) => void,
): Promise<void> {
  return new Promise((resolve) => {
    const connection = connect(pickMachine(tenants), modestApp.user, resolve);

    function receive(response: WatchResponse): void {
      // A cancellation without a revision comes from a member that has not read the app's role yet.
      if (response.revision > 0) onResponse(response);
      if (response.kind === "compacted") connection.close();
    }

    connection.send((call) => {
      const watch = openWatch(call, request, {
        send(response) {
          connection.reply(() => receive(response));
          return true;
        },
        end(error) {
          const outcome = describeError(error);
          note(() => `the watch of ${request.keys.key} ends: ${JSON.stringify(outcome)}`);
          connection.reply(connection.close);
        },
      });
      watch.requestProgress();
    });
    post(outside, random().integer(50, 1_000), connection.close);
  });
}
