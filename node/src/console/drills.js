/** Drills: hand over the leadership, and measure the cluster's write throughput. */

import { benchmark } from "./benchmark.js";
import { escapeBidi } from "./bidi.js";
import { admittedMembers } from "./clusterState.js";
import { h, panel, setText } from "./dom.js";
import { callEtcd } from "./etcd.js";
import { errorMessage, hostOf, webUrl } from "./format.js";
import { memberName } from "./names.js";
import { isBehindConnect } from "./source.js";

/** @import { Member, Report, Status } from "../../browser/responses.ts" */
/** @import { Component, View } from "./dom.js" */

/** @returns {View} */
export function drills() {
  const transfer = handOver();
  const parts = [transfer, benchmark()];
  const columns = h("div", { class: "columns two" }, ...parts.map(({ element }) => element));
  return {
    element: h("div", {}, h("h1", { class: "plain" }, "Drills"), columns),
    update: transfer.update,
  };
}

/** @returns {Component<Report>} */
function handOver() {
  const successorSelect = h("select", { name: "successor" });
  const start = h("button", { class: "main" }, "Hand over");
  const statusLine = h("p", { role: "status" });
  const form = h(
    "form",
    { class: "tools", submit },
    h("label", {}, h("span", {}, "To"), successorSelect),
    start,
  );
  const leaderLink = h("p");
  const about =
    "The leader sends a transaction that makes another member the leader. This costs gas, so each member can do it only once in ten minutes.";
  /** @type {readonly Member[]} */
  let members = [];
  /**
   * When the handover was requested, and who led then; null if none is under way.
   *
   * @type {{ sinceMs: number, from: string | undefined } | null}
   */
  let drill = null;

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    drill = {
      sinceMs: performance.now(),
      from: members.find(({ role }) => role === "leader")?.wallet,
    };
    start.disabled = true;
    setText(statusLine, "Handing over…");
    try {
      const { members: etcdMembers } = await callEtcd("cluster/member/list", {});
      const endpoint =
        members.find(({ wallet }) => wallet === successorSelect.value)?.endpoint ?? "";
      const target = etcdMembers.find(({ peerURLs }) => peerURLs.includes(endpoint));
      if (target === undefined)
        throw new Error("That member has left the cluster. Choose another.");
      await callEtcd("maintenance/transfer-leadership", { targetID: target.ID });
    } catch (error) {
      drill = null;
      setText(statusLine, errorMessage(error));
    }
    start.disabled = false;
  }

  /** @param {readonly Member[]} others */
  function updateChoices(others) {
    const offered = [...successorSelect.options].map(({ value, text }) => [value, text]);
    if (offered.join() === others.map(({ wallet, name }) => [wallet, escapeBidi(name)]).join())
      return;
    successorSelect.replaceChildren(
      ...others.map(({ wallet, name }) => h("option", { value: wallet }, name)),
    );
  }

  return {
    element: panel(
      "Change the leader",
      h("p", { class: "quiet" }, about),
      form,
      leaderLink,
      statusLine,
    ),
    update(report) {
      members = admittedMembers(report);
      const { leader, role } = report.status;
      updateChoices(members.filter(({ wallet }) => wallet !== leader?.wallet));
      // `connect` may send each request to another member.
      const canHandOver = role === "leader" && !isBehindConnect();
      form.hidden = !canHandOver;
      leaderLink.hidden = canHandOver;
      showLeaderLink(leaderLink, leader);
      if (drill === null || leader === null || leader.wallet === drill.from) return;
      const tookMs = Math.round(performance.now() - drill.sinceMs);
      setText(statusLine, `${memberName(leader.wallet)} leads, ${tookMs} ms after the request.`);
      drill = null;
    },
  };
}

/**
 * Links to the leader's console: a page sends writes to one member, and only the leader can hand over.
 *
 * @param {HTMLElement} element
 * @param {Status["leader"]} leader
 */
function showLeaderLink(element, leader) {
  const text =
    leader === null ? "There is no leader to hand over." : "Only the leader can hand over: ";
  const leaderKey = leader?.wallet ?? "none";
  if (element.dataset.leader === leaderKey) return;
  element.dataset.leader = leaderKey;
  const links =
    leader === null
      ? []
      : [
          h(
            "a",
            { href: webUrl(`${leader.endpoint}/#drills`) },
            `the console of ${memberName(leader.wallet)} at ${hostOf(leader.endpoint)}`,
          ),
        ];
  element.replaceChildren(text, ...links);
}
