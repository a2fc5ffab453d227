/** Tracks the members whose start or attestation this node waits for, and reports them to the core. */
import type { Attesting } from "../consensus/input.ts";
import type { MemberId } from "../consensus/state/ids.ts";

/**
 * Call this when the node starts to wait for a member.
 * @returns a function to call when the wait has ended; only its first call has an effect
 */
export type BeginAttesting = (member: MemberId) => () => void;

export function trackAttesting(report: (input: Attesting) => void): BeginAttesting {
  const running = new Set<{ readonly member: MemberId }>();
  const reportAll = () =>
    report({ kind: "attesting", members: [...running].map(({ member }) => member) });
  return (member) => {
    const work = { member };
    running.add(work);
    reportAll();
    return () => {
      if (running.delete(work)) reportAll();
    };
  };
}
