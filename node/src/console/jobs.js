/** The list of jobs by state, and the details and history of one job. */

import { read } from "./api.js";
import { h, pairs, setAttribute, setText, syncList } from "./dom.js";
import { abbreviate, amount, cores, count, duration, formatTime, plainOutput } from "./format.js";
import { sourceLink } from "./source.js";
import { liveTable } from "./table.js";

/** @import { Job, JobEvent, JobStats } from "../../browser/responses.ts" */
/** @import { Columns } from "./table.js" */

/** @typedef {{ text: string, to: string, worker: string | null }} Settlement */

const listedMax = 20;
const activeStates = new Set(["preparing", "running"]);
/** @type {Record<string, string>} */
const tones = {
  running: "lead",
  confirmed: "good",
  disputed: "warn",
  paused: "warn",
  failed: "bad",
  expired: "bad",
};

/** @param {string | null} address an address, or null */
const workerLink = (address) =>
  address === null ? "–" : { text: abbreviate(address), href: `#jobs/${address}` };

/** @param {Job} job */
const formatReward = ({ reward, token }) => (reward === "0" ? "–" : amount(reward, token));

/** @type {Columns<Job>} */
const columns = {
  Job: ({ id }) => ({ text: id, href: `#jobs/${id}` }),
  State: ({ status, isPostponed }) => ({
    text: isPostponed ? `${status}, postponed` : status,
    tone: tones[status],
  }),
  Progress: ({ status, progress }) =>
    activeStates.has(status) ? { text: `${Math.round(progress)} %`, share: progress } : "–",
  Age: ({ createdMs }) => duration(Date.now() - createdMs),
  Worker: ({ worker }) => workerLink(worker),
  Reward: formatReward,
};

/**
 * `onChoice`: called when another state is to be shown.
 *
 * @param {{ onChoice(): void }} options
 */
export function jobList({ onChoice }) {
  const table = liveTable({ title: "Jobs", columns, getKey: ({ id }) => id });
  const rest = h("p", { class: "quiet rest" });
  const choices = h("div", { class: "choices", role: "group", "aria-label": "State" });
  /** The state to filter by. "" shows the newest jobs in any state. */
  let chosen = "";
  /** @type {(states: readonly { state: string, total: number }[]) => void} */
  const showStateButtons = syncList(
    choices,
    ({ state }) => state,
    ({ state }) => {
      const click = () => {
        chosen = state;
        onChoice();
      };
      const element = h("button", { type: "button", click });
      return {
        element,
        update({ total }) {
          setText(element, state === "" ? "Newest" : `${state} ${count(total)}`);
          setAttribute(element, "aria-pressed", String(state === chosen));
        },
      };
    },
  );
  const element = h("section", { "aria-label": "Jobs" }, choices, table.element, rest);
  return {
    element,
    /** @param {JobStats} stats */
    async load({ jobs, byStatus }) {
      element.hidden = jobs === 0;
      const states = Object.entries(byStatus).map(([state, total]) => ({ state, total }));
      showStateButtons([
        { state: "", total: jobs },
        ...states.filter(({ state, total }) => total > 0 || state === chosen),
      ]);
      const requested = chosen;
      const all =
        requested === "" ? jobs : (states.find(({ state }) => state === requested)?.total ?? 0);
      const skip = Math.max(0, all - listedMax);
      const filter = requested === "" ? "" : `&status=${requested}`;
      /** @type {Job[]} */
      const listedJobs = await read(
        `jobs?consistency=local&limit=${listedMax}&skip=${skip}${filter}`,
      );
      if (requested !== chosen) return;
      table.show(listedJobs.reverse());
      setText(rest, describeRemainder(all));
    },
  };
}

/** @param {number} all */
function describeRemainder(all) {
  if (all === 0) return "No job is in this state any more.";
  return all > listedMax ? `The newest ${listedMax} of ${count(all)}.` : "";
}

/** @type {Record<string, (job: Job) => string>} */
const detailFields = {
  State: ({ status, attempt }) => (attempt > 1 ? `${status}, attempt ${attempt}` : status),
  "Waits for": ({ after = [], notBefore }) =>
    [...after, ...(notBefore ? [formatTime(1_000 * notBefore)] : [])].join(", ") || "–",
  Creator: ({ creator }) => creator,
  "Image or module": (job) =>
    ("image" in job ? job.image : undefined) ??
    ("module" in job ? job.module : undefined) ??
    "not described yet",
  Requirements: ({ requirements: needs }) =>
    needs === null ? "–" : `${cores(needs.cpu)}, ${count(needs.memoryMb)} MiB`,
  "Matching results": ({ replication, submittedBy, status }) =>
    replication === 1
      ? "–"
      : `${submittedBy.length} submitted; ${replication} must match${status === "open" ? "; waiting for another worker" : ""}`,
  Deadline: ({ deadline }) => formatTime(1_000 * deadline),
  Reward: formatReward,
  Settled: ({ chain }) => (chain === null ? "–" : (chain.closedIn ?? "not yet")),
  Quality: ({ quality }) => (quality === null ? "–" : `${quality} of 100`),
  "Disputed because": ({ disputeReason }) => disputeReason ?? "–",
  "Last error": ({ lastError }) => lastError ?? "–",
};

/** @type {Record<string, string>} */
const eventLabels = {
  created: "created",
  funded: "funded on the chain",
  ready: "ready to run",
  claimed: "claimed",
  lost: "worker unreachable",
  completed: "result submitted",
  released: "released by the worker",
  ended: "deadline passed",
  upheld: "an arbiter confirmed it",
  rejected: "an arbiter rejected it",
  cancelled: "cancelled",
  reverted: "reverted by a chain reorganisation",
};
const failureEvents = new Set(["failed", "lost", "rejected", "reverted"]);

/**
 * The members record only the transaction that settles a job, and no event or time for it.
 *
 * @param {Job} job
 * @returns {Settlement[]}
 */
function listSettlement({ chain, status, worker, isHalved }) {
  if (!chain?.closedIn) return [];
  const isPaid = status === "confirmed" || isHalved;
  const text = `${isPaid ? "paid" : "settled"} on the chain, in ${abbreviate(chain.closedIn)}`;
  return [{ text, to: status, worker: isPaid ? worker : null }];
}

/** @param {JobEvent} jobEvent */
function describeEvent({ event, from, error, by, reason }) {
  if (reason !== undefined) return `offered by ${reason}`;
  if (event === "cancelled" && by === null) return `cancelled: ${error}`;
  if (event === "lost" && from === "assigned") return "the worker did not claim it";
  const text = eventLabels[event] ?? event;
  return failureEvents.has(event) && error !== null ? `${text}: ${error}` : text;
}

/** @type {Columns<JobEvent | Settlement>} */
const historyColumns = {
  Time: (row) => ("atMs" in row ? formatTime(row.atMs) : "–"),
  Event: (row) => ("atMs" in row ? describeEvent(row) : row.text),
  "New state": ({ to }) => ({ text: to, tone: to === "running" ? undefined : tones[to] }),
  Worker: ({ worker }) => workerLink(worker),
};

/** The details of the item named in the URL: `#jobs/c5`. */
export function jobView() {
  const title = h("h2", { tabindex: "-1" });
  const details = pairs(Object.keys(detailFields));
  const files = h("ul", { class: "files", "aria-label": "Result" });
  /** @type {(files: readonly { cid: string, name: string }[]) => void} */
  const showFiles = syncList(
    files,
    ({ cid, name }) => `${cid}/${name}`,
    ({ cid, name }) => ({
      element: h("li", {}, "Result ", sourceLink(`ipfs/${cid}`, name, name)),
      update: () => undefined,
    }),
  );
  const history = liveTable({
    title: "History",
    columns: historyColumns,
    getKey: (_, index) => index,
  });
  const output = outputView();
  const left = h("div", {}, details.element, files, output.element);
  const layout = h("div", { class: "columns two" }, left, h("div", {}, history.element));
  const element = h("section", { class: "opened", hidden: "" }, title, layout);
  /** @type {string | null} */
  let id = null;
  return {
    element,
    /** @param {string} name */
    choose(name) {
      id = /^[cj]\d+$/.test(name) ? name : null;
      element.hidden = true;
      output.choose(id);
    },
    focus: () => id !== null && title.focus(),
    async load() {
      const requested = id;
      if (requested === null) return;
      /** @type {[Job, JobEvent[]]} */
      const [job, rows] = await Promise.all([read(`jobs/${id}`), read(`jobs/${id}/events`)]);
      if (requested !== id) return;
      element.hidden = false;
      setText(title, `Job ${job.id}`);
      details.show(Object.values(detailFields).map((format) => format(job)));
      showFiles(job.result.map((cid, index) => ({ cid, name: job.resultNames?.[index] ?? cid })));
      history.show([...rows, ...listSettlement(job)]);
      await output.show(job);
    },
  };
}

/** Fetched while the user has it open: the log as it grows, and at the end the result's text. */
function outputView() {
  const text = h("pre");
  const element = h("details", { toggle: fetchText }, h("summary", {}, "Output"), text);
  /** @type {string | null} */
  let id = null;
  let hasResult = false;

  async function fetchText() {
    if (!element.open) return;
    const requested = id;
    /** @type {{ output?: string, text?: string, from?: number }} */
    const response = await read(`jobs/${id}/${hasResult ? "output" : "log"}`).catch(() => ({
      text: "",
    }));
    if (requested !== id) return;
    const none = hasResult ? "No output." : "No output yet, or the worker does not share it.";
    const gap = response.from ? "(Earlier output is not kept.)\n" : "";
    setText(text, gap + plainOutput(response.output || response.text || none));
  }

  return {
    element,
    /** @param {string | null} next */
    choose(next) {
      if (next === id) return;
      id = next;
      element.open = false;
      setText(text, "");
    },
    /** @param {Job} job */
    async show({ attempt, exitCode }) {
      element.hidden = attempt === 0;
      if (hasResult && exitCode !== null) return;
      hasResult = exitCode !== null;
      await fetchText();
    },
  };
}
