/**
 * Decides when a boot may serve reads from its own state.
 *
 * A boot is normal once the entry that names it is committed. But a long log is applied over many turns of the event
 * loop, and until then the state is older than what the member's previous boot served. That entry was appended
 * after the previous boot ended, so the boot has caught up once it has applied the entry.
 */
import type { Replica } from "../../consensus/state/replica.ts";
import type { Replicated } from "./replicated.ts";

/** @returns a function that checks whether this boot has caught up */
export function trackCaughtUp(
  replica: () => Replica,
  replicated: Pick<Replicated, "appliedIndex">,
): () => boolean {
  // A cold start names all boots again. A boot that had already caught up stays caught up.
  let isCaughtUp = false;
  return () => {
    const current = replica();
    if (current.status !== "normal") isCaughtUp = false;
    else isCaughtUp ||= replicated.appliedIndex() >= namingIndexOf(current);
    return isCaughtUp;
  };
}

/** The index of the entry that names this boot; infinite while the log has none. */
function namingIndexOf({ membership, setup }: Replica): number {
  const { member, bootKey } = setup.self;
  const index = membership.valid.get(member) === bootKey ? membership.namedAt.get(member) : null;
  return index ?? Number.POSITIVE_INFINITY;
}
