/** Polls each member's own report. This reveals a member that is cut off or gets false data. */

/** @import { Member, Report, Reports } from "../../browser/responses.ts" */

const pollIntervalMs = 2_000;
const timeoutMs = 1_500;

/**
 * @param {() => readonly Member[]} membersNow whom to ask
 * @returns {Reports} by wallet, the report that the member gave; null: it does not answer this browser
 */
export function pollMembers(membersNow) {
  /** @type {Map<string, Report | null>} */
  const reports = new Map();

  /** @param {Member} member */
  async function fetchReport({ wallet, endpoint }) {
    try {
      const signal = AbortSignal.timeout(timeoutMs);
      const response = await fetch(new URL("/ws/metrics", endpoint), {
        signal,
        credentials: "omit",
      });
      reports.set(wallet, response.ok ? await response.json() : null);
    } catch {
      reports.set(wallet, null);
    }
  }

  async function round() {
    const members = document.hidden ? [] : membersNow();
    await Promise.all(members.map(fetchReport));
    setTimeout(round, pollIntervalMs);
  }

  void round();
  return reports;
}
