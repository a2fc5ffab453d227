/** A client that watches keys, sometimes reads slowly, asks for progress, and resumes at other members. */

import { recordCallStart } from "../oracle/fileChecks.ts";
import type { WatchCheck, WatchResponse } from "../oracle/watchCheck.ts";
import { note, outside, post, random } from "../system/scheduler.ts";
import { type Clients, checkIfUnavailable, connect, pickMachine } from "./client.ts";
import { describeError, type OpenWatch, openWatch } from "./handlers.ts";

/** Watches at one member for a while. Resolves when the watch has ended. */
export function watchForAWhile(clients: Clients, check: WatchCheck): Promise<void> {
  const machine = pickMachine(clients);
  const checkResponse = check.open(machine.site);
  const startRevision = check.seen === null ? 0 : check.seen + 1;
  const start = recordCallStart(clients.cluster);
  const isSlow = !clients.isOver && random().chance(0.3);
  note(() => `the watch of ${check.keys.key} opens at site ${machine.site} from ${startRevision}`);
  return new Promise((resolve) => {
    const connection = connect(machine, null, () => post(outside, 20, resolve));
    let watch: OpenWatch | null = null;

    function receive(response: WatchResponse): void {
      note(() => `the watch of ${check.keys.key} gets ${response.kind} at ${response.revision}`);
      checkResponse(response);
      if (response.kind === "compacted") connection.close();
      if (isSlow)
        post(outside, random().integer(0, 400), () => connection.send(() => watch?.drained()));
    }

    connection.send((call) => {
      const client = {
        send(response: WatchResponse): boolean {
          connection.reply(() => receive(response));
          return !isSlow;
        },
        end(error: unknown): void {
          const outcome = describeError(error);
          connection.reply(() => {
            checkIfUnavailable(clients, outcome, start);
            connection.close();
          });
        },
      };
      watch = openWatch(call, { keys: check.keys, startRevision }, client);
    });
    const durationMs = random().integer(50, 1_500);
    for (const delayMs of [1, random().integer(1, durationMs)]) {
      post(outside, delayMs, () => connection.send(() => watch?.requestProgress()));
    }
    post(outside, durationMs, connection.close);
  });
}
