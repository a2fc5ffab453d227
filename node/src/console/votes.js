/** The overview's votes: the election that is in progress, and the last changes of leader with their voters. */
import { leaderChanges } from "./clusterState.js";
import { h, panel, setAttribute, setText, shortHash, syncList } from "./dom.js";
import { count, formatTime } from "./format.js";
import { memberName, nameList } from "./names.js";

/** @import { Mandate, Report } from "../../browser/responses.ts" */
/** @import { Panel } from "./dom.js" */

const changesMax = 6;

/** @returns {Panel} */
export function votes() {
  const list = h("ol", { class: "changes" });
  /** @type {(changes: ReturnType<typeof leaderChanges>) => void} */
  const show = syncList(
    list,
    ({ mandate, leaderName, how, transaction }) => `${mandate} ${leaderName} ${how} ${transaction}`,
    (change) => ({ element: changeItem(change), update: () => undefined }),
  );
  const state = h("p");
  const none = h("p", { class: "quiet" }, "The leader has not changed in recent blocks.");
  const element = panel("Votes", state, list, none);
  element.classList.add("votes");
  return {
    element,
    update(report) {
      const changes = leaderChanges(report).slice(0, changesMax);
      show(changes);
      none.hidden = changes.length > 0;
      const election = describeElection(report);
      setAttribute(state, "class", election === null ? "quiet" : "election");
      setText(state, election ?? describeRule(report));
    },
  };
}

/**
 * Describes the votes that the chain does not show yet.
 *
 * @param {Report} report
 * @returns {string | null} null if there are none
 */
export function describeElection({ status, health, electionEvents = [] }) {
  const last = electionEvents.at(-1);
  if (!health.ok && (last?.event === "suspected" || last?.event === "voted"))
    return `${status.node.name}: ${last.message}`;
  const election = status.unrecorded?.elections.at(-1);
  if (election === undefined) return null;
  const voters = nameList(election.signatures.map(({ member }) => memberName(member)));
  return `${memberName(election.successor)} was voted in by ${voters}. The chain has not recorded that yet.`;
}

/** @param {Report} report */
function describeRule({ status: { quorum, members } }) {
  if (quorum === null) return "";
  if (quorum === members) return "There are too few members to vote out a failed leader.";
  return `${quorum} of ${members} members can vote out the leader.`;
}

/** @param {ReturnType<typeof leaderChanges>[number]} change */
function changeItem(change) {
  const { leaderName, how, timeMs, block } = change;
  const when =
    timeMs === null
      ? h("span", { class: "when" }, `block ${block}`)
      : h("time", { class: "when", datetime: new Date(timeMs).toISOString() }, formatTime(timeMs));
  return h(
    "li",
    {},
    h("p", {}, h("strong", {}, leaderName), ` ${how}`),
    h("div", { class: "mandate" }, recordOnChain(change)),
    when,
  );
}

/** @param {Pick<Mandate, "block" | "mandate" | "transaction">} change */
function recordOnChain({ block, mandate, transaction }) {
  const blockLabel = `Block ${count(block)}, mandate ${mandate}`;
  return shortHash(transaction, "transaction ", h("p", {}, blockLabel));
}
