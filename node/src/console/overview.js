/** The Overview tab: the leader, the members and the votes, and below them the cluster's figures. */

import { chainPanel } from "./chain.js";
import {
  admittedMembers,
  failureTolerance,
  isHealthy,
  slowestMember,
  warnings,
} from "./clusterState.js";
import { counter } from "./counter.js";
import { h, pairs, panel, setAttribute, setText, syncList, tile } from "./dom.js";
import { effectWarning } from "./effects.js";
import { count, duration, hostOf, pluralize } from "./format.js";
import { headline } from "./headline.js";
import { memberFigures } from "./memberFigures.js";
import { membersTable } from "./members.js";
import { mesh } from "./mesh.js";
import { sparkline } from "./sparkline.js";
import { storageTiles } from "./storage.js";
import { votes } from "./votes.js";

/** @import { Member, Report, Reports, Status } from "../../browser/responses.ts" */
/** @import { Panel, View } from "./dom.js" */
/** @import { Headline } from "./headline.js" */

/**
 * @param {Reports} reports
 * @returns {View}
 */
export function overview(reports) {
  const top = summary();
  const parts = [
    top,
    membersTable(reports),
    votes(),
    tiles(),
    storageTiles(),
    memberFigures(),
    mesh(),
  ];
  const lower = [chainPanel(), nodePanel()];
  const element = h(
    "div",
    {},
    ...parts.map((part) => part.element),
    h("div", { class: "columns two" }, ...lower.map((part) => part.element)),
  );
  return {
    element,
    update(report) {
      for (const part of [...parts, ...lower]) part.update(report, reports);
    },
    showUnreachable: () =>
      top.showHeadline({
        tone: "bad",
        text: "No member is reachable",
        more: "showing the last known state",
      }),
  };
}

/** @returns {Panel & { showHeadline(headline: Headline): void }} */
function summary() {
  const title = h("span", {});
  const more = h("span", { class: "more" });
  const list = h("ul", { class: "concerns" });
  /** @type {(warnings: readonly string[]) => void} */
  const show = syncList(
    list,
    (_, index) => index,
    () => {
      const element = h("li");
      return { element, update: (text) => setText(element, text) };
    },
  );
  const heading = h("h1", {}, title, " ", more);
  const [value, effects] = [counter(), effectWarning()];

  /** @param {Headline} headline */
  function showHeadline({ tone, text, more: rest }) {
    setAttribute(heading, "class", tone);
    setText(title, text);
    setText(more, rest);
  }

  return {
    element: h(
      "div",
      { class: "summary" },
      h("div", {}, heading, list, effects.element),
      value.element,
    ),
    showHeadline,
    update(report, reports) {
      showHeadline(headline(report, reports));
      show(warnings(report, reports));
      for (const part of [value, effects]) part.update(report, reports);
    },
  };
}

/** @returns {Panel} */
function tiles() {
  const seats = h("dd", { class: "seats", "aria-hidden": "true" });
  /** @type {(members: readonly Member[]) => void} */
  const showSeats = syncList(
    seats,
    ({ wallet }) => wallet,
    () => {
      const element = h("i");
      return {
        element,
        update: (member) => setAttribute(element, "class", isHealthy(member) ? "on" : null),
      };
    },
  );
  const [writes, lag] = [sparkline(), sparkline()];
  const membersTile = tile("Members up", seats);
  const writesTile = tile("Writes per second", h("dd", { class: "chart" }, writes.element));
  const lagTile = tile("Replication lag", h("dd", { class: "chart" }, lag.element));
  let lastMs = 0;
  return {
    element: h(
      "dl",
      { class: "tiles" },
      ...[membersTile, writesTile, lagTile].map((item) => item.element),
    ),
    update(report) {
      const members = admittedMembers(report);
      showSeats(members);
      membersTile.show(...membersUp(report));
      const { writesPerSecond: rate, status, timeMs } = report;
      writesTile.show(rate === null ? "–" : count(rate), describeCommitted(status));
      const slowest = slowestMember(report);
      lagTile.show(...describeLag(slowest, status));
      // Skip the extra report that a leader change triggers, so that the charts get only the regular samples.
      if (timeMs - lastMs < 700) return;
      lastMs = timeMs;
      writes.add(rate);
      lag.add(slowest?.lagEntries);
    },
  };
}

/** @param {Status} status */
const describeCommitted = ({ commitIndex }) =>
  commitIndex === null
    ? "not known yet"
    : `${pluralize(commitIndex, "log entry", "log entries")} committed`;

/**
 * @param {Member | null} slowest
 * @param {Status} status
 * @returns {[string, string]}
 */
function describeLag(slowest, { commitIndex }) {
  if (commitIndex === null) return ["–", "not known yet"];
  if (slowest === null) return ["None", "no member is known to be behind"];
  return [
    pluralize(slowest.lagEntries ?? 0, "entry", "entries"),
    `${slowest.name} is furthest behind`,
  ];
}

/**
 * @param {Report} report
 * @returns {[string, string]}
 */
function membersUp(report) {
  const tolerance = failureTolerance(report);
  const { members, quorum } = report.status;
  if (tolerance === null || quorum === null) return ["–", "the contract has not been read yet"];
  const up = `${quorum + tolerance} of ${members}`;
  if (tolerance < 0)
    return [up, `writes need ${quorum}: ${pluralize(-tolerance, "member")} missing`];
  return [up, `writes need ${quorum}: ${tolerance === 0 ? "no member" : tolerance} to spare`];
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
      const formatUsage = (resource) =>
        resource === undefined ? "–" : `${count(resource.underWay)} of ${count(resource.allowed)}`;
      rows.show([
        status.node.name ?? "not known yet",
        hostOf(status.node.endpoint) || "not known yet",
        duration(status.uptimeMs),
        status.node.version,
        loopDelayMs === null ? "–" : `${loopDelayMs.toFixed(1)} ms (p99)`,
        formatUsage(calls?.writes),
        formatUsage(calls?.reads),
      ]);
    },
  };
}
