/** The Governance tab: proposals with their calls and votes, and the cluster's current parameters. */

import { read } from "./api.js";
import { h, setText, syncList, tile } from "./dom.js";
import { amount, count, pluralize, units } from "./format.js";
import { livePage } from "./livePage.js";
import { proposalView } from "./proposal.js";
import { liveTable } from "./table.js";

/** @import { Governance, Proposal } from "../../browser/responses.ts" */
/** @import { View } from "./dom.js" */
/** @import { Columns } from "./table.js" */

/**
 * @typedef {{ [Part in keyof Governance]: NonNullable<Governance[Part]> }} ActiveGovernance
 */

/** The limit applies to finished proposals only: voters must see all others. */
const shownMax = 20;
const openPhases = new Set(["pending", "active", "succeeded", "queued"]);

/** @returns {View} */
export function governance() {
  const { localCluster } = document.body.dataset;
  const voterOptions =
    localCluster ?? '--governance "$GOVERNANCE" --rpc "$ETH_RPC_URL" --account operator';
  const empty = commandHint(
    "Governance is not set up for this cluster. This enables voting by token holders:",
    [localCluster ?? `"$GOVERNANCE" --url ${location.origin} --rpc "$ETH_RPC_URL"`],
  );
  const [summaryTiles, parameters] = [figures(), parameterTable()];
  const list = h("div");
  const noProposalsNotice = commandHint(
    "There are no proposals yet. Only staked tokens can vote, so stake some, and then propose a change:",
    [
      `stake 100000 ${voterOptions}`,
      `propose SUSPECT_AFTER_MS=3000 --why "A slow network" ${voterOptions}`,
    ],
  );
  const rest = h("p", { class: "quiet ways" });
  /** @type {(proposals: readonly Proposal[]) => void} */
  const show = syncList(
    list,
    ({ id }) => id,
    (proposal) => proposalView(proposal, voterOptions),
  );
  const content = h(
    "div",
    { hidden: "" },
    summaryTiles.element,
    noProposalsNotice,
    list,
    rest,
    parameters.element,
  );

  async function refresh() {
    /** @type {[Governance, Proposal[]]} */
    const [state, proposals] = await Promise.all([
      read("governance?consistency=local"),
      read("governance/proposals?consistency=local"),
    ]);
    const isGoverned = isActive(state);
    empty.hidden = isGoverned;
    content.hidden = !isGoverned;
    if (!isGoverned) return;
    noProposalsNotice.hidden = proposals.length > 0;
    summaryTiles.update(state, proposals);
    parameters.update(state);
    const shown = proposals.filter(({ phase }, index) => index < shownMax || openPhases.has(phase));
    show(shown);
    setText(rest, shown.length < proposals.length ? "Older finished proposals are not shown." : "");
  }

  return livePage({ title: "Governance", parts: [empty, content], refresh });
}

/**
 * @param {Governance} state
 * @returns {state is ActiveGovernance}
 */
function isActive(state) {
  return Object.values(state).every((part) => part !== null);
}

/**
 * @param {string} text
 * @param {readonly string[]} argumentLists one for each run of `governance`
 */
function commandHint(text, argumentLists) {
  const commands = argumentLists.map((words) => `npx dstack-cluster governance ${words}`);
  const block = h("pre", { class: "command" }, commands.join(" &&\n"));
  return h("div", { hidden: "" }, h("p", {}, text), block);
}

function figures() {
  const names = ["Open votes", "Staked", "Staking rewards"];
  const [open, staked, rewards] = names.map((name) => tile(name));
  const tiles = [open, staked, rewards].map((item) => item.element);
  return {
    element: h("dl", { class: "tiles" }, ...tiles),
    /**
     * @param {ActiveGovernance} state
     * @param {readonly Proposal[]} proposals
     */
    update({ supply, stakes }, proposals) {
      /** @param {Proposal} proposal */
      const isOpen = ({ phase }) => phase === "active";
      open.show(
        count(proposals.filter(isOpen).length),
        `of ${pluralize(proposals.length, "proposal")}`,
      );
      staked.show(units(stakes.staked), `of ${units(supply)} tokens`);
      rewards.show(
        amount(stakes.paidIn, null),
        `${amount(stakes.earnedPerTokenIn30Days, null)} a token in 30 days`,
      );
    },
  };
}

const meanings = new Map(
  Object.entries({
    SUSPECT_AFTER_MS: "How long the leader may be silent before members replace it",
    REPUTATION_FIRST: "A new worker's reputation",
    REPUTATION_VERIFIED_LEAST: "A verified worker's minimum reputation",
    REPUTATION_GAINED_QUALITY_90: "The gain for a job that is rated at least 90",
    REPUTATION_GAINED_QUALITY_75: "The gain for a job that is rated at least 75",
    REPUTATION_GAINED_QUALITY_60: "The gain for a job that is rated at least 60",
    REPUTATION_LOST_REJECTED: "The loss when an arbiter rejects a result",
    REPUTATION_LOST_ABANDONED: "The loss when a worker stops responding during a job",
    REPUTATION_LOST_TIMED_OUT: "The loss when a worker misses a deadline",
    JOB_FEE_BASIS_POINTS: "The fee on rewards, in hundredths of a percent",
  }),
);

function parameterTable() {
  /** @type {Columns<[string, number]>} */
  const columns = {
    Parameter: ([name]) => name,
    Value: ([, value]) => count(value),
    Meaning: ([name]) => meanings.get(name) ?? "–",
  };
  const table = liveTable({ title: "Parameters", columns, getKey: ([name]) => name });
  const title = h("h2", { id: "parameters" }, "Parameters in force");
  return {
    element: h("section", { "aria-labelledby": "parameters" }, title, table.element),
    /** @param {ActiveGovernance} state */
    update: ({ parameters }) => table.show(Object.entries(parameters)),
  };
}
