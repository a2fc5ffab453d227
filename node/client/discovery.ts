/** Fetches the member list from any member. This runs in the background, so no call waits for it. */

import type { Members } from "./members.ts";
import { createTimeout } from "./timeout.ts";

/** Fetches the member list from `member`, unless the list was refreshed recently. */
export type Discover = (member: string) => void;

const discoveryIntervalMs = 60_000;
const requestTimeoutMs = 5_000;

type MemberRow = { readonly endpoint: string; readonly role: string | null };

export function createDiscovery(
  { members, fetch }: { readonly members: Members; readonly fetch: typeof globalThis.fetch },
  nowMs: () => number,
): Discover {
  let nextDiscoveryMs = Number.NEGATIVE_INFINITY;
  /** The URLs that serve no member list, such as a public URL. */
  const withoutList = new Set<string>();

  async function fetchMembers(member: string): Promise<void> {
    const timeout = createTimeout(requestTimeoutMs, undefined);
    try {
      const response = await fetch(`${member}/members`, { signal: timeout.signal });
      if (response.status === 404) withoutList.add(member);
      const rows: unknown = await response.json();
      if (!response.ok || !Array.isArray(rows)) throw new Error(`${member} returned no members`);
      // Behind `connect`, a call to a member's own endpoint would skip the verification and the sign-in.
      if (response.headers.has("x-through-connect")) return;
      // Pending members do not serve clients yet.
      const serving = (rows as MemberRow[]).filter(({ role }) => role !== "pending");
      // A member that has just started knows no other members yet. Keep the known list in that case.
      if (serving.length === 0) throw new Error(`${member} returned no members`);
      members.setDiscovered(serving.map(({ endpoint }) => endpoint));
    } catch {
      // Try again with the next call.
      nextDiscoveryMs = Number.NEGATIVE_INFINITY;
    } finally {
      timeout.clear();
    }
  }

  return (member) => {
    if (nowMs() < nextDiscoveryMs || withoutList.has(member)) return;
    nextDiscoveryMs = nowMs() + discoveryIntervalMs;
    void fetchMembers(member);
  };
}
