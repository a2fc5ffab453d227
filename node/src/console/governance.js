/** Votes: what is proposed, what it would do and how it stands; and the numbers that the cluster follows. */
import { h, keepList, tile } from "./dom.js";
import { amount, count, counted, units } from "./format.js";
import { livePage } from "./page.js";
import { proposalView } from "./proposal.js";
import { read } from "./read.js";
import { liveTable } from "./table.js";

/** The limit applies to finished proposals only: voters must see all others. */
const shownMax = 20;
const goingOn = new Set(["pending", "active", "succeeded", "queued"]);

export function governance() {
  const empty = howToBegin();
  const [top, parameters] = [figures(), parameterTable()];
  const list = h("div");
  const none = h("p", { class: "quiet" }, "Nothing was proposed yet.");
  const show = keepList(list, ({ id }) => id, proposalView);
  const content = h("div", { hidden: "" }, top.element, none, list, parameters.element);

  async function ask() {
    const requests = ["governance?consistency=local", "governance/proposals?consistency=local"];
    const [state, proposals] = await Promise.all(requests.map(read));
    const isGoverned = Object.values(state).every((part) => part !== null);
    empty.hidden = isGoverned;
    content.hidden = !isGoverned;
    if (!isGoverned) return;
    none.hidden = proposals.length > 0;
    top.update(state, proposals);
    parameters.update(state);
    show(proposals.filter(({ phase }, at) => at < shownMax || goingOn.has(phase)));
  }

  return livePage({ title: "Governance", parts: [empty, content], ask });
}

function howToBegin() {
  const command = h("code", {}, "npx dstack-cluster governance");
  const rest = " has the members follow the contracts by which its token's holders vote.";
  return h("p", { hidden: "" }, "No votes govern this cluster yet. ", command, rest);
}

function figures() {
  const names = ["Open votes", "Staked", "Staking rewards"];
  const [open, staked, rewards] = names.map((name) => tile(name));
  const tiles = [open, staked, rewards].map((one) => one.element);
  return {
    element: h("dl", { class: "tiles" }, ...tiles),
    update({ supply, stakes }, proposals) {
      const isOpen = ({ phase }) => phase === "active";
      open.show(
        count(proposals.filter(isOpen).length),
        `of ${counted(proposals.length, "proposal")}`,
      );
      staked.show(units(stakes.staked), `of ${units(supply)} tokens`);
      rewards.show(
        amount(stakes.paidIn, null),
        `${amount(stakes.earnedPerTokenIn30Days, null)} a token in 30 days`,
      );
    },
  };
}

function parameterTable() {
  const columns = { Parameter: ([name]) => name, Value: ([, value]) => count(value) };
  const table = liveTable({ title: "Parameters", columns, keyOf: ([name]) => name });
  const title = h("h2", { id: "parameters" }, "Parameters in force");
  return {
    element: h("section", { "aria-labelledby": "parameters" }, title, table.element),
    update: ({ parameters }) => table.show(Object.entries(parameters)),
  };
}
