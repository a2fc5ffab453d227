/**
 * Lets connections that arrive together share one check of their member. A check may cost a TLS handshake, and after a
 * revocation or a member's failure, all of an app's connections come back at once.
 */
import type { Member } from "./tunnel.ts";

type Check = (member: Member) => Promise<void>;

/**
 * A check in flight may have been answered before the caller's connection arrived. So the caller waits for the next one,
 * unless the one in flight fails.
 */
export function shareChecks(check: Check): Check {
  /** By the member's pin. */
  const rounds = new Map<string, { readonly current: Promise<void>; next?: Promise<void> }>();

  function begin(member: Member): Promise<void> {
    const current = check(member).finally(() => rounds.delete(member.pin));
    rounds.set(member.pin, { current });
    return current;
  }

  return (member) => {
    const round = rounds.get(member.pin);
    if (round === undefined) return begin(member);
    round.next ??= round.current.then(() => rounds.get(member.pin)?.current ?? begin(member));
    return round.next;
  };
}
