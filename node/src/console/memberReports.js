/** Polls each member's own report. This reveals a member that is cut off or gets false data. */

/** @import { Member, Report, Reports } from "../../browser/responses.ts" */

const pollIntervalMs = 2_000;
const timeoutMs = 1_500;

/**
 * @param {() => readonly Member[]} getMembers returns the members to poll
 * @returns {Reports} by wallet, each member's report; null if it does not respond to this browser
 */
export function pollMembers(getMembers) {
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

  async function pollAll() {
    const members = document.hidden ? [] : getMembers();
    await Promise.all(members.map(fetchReport));
    setTimeout(pollAll, pollIntervalMs);
  }

  void pollAll();
  return reports;
}
