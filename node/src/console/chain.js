/** Compares the contract with the nodes, and shows how much a rollback of all hosts could lose. */
import { h, pairs, panel, setText } from "./dom.js";
import { ago, count, counted, duration } from "./format.js";

export function chainPanel() {
  const verdict = h("p");
  const rows = pairs(["Contract names", "Nodes follow", "Last read", "Last anchor"]);
  const stake = h("p");
  const where = h("p", { class: "quiet hash" });
  return {
    element: panel("Contract and nodes", verdict, rows.element, stake, where),
    update(report) {
      setText(verdict, agreement(report));
      rows.show([named(report), followed(report), read(report), anchored(report)]);
      setText(stake, atStake(report));
      const { id, contract } = report.status.chain;
      setText(where, contract === null ? "" : `${contract} on chain ${id}`);
    },
  };
}

function agreement({ status, contract, health }) {
  if (contract === null) return "The contract has not been read yet.";
  if (status.chain.problem !== undefined) return "The chain is away: this is what it said last.";
  if (status.leader === null || !health.ok) return "Whom the contract names does not lead here.";
  return status.leader.slot === contract.leader
    ? "Both agree on who leads."
    : "They differ: a change of leader is under way.";
}

function named({ status, contract }) {
  const leader = contract?.leader ?? null;
  return leader === null ? "nobody yet" : `slot ${leader}, mandate ${status.mandate}`;
}

function followed({ status, health }) {
  if (status.leader === null || !health.ok) return "nobody";
  return `slot ${status.leader.slot}, term ${status.term}`;
}

function read({ status: { chain } }) {
  return chain.ageMs === null ? "never" : `${ago(chain.ageMs)}, block ${count(chain.block)}`;
}

function anchored({ status: { anchor } }) {
  return anchor === null ? "none" : `entry ${count(anchor.index)}`;
}

/** All hosts together can take back what no anchor on the chain covers. */
function atStake({ unanchored }) {
  if (unanchored === null) return "";
  const { entries, ageMs } = unanchored;
  if (entries === 0) return "A rollback of all hosts could cost nothing.";
  const span = ageMs === null ? "" : `, ${duration(ageMs)} of writes`;
  return `A rollback of all hosts could cost ${counted(entries, "entry", "entries")}${span}.`;
}
