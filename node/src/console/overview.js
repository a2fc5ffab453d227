/** The first view: is there a leader, how much more may fail, and what each member says and proves. */

import { chainPanel } from "./chain.js";
import { h, keepList, pairs, panel, setAttribute, setText, shortHash, tile } from "./dom.js";
import { changesOfLeader, concerns, isInTouch, seated, slowest, spare } from "./facts.js";
import { count, counted, duration, placeOf, timeOf } from "./format.js";
import { headline } from "./headline.js";
import { membersTable } from "./members.js";
import { mesh } from "./mesh.js";
import { sparkline } from "./sparkline.js";

/** @import { Mandate, Member, Report, Reports, Status } from "../../browser/responses.ts" */
/** @import { Panel, View } from "./dom.js" */
/** @import { Headline } from "./headline.js" */

/**
 * @param {Reports} reports
 * @returns {View}
 */
export function overview(reports) {
  const top = summary();
  const parts = [top, tiles(), membersTable(reports), mesh()];
  const lower = [changes(), chainPanel(), nodePanel()];
  const element = h(
    "div",
    {},
    ...parts.map((part) => part.element),
    h("div", { class: "columns" }, ...lower.map((part) => part.element)),
  );
  return {
    element,
    update(report) {
      for (const part of [...parts, ...lower]) part.update(report, reports);
    },
    silent: () =>
      top.tell({ tone: "bad", text: "No member answers", more: "showing the last known state" }),
  };
}

/** @returns {Panel & { tell(headline: Headline): void }} */
function summary() {
  const title = h("span", {});
  const more = h("span", { class: "more" });
  const list = h("ul", { class: "concerns" });
  /** @type {(warnings: readonly string[]) => void} */
  const show = keepList(
    list,
    (_, at) => at,
    () => {
      const element = h("li");
      return { element, update: (text) => setText(element, text) };
    },
  );
  const heading = h("h1", {}, title, " ", more);

  /** @param {Headline} headline */
  function tell({ tone, text, more: rest }) {
    setAttribute(heading, "class", tone);
    setText(title, text);
    setText(more, rest);
  }

  return {
    element: h("div", { class: "summary" }, heading, list),
    tell,
    update(report, reports) {
      tell(headline(report, reports));
      show(concerns(report, reports));
    },
  };
}

/** @returns {Panel} */
function tiles() {
  const seats = h("dd", { class: "seats", "aria-hidden": "true" });
  /** @type {(members: readonly Member[]) => void} */
  const showSeats = keepList(
    seats,
    ({ wallet }) => wallet,
    () => {
      const element = h("i");
      return {
        element,
        update: (member) => setAttribute(element, "class", isInTouch(member) ? "on" : null),
      };
    },
  );
  const [writes, lag] = [sparkline(), sparkline()];
  const ofMembers = tile("Members up", seats);
  const ofWrites = tile("Writes per second", h("dd", { class: "chart" }, writes.element));
  const ofLag = tile("Replication lag", h("dd", { class: "chart" }, lag.element));
  let lastMs = 0;
  return {
    element: h("dl", { class: "tiles" }, ...[ofMembers, ofWrites, ofLag].map((one) => one.element)),
    update(report) {
      const members = seated(report);
      showSeats(members);
      ofMembers.show(...membersUp(report));
      const { writesPerSecond: rate, status, timeMs } = report;
      ofWrites.show(rate === null ? "–" : count(rate), committedIn(status));
      const last = slowest(report);
      ofLag.show(...lagOf(last, status));
      // A change of leader is reported at once, between two regular reports.
      if (timeMs - lastMs < 700) return;
      lastMs = timeMs;
      writes.add(rate);
      lag.add(last?.lagEntries);
    },
  };
}

/** @param {Status} status */
const committedIn = ({ commitIndex }) =>
  commitIndex === null
    ? "not known yet"
    : `${counted(commitIndex, "log entry", "log entries")} committed`;

/**
 * @param {Member | null} last
 * @param {Status} status
 * @returns {[string, string]}
 */
function lagOf(last, { commitIndex }) {
  if (commitIndex === null) return ["–", "not known yet"];
  if (last === null) return ["None", "no member is known to be behind"];
  return [counted(last.lagEntries ?? 0, "entry", "entries"), `${last.name} is furthest behind`];
}

/**
 * @param {Report} report
 * @returns {[string, string]}
 */
function membersUp(report) {
  const left = spare(report);
  const { members, quorum } = report.status;
  if (left === null || quorum === null) return ["–", "the contract has not been read yet"];
  const up = `${quorum + left} of ${members}`;
  if (left < 0) return [up, `writes need ${quorum}: ${counted(-left, "member")} missing`];
  return [up, `writes need ${quorum}: ${left === 0 ? "no member" : left} to spare`];
}

/** @returns {Panel} */
function changes() {
  const list = h("ol", { class: "changes" });
  /** @type {(changes: ReturnType<typeof changesOfLeader>) => void} */
  const show = keepList(
    list,
    ({ mandate, leaderName, how, transaction }) => `${mandate} ${leaderName} ${how} ${transaction}`,
    ({ leaderName, how, timeMs, block, mandate, transaction }) => ({
      element: h(
        "li",
        {},
        timeMs === null
          ? h("span", { class: "when" }, `block ${block}`)
          : h("time", { class: "when", datetime: new Date(timeMs).toISOString() }, timeOf(timeMs)),
        h("span", {}, h("strong", {}, leaderName), ` ${how}`),
        h("div", { class: "mandate" }, recordOnChain({ block, mandate, transaction })),
      ),
      update: () => undefined,
    }),
  );
  const none = h("p", { class: "quiet" }, "None in recent blocks.");
  return {
    element: panel("Changes of leader", list, none),
    update(report) {
      const all = changesOfLeader(report).slice(0, 6);
      show(all);
      none.hidden = all.length > 0;
    },
  };
}

/** @param {Pick<Mandate, "block" | "mandate" | "transaction">} change */
function recordOnChain({ block, mandate, transaction }) {
  const place = `Block ${count(block)}, mandate ${mandate}`;
  // Members of earlier releases do not report the transaction.
  if (transaction === undefined) return place;
  return shortHash(transaction, "transaction ", h("p", {}, place));
}

/** @returns {Panel} */
function nodePanel() {
  const rows = pairs([
    "Name",
    "Address",
    "Uptime",
    "Version",
    "Event loop delay",
    "Writes in progress",
    "Reads in progress",
  ]);
  return {
    element: panel("This node", rows.element),
    update({ status, loopDelayMs, calls }) {
      /** @param {NonNullable<Report["calls"]>["reads"] | undefined} resource */
      const room = (resource) =>
        resource === undefined ? "–" : `${count(resource.underWay)} of ${count(resource.allowed)}`;
      rows.show([
        status.node.name ?? "not known yet",
        placeOf(status.node.endpoint) || "not known yet",
        duration(status.uptimeMs),
        status.node.version,
        loopDelayMs === null ? "–" : `${loopDelayMs.toFixed(1)} ms (p99)`,
        room(calls?.writes),
        room(calls?.reads),
      ]);
    },
  };
}
