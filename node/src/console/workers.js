/** The table of workers: presence, capabilities and reputation. */

import { read } from "./api.js";
import { h, pairs, setText } from "./dom.js";
import { abbreviate, ago, amounts, cores, count, formatTime } from "./format.js";
import { liveTable } from "./table.js";

/** @import { JobWorker, ReputationChange } from "../../browser/responses.ts" */
/** @import { Columns } from "./table.js" */

/** @type {Columns<JobWorker & { isSimulated: boolean }>} */
const columns = {
  Worker: ({ address }) => ({ text: abbreviate(address), href: `#jobs/${address}` }),
  Status: ({ active, lastSeenMs }) =>
    active ? { text: "online", tone: "good" } : `left ${ago(Date.now() - lastSeenMs)}`,
  "Verified by": describeVerifier,
  Capabilities: ({ capabilities }) => describeCapabilities(capabilities),
  Reputation: ({ reputation }) => count(reputation),
  "Jobs completed": ({ jobsCompleted, jobsFailed }) =>
    `${count(jobsCompleted)}, ${count(jobsFailed)} failed`,
  Earned: ({ totalEarnings }) => amounts(totalEarnings),
};

/**
 * Members and workloads are verified by their quotes.
 *
 * @param {JobWorker & { isSimulated: boolean }} worker
 */
export function describeVerifier({ kind, verified, verifiedBy, isSimulated }) {
  if (kind !== "member" && !verified) return "nobody";
  if (kind !== "member" && verifiedBy === "operator") return "an operator";
  const role = kind === "member" ? " (member)" : "";
  return isSimulated ? { text: `simulated quote${role}`, tone: "warn" } : `quote${role}`;
}

/** @param {JobWorker["capabilities"]} capabilities */
function describeCapabilities({ cpu, memoryMb, gpuModel, docker, wasm }) {
  const runs = [docker && "containers", wasm && "wasm"].filter(Boolean).join(" and ");
  const machine = [cores(cpu), `${count(memoryMb)} MiB`, gpuModel].filter(Boolean);
  return `${runs || "nothing"}: ${machine.join(", ")}`;
}

/** @param {() => boolean} isSimulated tells whether the cluster accepts simulated quotes */
export function workerList(isSimulated) {
  const table = liveTable({ title: "Workers", columns, getKey: ({ address }) => address });
  const element = h("section", { "aria-labelledby": "workers" });
  element.append(h("h2", { id: "workers" }, "Workers"), table.element);
  return {
    element,
    async load() {
      /** @type {JobWorker[]} */
      const workers = await read("workers?consistency=local");
      element.hidden = workers.length === 0;
      table.show(workers.map((worker) => ({ ...worker, isSimulated: isSimulated() })));
    },
  };
}

/** @type {Record<string, string>} */
const reasons = {
  registered: "registered",
  abandoned: "became unreachable during a job",
  timedOut: "timed out",
  rejected: "an arbiter rejected its result",
  failed: "reported a failed job",
};

/** @type {Columns<ReputationChange>} */
const historyColumns = {
  Time: ({ atMs }) => formatTime(atMs),
  Reason: ({ reason, quality }) =>
    (reasons[reason] ?? reason) + (quality === null ? "" : `, quality ${quality}`),
  Job: ({ job }) => (job === null ? "–" : { text: job, href: `#jobs/${job}` }),
  Change: ({ delta }) => (delta > 0 ? `+${delta}` : String(delta)),
  Score: ({ reputation }) => count(reputation),
};

/** The details of the item named in the URL: `#jobs/0x…`. */
export function workerView() {
  const title = h("h2", { class: "hash", tabindex: "-1" });
  const about = pairs(["Reputation", "Contact", "First seen"]);
  const table = liveTable({
    title: "Reputation history",
    columns: historyColumns,
    getKey: (_, index) => index,
  });
  const element = h(
    "section",
    { class: "opened", hidden: "" },
    title,
    about.element,
    table.element,
  );
  /** @type {string | null} */
  let address = null;
  return {
    element,
    /** @param {string} name */
    choose(name) {
      address = /^0x[0-9a-f]{40}$/.test(name) ? name : null;
      element.hidden = true;
    },
    focus: () => address !== null && title.focus(),
    async load() {
      const requested = address;
      if (requested === null) return;
      /** @type {[JobWorker, ReputationChange[]]} */
      const [worker, changes] = await Promise.all([
        read(`workers/${address}`),
        read(`workers/${address}/reputation-history`),
      ]);
      if (requested !== address) return;
      element.hidden = false;
      setText(title, worker.address);
      const { reputation, contact, registeredMs } = worker;
      about.show([`${count(reputation)} of 1,000`, contact ?? "–", formatTime(registeredMs)]);
      table.show(changes);
    },
  };
}
