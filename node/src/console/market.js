/**
 * The Jobs tab: jobs and their progress, workers, and unsettled rewards.
 *
 * A stream signals changes; the page then fetches its data again, at most once a second.
 */

import { read } from "./api.js";
import { h, tile } from "./dom.js";
import { amounts, count, duration, pluralize } from "./format.js";
import { jobList, jobView } from "./jobs.js";
import { livePage } from "./livePage.js";
import { placement } from "./placement.js";
import { scheduleList } from "./schedules.js";
import { settlement } from "./settlement.js";
import { onSource, sourceUrl } from "./source.js";
import { workerList, workerView } from "./workers.js";

/** @import { Job, JobStats } from "../../browser/responses.ts" */
/** @import { View } from "./dom.js" */
/** @import { Unsettled } from "./settlement.js" */

const unsettledMax = 50;

/** @returns {View} */
export function market() {
  // Commands send the user's token, so they name the address that the user chose, even after a failover.
  const deployed = `--url ${location.origin} --rpc "$ETH_RPC_URL" --contract "$CONTRACT"`;
  const clusterOptions = document.body.dataset.localCluster ?? deployed;
  const empty = emptyHint(clusterOptions);
  const summaryTiles = figures();
  const detailViews = [jobView(), workerView()];
  const jobs = jobList({ onChoice: () => page.open() });
  let isSimulated = false;
  const workers = workerList(() => isSimulated);
  const parts = [
    summaryTiles,
    ...detailViews,
    jobs,
    placement(),
    scheduleList(),
    workers,
    settlement(clusterOptions),
  ];

  async function refresh() {
    /** @type {[JobStats, Job[]]} */
    const [overview, listed] = await Promise.all([
      read("jobs/stats/overview"),
      read(`jobs?unsettled=true&consistency=local&limit=${unsettledMax + 1}`),
    ]);
    const unsettled = { jobs: listed.slice(0, unsettledMax), isCut: listed.length > unsettledMax };
    empty.hidden = overview.jobs > 0;
    await Promise.all(parts.map((part) => part.load(overview, unsettled)));
  }

  const page = livePage({
    title: "Jobs",
    parts: [empty, ...parts.map((part) => part.element)],
    refresh,
    // The page also polls, because changes of workers and of progress cause no job event.
    hasChanged: watchJobs(),
  });
  return {
    ...page,
    update({ status }) {
      isSimulated = status.attestationRoot === "other";
      page.update();
    },
    async open(name) {
      for (const view of detailViews) view.choose(name);
      await page.open();
      for (const view of detailViews) view.focus();
    },
  };
}

/** @returns {(isVisible: boolean) => boolean} reports whether a job has changed since the last call; it closes the stream while the page is hidden */
function watchJobs() {
  /** @type {EventSource | null} */
  let source = null;
  let changed = false;
  const markChanged = () => {
    changed = true;
  };
  onSource(() => source?.close());
  return (isVisible) => {
    if (!isVisible) {
      source?.close();
      source = null;
    } else if (source === null || source.readyState === EventSource.CLOSED) {
      source = new EventSource(sourceUrl("api/v1/jobs/live"));
      for (const kind of ["state", "change"]) source.addEventListener(kind, markChanged);
    }
    const hadChanged = changed;
    changed = false;
    return hadChanged;
  };
}

/** @param {string} clusterOptions */
function emptyHint(clusterOptions) {
  const commands = [
    "job post --module scripts/commands/demo/words.wasm --input README.md --reward 0.0001",
    "work --wasm --jobs 1",
    "job confirm c1",
    "job settle c1",
  ].map((words) => `npx dstack-cluster ${words} ${clusterOptions}`);
  const text =
    "There are no jobs yet. Run this in a clone of dstack-cluster to post a job, work on it, and pay its reward:";
  const block = h("pre", { class: "command" }, commands.join(" &&\n"));
  return h("div", { hidden: "" }, h("p", {}, text), block);
}

/**
 * The share of jobs that started within the time that their tier promises, and the workers' utilisation over 30 days.
 *
 * @param {JobStats["promises"]} promises
 * @param {JobStats["capacity"]} capacity
 * @returns {[string, string]}
 */
export function onTimeSummary(promises, { usedShare }) {
  /** @param {"kept" | "broken"} what */
  const total = (what) => Object.values(promises).reduce((sum, counts) => sum + counts[what], 0);
  const [kept, broken] = [total("kept"), total("broken")];
  const use = usedShare === null ? "" : `workers were ${percent(usedShare)} busy in 30 days`;
  return [kept + broken === 0 ? "–" : percent(kept / (kept + broken)), use];
}

/** @param {number} share */
const percent = (share) => `${Math.round(100 * share)} %`;

function figures() {
  const names = ["Unfinished", "Started on time", "Confirmed", "In escrow"];
  const [unfinished, startedOnTime, confirmed, escrowed] = names.map((name) => tile(name));
  const tiles = [unfinished, startedOnTime, confirmed, escrowed].map((item) => item.element);
  const element = h("dl", { class: "tiles" }, ...tiles);
  return {
    element,
    /**
     * @param {JobStats} stats
     * @param {Unsettled} unsettled
     */
    load({ jobs, byStatus, promises, queue, capacity, ...rest }, unsettled) {
      const { confirmedShare: share, confirmedAfterMsMean: tookMs, ...money } = rest;
      element.hidden = jobs === 0;
      const { confirmed: done, cancelled, failed, expired, ...others } = byStatus;
      const ended = done + cancelled + failed + expired;
      const { length: open, postponed } = queue;
      const states = Object.entries({ ...others, open, postponed }).filter(
        ([, total]) => total > 0,
      );
      const listed = states.map(([state, total]) => `${count(total)} ${state}`).join(", ");
      const since =
        queue.oldestMs === null ? "" : `; the oldest has waited ${duration(queue.oldestMs)}`;
      unfinished.show(count(jobs - ended), (listed || "no job is waiting or running") + since);
      startedOnTime.show(...onTimeSummary(promises, capacity));
      const after = tookMs === null ? "" : `, after ${duration(tookMs)} on average`;
      const ofEnded = `of ${pluralize(ended, "job")} that ended${after}`;
      if (share === null) confirmed.show("–", "no job has ended yet");
      else confirmed.show(percent(share), ofEnded);
      const held = addRewards(money.escrowed, unsettled.jobs);
      const [inEscrow, paid, refunded] = [held, money.paid, money.refunded].map(amounts);
      const bound = unsettled.isCut ? "over " : "";
      escrowed.show(bound + inEscrow, `${paid} earned, ${refunded} refunded`);
    },
  };
}

/**
 * The members' sums count a reward as paid once its job is decided, but the contract holds it until the settlement.
 *
 * @param {JobStats["escrowed"]} escrowed
 * @param {readonly Job[]} unsettled
 */
function addRewards(escrowed, unsettled) {
  const sums = { ...escrowed };
  for (const { token, reward } of unsettled) {
    const address = token ?? `0x${"0".repeat(40)}`;
    sums[address] = String(BigInt(sums[address] ?? 0) + BigInt(reward));
  }
  return sums;
}
