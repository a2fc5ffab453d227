/** Tells the replica whom the contract's owner has permitted a cold start to omit (protocol.md, 10.13). */
import { listSilent } from "../../consensus/leadership/omittedMembers.ts";
import { recentlyHeard } from "../../consensus/leadership/peers.ts";
import type { MemberId } from "../../consensus/state/ids.ts";
import { quorumSize } from "../../consensus/state/quorum.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import type { Sweeper } from "../memberTypes.ts";
import type { Chain } from "../ports.ts";
import type { Runner } from "../runner.ts";

const readEveryMs = 2_000;

/** It reads the contract only while a permit would help, so a healthy cluster sends no further requests. */
export function createPermitMonitor(
  chain: Pick<Chain, "readColdStartPermit">,
  { replica, input }: Pick<Runner, "replica" | "input">,
): Sweeper {
  let nextReadMs = 0;

  function report(absent: readonly MemberId[]): void {
    if (absent.join() !== replica().permittedAbsent.join()) input({ kind: "permit-read", absent });
  }

  async function read(): Promise<void> {
    nextReadMs = Number.POSITIVE_INFINITY;
    // An unreachable chain is reported elsewhere, and no cold start can be made without it.
    const slots = await chain.readColdStartPermit().catch(() => []);
    const { view, nowMs } = replica();
    nextReadMs = nowMs + readEveryMs;
    const members = view?.roster.members ?? [];
    report(members.filter(({ slot }) => slots.some((one) => one === slot)).map(({ id }) => id));
  }

  return {
    sweep() {
      if (!waitsForSilentMember(replica())) report([]);
      else if (replica().nowMs >= nextReadMs) void read();
    },
  };
}

/** True if a quorum responds, but too few of them are normal, and another member is silent. */
function waitsForSilentMember(replica: Replica): boolean {
  const { view, setup, leadership, following, awakeMs } = replica;
  const servedMs = leadership?.stage === "active" ? leadership.quorumAwakeMs : null;
  const heardMs = following?.active === true ? following.heardAwakeMs : null;
  if (awakeMs - (servedMs ?? heardMs ?? Number.NEGATIVE_INFINITY) < setup.suspectAfterMs)
    return false;
  if (view === null || view.mandate === 0 || setup.coldStart === "majority") return false;
  const present = recentlyHeard(replica, view.roster, setup.suspectAfterMs * 2);
  const quorum = quorumSize(view.roster.members.length);
  const normal = present.filter(({ status }) => status === "normal");
  return (
    present.length >= quorum &&
    normal.length < quorum &&
    listSilent(view.roster, present).length > 0
  );
}
