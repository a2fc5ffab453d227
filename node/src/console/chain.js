/** Compares the contract with the nodes, and shows how much a rollback of all hosts could lose. */
import { h, pairs, panel, setText } from "./dom.js";
import { ago, count, duration, pluralize } from "./format.js";
import { memberName, nameInSlot } from "./names.js";

/** @import { Report } from "../../browser/responses.ts" */
/** @import { Panel } from "./dom.js" */

/** @returns {Panel} */
export function chainPanel() {
  const verdict = h("p");
  const rows = pairs([
    "Leader on the contract",
    "Serving leader",
    "Contract last read",
    "Log anchored up to",
  ]);
  const rollbackRisk = h("p");
  const contractAddress = h("p", { class: "quiet hash" });
  return {
    element: panel("Contract and nodes", verdict, rows.element, rollbackRisk, contractAddress),
    update(report) {
      setText(verdict, describeAgreement(report));
      rows.show([
        describeContractLeader(report),
        describeServingLeader(report),
        describeLastRead(report),
        describeAnchor(report),
      ]);
      setText(rollbackRisk, describeRollbackRisk(report));
      const { id, contract } = report.status.chain;
      setText(contractAddress, contract === null ? "" : `${contract} on chain ${id}`);
    },
  };
}

/** @param {Report} report */
function describeAgreement({ status, contract, health }) {
  if (contract === null) return "The contract has not been read yet.";
  if (status.chain.problem !== undefined)
    return "The chain is unreachable. This is its last known state.";
  if (status.unrecorded !== undefined && status.unrecorded.elections.length > 0)
    return "The members have elected a leader that the contract has not recorded yet.";
  if (status.leader === null || !health.ok)
    return "This node cannot reach the leader that the contract names.";
  return status.leader.slot === contract.leader
    ? "The contract and this node agree on the leader."
    : "The contract and this node disagree: a leader change is in progress.";
}

/** @param {Report} report */
function describeContractLeader(report) {
  const slot = report.contract?.leader ?? null;
  if (slot === null) return "none yet";
  return `${nameInSlot(report, slot)}, mandate ${report.status.mandate}`;
}

/** @param {Report} report */
function describeServingLeader({ status, health }) {
  if (status.leader === null || !health.ok) return "none";
  const note = status.leader.recorded === false ? ", not recorded yet" : "";
  return `${memberName(status.leader.wallet)}, term ${status.term}${note}`;
}

/** @param {Report} report */
function describeLastRead({ status: { chain } }) {
  return chain.ageMs === null ? "never" : `${ago(chain.ageMs)}, block ${count(chain.block ?? 0)}`;
}

/** @param {Report} report */
function describeAnchor({ status: { anchor } }) {
  return anchor === null ? "no anchor yet" : `entry ${count(anchor.index)}`;
}

/**
 * All hosts together could roll back the entries that are not anchored on the chain.
 *
 * @param {Report} report
 */
function describeRollbackRisk({ unanchored }) {
  if (unanchored === null) return "";
  const { entries, ageMs } = unanchored;
  if (entries === 0) return "All entries are anchored on the chain.";
  const span = ageMs === null ? "" : `, ${duration(ageMs)} of writes`;
  return `Not anchored on the chain yet: ${pluralize(entries, "entry", "entries")}${span}. A rollback of all hosts could lose that much.`;
}
