/** The first view: is there a leader, how much more may fail, and what each member says and proves. */

import { chainPanel } from "./chain.js";
import { h, keepList, pairs, panel, setAttribute, setText, tile } from "./dom.js";
import { changesOfLeader, concerns, headline, isInTouch, seated, slowest, spare } from "./facts.js";
import { count, counted, duration, placeOf, slotName, timeOf } from "./format.js";
import { membersTable } from "./members.js";
import { mesh } from "./mesh.js";
import { sparkline } from "./sparkline.js";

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
    silent: () => top.tell({ tone: "bad", text: "No member answers", more: "this was seen last" }),
  };
}

function summary() {
  const title = h("span", {});
  const more = h("span", { class: "more" });
  const list = h("ul", { class: "concerns" });
  const show = keepList(
    list,
    (_, at) => at,
    () => {
      const element = h("li");
      return { element, update: (text) => setText(element, text) };
    },
  );
  const heading = h("h1", {}, title, " ", more);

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

function tiles() {
  const seats = h("dd", { class: "seats", "aria-hidden": "true" });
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
  const ofFailures = tile("May still fail", seats);
  const ofWrites = tile("Writes a second", h("dd", { class: "chart" }, writes.element));
  const ofLag = tile("Furthest behind", h("dd", { class: "chart" }, lag.element));
  let lastMs = 0;
  return {
    element: h(
      "dl",
      { class: "tiles" },
      ...[ofFailures, ofWrites, ofLag].map((one) => one.element),
    ),
    update(report) {
      const members = seated(report);
      showSeats(members);
      ofFailures.show(...failuresLeft(report));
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

const committedIn = ({ commitIndex }) =>
  commitIndex === null ? "not known yet" : `${counted(commitIndex, "entry", "entries")} in all`;

function lagOf(last, { commitIndex }) {
  if (commitIndex === null) return ["–", "not known yet"];
  if (last === null) return ["Nobody", "all hold what is committed"];
  return [slotName(last.slot), `lacks ${counted(last.lagEntries, "entry", "entries")}`];
}

function failuresLeft(report) {
  const left = spare(report);
  if (left === null) return ["–", "the contract has not been read yet"];
  const { members, quorum } = report.status;
  const needed = `${quorum} of ${members} have to be in touch`;
  if (left < 0) return ["None", `${counted(-left, "member")} missing: ${needed}`];
  return [left === 0 ? "None" : counted(left, "member"), needed];
}

function changes() {
  const list = h("ol", { class: "changes" });
  const show = keepList(
    list,
    ({ mandate, leader, how }) => `${mandate} ${leader} ${how}`,
    ({ leader, how, timeMs, block, mandate }) => ({
      element: h(
        "li",
        {},
        timeMs === null
          ? h("span", { class: "when" }, `block ${block}`)
          : h("time", { class: "when", datetime: new Date(timeMs).toISOString() }, timeOf(timeMs)),
        h("span", {}, h("strong", {}, slotName(leader)), ` ${how}`),
        h("span", { class: "mandate" }, `mandate ${mandate}`),
      ),
      update: () => undefined,
    }),
  );
  const none = h("p", { class: "quiet" }, "None in the last blocks.");
  return {
    element: panel("Changes of leader", list, none),
    update(report) {
      const all = changesOfLeader(report).slice(0, 6);
      show(all);
      none.hidden = all.length > 0;
    },
  };
}

function nodePanel() {
  const rows = pairs([
    "Address",
    "Up for",
    "Version",
    "Event loop late by",
    "Writes under way",
    "Reads under way",
  ]);
  return {
    element: panel("This node", rows.element),
    update({ status, loopDelayMs, calls }) {
      const room = (resource) =>
        resource === undefined ? "–" : `${count(resource.underWay)} of ${count(resource.allowed)}`;
      rows.show([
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
