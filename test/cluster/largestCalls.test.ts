/**
 * Whatever a client sends within the limits, the leader remains, and others are served.
 *
 * All routes and methods get the largest inputs that their descriptions allow: alone, and eight at once. The test
 * prints how long the others wait, the worst first.
 *
 * Environment: LARGEST_CALLS_SECONDS, how long this continues after the first round (30).
 */

import { expect, test } from "vitest";
import { largestCalls } from "../../scripts/lab/largestCalls/all.ts";
import { columns } from "../../scripts/lib/columns.ts";
import { useCluster } from "../support/cluster.ts";
import { sharedFolder } from "../support/folders.ts";
import { readWholeNumber } from "../support/seed.ts";
import { fillStore } from "./largestCalls/manyKeys.ts";
import { logPauses, type Measured, watchCluster } from "./largestCalls/monitor.ts";

const keyCount = 100_000;
const rowsShown = 40;
const seconds = readWholeNumber("LARGEST_CALLS_SECONDS", 30);

const folder = sharedFolder();
const cluster = useCluster({ adaptNode: logPauses(folder) });

test(
  "no request within the limits deposes the leader or starves other clients",
  async () => {
    const watch = await watchCluster(cluster, folder);
    let until = Number.POSITIVE_INFINITY;
    for (const round of await largestCalls(watch.leaderUrl())) {
      for (const call of round) {
        if (Date.now() > until) break;
        await fillStore(watch.leaderUrl(), keyCount);
        for (const count of [1, 8]) await watch.measure(call, count);
      }
      until = Math.min(until, Date.now() + 1_000 * seconds);
    }
    const measured = await watch.end();
    console.info(formatTable(measured));
    const judged = measured.filter(({ wasMachineBusy }) => !wasMachineBusy);
    console.info(
      `${measured.length - judged.length} not judged: the machine was busy with other work`,
    );
    expect(judged.filter(({ changedLeader }) => changedLeader).map(formatCall)).toEqual([]);
    expect(judged.filter(({ refusals }) => refusals.length > 0).map(formatCall)).toEqual([]);
  },
  1_000 * (seconds + 600),
);

function formatCall({ call: { target, shape }, count }: Measured): string {
  return `${count} × ${target}, ${shape}`;
}

function formatTable(measured: readonly Measured[]): string {
  const worst = measured.toSorted((a, b) => b.workedMs - a.workedMs).slice(0, rowsShown);
  const rows = worst.map((each) => [
    String(each.workedMs),
    String(each.pauseMs),
    String(each.waitMs),
    each.changedLeader ? "changed" : "",
    each.answers.join(" "),
    formatCall(each),
  ]);
  const head = ["at work ms", "pause", "others wait", "leader", "answer", "call"];
  return [`${measured.length} calls, the worst first`, ...columns([head, ...rows])].join("\n");
}
