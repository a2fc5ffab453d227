/** Reports a cold start that waits because disks have lost data, and what an operator can do about it. */
import { findBlockingDisks } from "../../consensus/leadership/damagedDisks.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { listNames, type MemberNames } from "../contract/memberNames.ts";
import type { Sweeper } from "../memberTypes.ts";
import type { Log } from "../ports.ts";

type Names = Pick<MemberNames, "forWallet">;

/** @returns what the cluster waits for; null if no damaged disk blocks a cold start */
export function describeDamagedDisks(replica: Replica, names: Names): string | null {
  const disks = findBlockingDisks(replica);
  if (disks.length === 0) return null;
  const memberNames = listNames(disks.map(({ member }) => names.forWallet(member)));
  const ids = disks.map(({ damageId }) => damageId).join(",");
  return (
    `an operator: data was lost on the disk of ${memberNames}, so a cold start may lose acknowledged writes. ` +
    "Bring back intact disks and any missing member. To accept the loss instead, restart the " +
    `damaged members with ACCEPT_DATA_LOSS=${ids}`
  );
}

/** Logs the wait when it begins, and when its remedy changes. */
export function createDamagedDisksLog(
  { log, names }: { readonly log: Log; readonly names: Names },
  replica: () => Replica,
): Sweeper {
  let logged: string | null = null;
  return {
    sweep(leader) {
      const waitingFor = leader === null ? describeDamagedDisks(replica(), names) : null;
      if (waitingFor !== null && waitingFor !== logged) {
        log.error({ event: "cold-start-blocked" }, `the cluster waits for ${waitingFor}`);
      }
      logged = waitingFor;
    },
  };
}
