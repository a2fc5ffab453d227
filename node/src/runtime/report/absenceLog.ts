/** Logs suspensions, and a cold start that waits for members, so that the log alone explains an outage. */
import { listObstacles } from "../../consensus/leadership/obstacles.ts";
import { isSilentFor } from "../../consensus/leadership/removals.ts";
import type { MemberId } from "../../consensus/state/ids.ts";
import { listSuspended } from "../../consensus/state/membership.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { hasConfirmedLeader } from "../calls/currentLeader.ts";
import { listNames, type MemberNames } from "../contract/memberNames.ts";
import type { Sweeper } from "../memberTypes.ts";
import type { Log } from "../ports.ts";

type Options = { readonly log: Log; readonly names: Pick<MemberNames, "forWallet"> };

/** A member that is silent for less may only be starting. */
const patienceMs = 20_000;

export function createAbsenceLog({ log, names }: Options, replica: () => Replica): Sweeper {
  let suspended: readonly MemberId[] = [];
  let awaited = "";

  function logSuspensions(): void {
    const before = suspended;
    suspended = listSuspended(replica().membership);
    for (const member of suspended.filter((id) => !before.includes(id))) {
      const sentence = `${names.forWallet(member)} is suspended because it was silent: it does not count until it has rejoined`;
      log.warn({ event: "member-suspended", member }, sentence);
    }
    for (const member of before.filter((id) => !suspended.includes(id)))
      log.info(
        { event: "suspension-ended", member },
        `${names.forWallet(member)} is no longer suspended`,
      );
  }

  function logWait(missing: readonly MemberId[]): void {
    if (missing.length > 0 && missing.join() !== awaited) {
      const list = listNames(missing.map((id) => names.forWallet(id)));
      const sentence = `the cluster cannot resume without ${list}: /health says what to do if a member is lost`;
      log.warn({ event: "cold-start-waits", missing }, sentence);
    }
    awaited = missing.join();
  }

  return {
    sweep() {
      logSuspensions();
      logWait(listAwaited(replica()));
    },
  };
}

function listAwaited(replica: Replica): readonly MemberId[] {
  if (replica.view === null || hasConfirmedLeader(replica)) return [];
  return listObstacles(replica, replica.view)
    .flatMap((obstacle) => (obstacle.kind === "restarts" ? obstacle.missing : []))
    .filter((id) => isSilentFor(replica, id, patienceMs));
}
