/**
 * Members' names. A member is called by the name of its token, such as "node2".
 *
 * Names are remembered by wallet: deployments know members only by wallet, and a member may have left.
 */
import { abbreviate } from "./format.js";

/** @import { Report } from "../../browser/responses.ts" */

/** @type {Map<string, string>} */
const namesByWallet = new Map();
const collator = new Intl.Collator("en", { numeric: true });
const lists = new Intl.ListFormat("en-GB");

/**
 * Remembers the report's names.
 *
 * @param {Report} report
 * @returns {Report} the report with the members sorted by name
 */
export function withNames(report) {
  if (report.members === null) return report;
  for (const { wallet, name } of report.members) namesByWallet.set(wallet, name);
  const members = report.members.toSorted((a, b) => collator.compare(a.name, b.name));
  return { ...report, members };
}

/**
 * Falls back to the start and end of the wallet.
 *
 * @param {string} wallet
 */
export function memberName(wallet) {
  return namesByWallet.get(wallet) ?? abbreviate(wallet);
}

/**
 * The name of the member that holds this slot of the contract now.
 *
 * @param {Report} report
 * @param {number} slot
 */
export function nameInSlot({ members }, slot) {
  const member = members?.find(
    (candidate) => candidate.slot === slot && candidate.role !== "pending",
  );
  return member === undefined ? "a former member" : memberName(member.wallet);
}

/**
 * "node1", "node1 and node2", "node1, node2 and node3".
 *
 * @param {readonly string[]} names
 */
export function nameList(names) {
  return lists.format(names.toSorted(collator.compare));
}
