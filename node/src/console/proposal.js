/** One proposal, and the way to vote on it. */

import { query, read } from "./api.js";
import { describeCall } from "./describeCall.js";
import { h, pairs, setAttribute, setText } from "./dom.js";
import { duration, errorMessage, truncate, units } from "./format.js";
import { sourceLink } from "./source.js";
import { findRevertReason, hasWallet, sendByWallet } from "./wallet.js";

/** @import { Prepared, Proposal } from "../../browser/responses.ts" */
/** @import { Component } from "./dom.js" */

/**
 * @typedef {{ call: string, fields?: object }} Step
 */

const headingLengthMax = 120;
/** @type {Record<string, string>} */
const tones = {
  active: "lead",
  succeeded: "warn",
  queued: "warn",
  executed: "good",
  defeated: "bad",
  expired: "bad",
  canceled: "bad",
};
/** @param {Proposal} proposal */
const isOpen = ({ phase }) => phase === "active";
/**
 * @param {Proposal} proposal
 * @param {number} now seconds since the Unix epoch
 */
const isDue = ({ phase, readyAt }, now) => phase === "queued" && now >= (readyAt ?? 0);
/**
 * The steps that a wallet can take on a proposal, and when.
 *
 * @type {readonly (Step & { text: string, isAvailable(proposal: Proposal, now: number): boolean })[]}
 */
const steps = [
  { text: "Vote for", call: "vote", fields: { side: "for" }, isAvailable: isOpen },
  { text: "Vote against", call: "vote", fields: { side: "against" }, isAvailable: isOpen },
  { text: "Abstain", call: "vote", fields: { side: "abstain" }, isAvailable: isOpen },
  { text: "Queue it", call: "queue", isAvailable: ({ phase }) => phase === "succeeded" },
  { text: "Execute", call: "execute", isAvailable: isDue },
];
/**
 * The governor returns the weight of a vote.
 *
 * @param {string} result
 */
const checkVoteWeight = (result) =>
  /^0x0+$/.test(result)
    ? "Your account had no votes when the vote began: your vote would not count. Nothing was sent."
    : null;
/**
 * @param {string} id
 * @param {Step} step
 * @returns {Promise<Prepared>}
 */
const prepareTransaction = (id, { call, fields }) =>
  query(`api/v1/governance/${call}`, { proposal: id, ...fields });

/**
 * @param {Proposal} proposal
 * @param {string} voterOptions select the governance and the signer on the command line
 * @returns {Component<Proposal>}
 */
export function proposalView(
  { id, description, descriptionHash, isCut, proposer, calls },
  voterOptions,
) {
  const phase = h("span", { class: "badge" });
  const name = `proposal-${id}`;
  const heading = truncate(description.split("\n")[0], headingLengthMax);
  const title = h("h2", { id: name }, heading || "Without a description", " ", phase);
  const reasons = h("blockquote");
  /** @param {string} text */
  const showReasons = (text) =>
    setText(reasons, (text.startsWith(heading) ? text.slice(heading.length) : text).trim());
  showReasons(description);
  const callList = h(
    "ul",
    { class: "does" },
    ...calls.map((call) => h("li", {}, describeCall(call))),
  );
  const incompleteText =
    "The members know only a part of this proposal: it may do more than is shown here.";
  const warning = descriptionHash === null ? h("p", { class: "problem" }, incompleteText) : null;
  const all = sourceLink(`api/v1/governance/proposals/${id}`, "the full proposal");
  const cutText = "This page shows only the start of this long proposal. See ";
  const rest = h("p", { hidden: !isCut }, cutText, all);
  /** @param {Proposal} whole */
  function showWhole(whole) {
    showReasons(whole.description);
    rest.hidden = !whole.isCut && JSON.stringify(whole.calls) === JSON.stringify(calls);
  }
  // The list of proposals has only the start of a long description.
  if (isCut) read(`governance/proposals/${id}`).then(showWhole, () => undefined);
  const when = h("p");
  const votes = pairs(["For", "Against", "Abstain", "Quorum"]);
  const actions = proposalActions(id, voterOptions);
  const simulation = executionCheck(id);
  const about = h("p", { class: "quiet hash" }, `Proposed by ${proposer}, as ${id}`);
  const parts = [
    h("div", { class: "head" }, title),
    callList,
    reasons,
    warning,
    rest,
    when,
    votes.element,
    actions.element,
    about,
  ];
  return {
    element: h("section", { class: "opened", "aria-labelledby": name }, ...parts),
    update(proposal) {
      setText(phase, proposal.phase);
      setAttribute(phase, "data-tone", tones[proposal.phase]);
      const now = Date.now() / 1_000;
      if (isDue(proposal, now)) simulation.begin();
      setText(when, describeState(proposal, now, simulation.refusal()));
      const { for: yes, against: no, abstain } = proposal.votes;
      /** @param {string | null} amount */
      const tokens = (amount) => (amount === null ? "not known" : `${units(amount)} tokens`);
      votes.show([yes, no, abstain, proposal.quorum].map(tokens));
      actions.update(proposal, now);
    },
  };
}

/**
 * @param {Proposal} proposal
 * @param {number} now seconds since the Unix epoch
 * @param {string | null} refusal why the contract would refuse to execute it; null if no reason is known
 */
function describeState({ phase, startsAt, endsAt, readyAt, votes, quorum }, now, refusal) {
  /** @param {number | null} then */
  const until = (then) => duration(1_000 * ((then ?? now) - now));
  if (phase === "pending") return `The vote begins in ${until(startsAt)}: stakes count as of then.`;
  if (phase === "active") return `The vote ends in ${until(endsAt)}.`;
  if (phase === "succeeded") return "The proposal passed. Anyone can queue it.";
  if (phase === "defeated") {
    return BigInt(votes.for) + BigInt(votes.abstain) < BigInt(quorum ?? 0)
      ? "The proposal failed: the votes for it and the abstentions did not reach the quorum."
      : "The proposal failed: it did not get more votes for than against.";
  }
  if (phase === "expired") return "The proposal passed, but nobody executed it in time.";
  if (phase !== "queued") return "";
  if (now < (readyAt ?? 0))
    return `The proposal passed. Anyone can execute it in ${until(readyAt)}.`;
  return refusal === null
    ? "The proposal passed, and anyone can execute it."
    : `The proposal passed, but the contract refuses to execute it: ${refusal}.`;
}

/**
 * Whether the contract would execute it, as the browser's wallet sees it.
 *
 * @param {string} id
 */
function executionCheck(id) {
  let hasStarted = false;
  /** @type {string | null} */
  let refusal = null;
  async function simulate() {
    refusal = await findRevertReason(await prepareTransaction(id, { call: "execute" }));
  }
  return {
    refusal: () => refusal,
    begin() {
      if (hasStarted || !hasWallet()) return;
      hasStarted = true;
      // A user who executes it anyway sees the error then.
      simulate().catch(() => undefined);
    },
  };
}

/**
 * @param {string} id
 * @param {string} voterOptions
 */
function proposalActions(id, voterOptions) {
  const statusLine = h("p", { role: "status" });
  const buttons = steps.map((step) =>
    h("button", { type: "button", click: () => act(step) }, step.text),
  );
  const command = h("pre", { class: "command" });
  const commandLineHint = h(
    "div",
    {},
    "This browser has no wallet. Use the command line:",
    command,
  );
  const tools = h("div", { class: "tools" }, ...buttons);
  const element = h("div", { class: "vote" }, tools, commandLineHint, statusLine);

  /** @param {Step} step */
  async function act(step) {
    for (const button of buttons) button.disabled = true;
    try {
      setText(statusLine, "Waiting for your wallet…");
      await sendByWallet(
        await prepareTransaction(id, step),
        step.call === "vote" ? checkVoteWeight : undefined,
      );
      setText(statusLine, "Sent. It counts once the chain has it.");
    } catch (error) {
      setText(statusLine, errorMessage(error));
    }
    for (const button of buttons) button.disabled = false;
  }

  return {
    element,
    /**
     * @param {Proposal} proposal
     * @param {number} now
     */
    update(proposal, now) {
      for (const [index, { isAvailable }] of steps.entries())
        buttons[index].hidden = !isAvailable(proposal, now);
      element.hidden = buttons.every(({ hidden }) => hidden);
      const subcommand = isOpen(proposal) ? `vote ${id} for` : `carry ${id}`;
      setText(command, `npx dstack-cluster governance ${subcommand} ${voterOptions}`);
      tools.hidden = !hasWallet();
      commandLineHint.hidden = hasWallet();
    },
  };
}
