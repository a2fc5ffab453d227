/** Learns the cluster's members from any of them, in the background: no call waits for it. */
import { limited } from "./limit.ts";
import type { Members } from "./members.ts";

/** Asks `member` for the others, if that is due. */
export type Discover = (member: string) => void;

const everyMs = 60_000;
const answerMs = 5_000;

type Row = { readonly endpoint: string; readonly role: string | null };

export function createDiscovery(
  { members, fetch }: { readonly members: Members; readonly fetch: typeof globalThis.fetch },
  nowMs: () => number,
): Discover {
  let dueMs = Number.NEGATIVE_INFINITY;

  async function learn(member: string): Promise<void> {
    const limit = limited(answerMs, undefined);
    try {
      const response = await fetch(`${member}/members`, { signal: limit.signal });
      const rows: unknown = await response.json();
      if (!response.ok || !Array.isArray(rows)) throw new Error(`${member} names no members`);
      // Pending members do not serve clients yet.
      const serving = (rows as Row[]).filter(({ role }) => role !== "pending");
      // A member that has just started knows nobody yet. The others must not be forgotten for that.
      if (serving.length === 0) throw new Error(`${member} names no members`);
      members.learn(serving.map(({ endpoint }) => endpoint));
    } catch {
      // Try again with the next call.
      dueMs = Number.NEGATIVE_INFINITY;
    } finally {
      limit.clear();
    }
  }

  return (member) => {
    if (nowMs() < dueMs) return;
    dueMs = nowMs() + everyMs;
    void learn(member);
  };
}
