/** Sums up how the members judge one member's quote. Only a quote under Intel's root counts as verified. */
import { refusalReason } from "./clusterState.js";
import { ago } from "./format.js";
import { memberName, nameList } from "./names.js";

/** @import { Measurements, Member, Report, Reports } from "../../browser/responses.ts" */

/**
 * @typedef {{ tone: string | null, text: string, reason: string, attested: Measurements | null }} Verdict
 */

export const simulatedNote =
  "Quotes are checked against a root certificate that is not Intel's, so they prove nothing about the hardware.";

/**
 * @param {string} wallet
 * @param {Report} report
 * @param {Reports} reports each member's own report (memberReports.js)
 * @returns {Verdict} `attested` has the quote's measurements, or is null
 */
export function summarizeAttestation(wallet, report, reports) {
  const verdicts = collectVerdicts(wallet, report, reports);
  /** @param {Member["attestation"]} kind */
  const withVerdict = (kind) => verdicts.filter(({ attestation }) => attestation === kind);
  /** @param {typeof verdicts} selected */
  const listNames = (selected) => nameList(selected.map((verdict) => verdict.by));
  const [refused, verified] = [withVerdict("refused"), withVerdict("verified")];
  // One refusal outweighs all other verdicts, because the leader removes a member that it refuses.
  if (refused.length > 0) {
    const reason = refusalReason(refused[0]);
    return { tone: "bad", text: `refused by ${listNames(refused)}`, reason, attested: null };
  }
  const isSimulated = [report.status, ...verified].some(
    (entry) => entry.attestationRoot === "other",
  );
  if (verified.length === 0) {
    const text = isSimulated ? "simulated, not checked" : "not checked";
    const reason = "No member that this page can reach has checked its quote.";
    return { tone: isSimulated ? "warn" : null, text, reason, attested: null };
  }
  const attested = /** @type {Measurements} */ (verified[0].attested);
  const accepted = `Accepted by ${listNames(verified)}, checked ${ago(attested.agoMs)}.`;
  if (isSimulated) {
    return { tone: "warn", text: "simulated", reason: `${simulatedNote} ${accepted}`, attested };
  }
  if (verified.some(({ attestationRoot }) => attestationRoot === "intel")) {
    const tone = attested.tcbStatus.startsWith("OutOfDate") ? "warn" : "good";
    return { tone, text: `verified, ${attested.tcbStatus}`, reason: accepted, attested };
  }
  const reason = `${accepted} Their release does not report which root certificate it trusts.`;
  return { tone: null, text: "accepted, root unknown", reason, attested };
}

/**
 * The other members' verdicts on the member with this wallet, this node's first.
 *
 * @param {string} wallet
 * @param {Report} report
 * @param {Reports} reports
 */
function collectVerdicts(wallet, report, reports) {
  const others = [...reports.values()]
    .filter((entry) => entry !== null)
    .filter(({ status }) => status.node.wallet !== report.status.node.wallet);
  return [report, ...others].flatMap(({ status, members }) => {
    const listed = (members ?? []).find((member) => member.wallet === wallet);
    if (listed === undefined || listed.attestation === "self") return [];
    return {
      by: memberName(status.node.wallet ?? ""),
      attestationRoot: status.attestationRoot,
      attestation: listed.attestation,
      attested: listed.attested,
    };
  });
}
