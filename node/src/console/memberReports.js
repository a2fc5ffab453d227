/** Polls each member's own report. This reveals a member that is cut off or gets false data. */
import { isBehindConnect, sourceUrl } from "./source.js";

/** @import { Member, Report, Reports } from "../../browser/responses.ts" */

const pollIntervalMs = 2_000;
const timeoutMs = 1_500;

/**
 * @param {() => readonly Member[]} getMembers returns the members to poll
 * @returns {Reports} by wallet, each member's report; null if there is none
 */
export function pollMembers(getMembers) {
  /** @type {Map<string, Report | null>} */
  const reports = new Map();

  /** @param {Member} member */
  async function poll({ wallet, endpoint }) {
    // A browser refuses attested certificates. The page's node then fetches the report over its own channel.
    const direct = isBehindConnect() ? null : await fetchReport("/ws/metrics", endpoint);
    reports.set(wallet, direct ?? (await fetchReport(sourceUrl(`ws/metrics?member=${wallet}`))));
  }

  async function pollAll() {
    const members = document.hidden ? [] : getMembers();
    await Promise.all(members.map(poll));
    setTimeout(pollAll, pollIntervalMs);
  }

  void pollAll();
  return reports;
}

/**
 * @param {string} path
 * @returns {Promise<Report | null>}
 */
async function fetchReport(path, base = location.href) {
  try {
    const signal = AbortSignal.timeout(timeoutMs);
    const response = await fetch(new URL(path, base), { signal, credentials: "omit" });
    return response.ok ? await response.json() : null;
  } catch {
    return null;
  }
}
