/** Asks each member directly for its view: one that is cut off or lied to differs from the rest. */

const everyMs = 2_000;
const askMs = 1_500;

/**
 * @param membersNow whom to ask
 * @returns by wallet, the report that the member gave; null: it does not answer this browser
 */
export function askMembers(membersNow) {
  const reports = new Map();

  async function ask({ wallet, endpoint }) {
    try {
      const signal = AbortSignal.timeout(askMs);
      const answer = await fetch(new URL("/ws/metrics", endpoint), { signal, credentials: "omit" });
      reports.set(wallet, answer.ok ? await answer.json() : null);
    } catch {
      reports.set(wallet, null);
    }
  }

  async function round() {
    const members = document.hidden ? [] : membersNow();
    await Promise.all(members.map(ask));
    setTimeout(round, everyMs);
  }

  void round();
  return reports;
}
