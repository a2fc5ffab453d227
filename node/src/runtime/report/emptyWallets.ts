/** Reports a cold start that waits because its leader cannot pay for it, and which wallets an operator can fund. */
import { checkLeaderWallet, findEmptyWallets } from "../../consensus/leadership/emptyWallets.ts";
import type { MemberId } from "../../consensus/state/ids.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { listNames, type MemberNames } from "../contract/memberNames.ts";

/** @returns what the cluster waits for; null unless a cold start waits for the leader's wallet */
export function describeEmptyWallets(
  replica: Replica,
  names: Pick<MemberNames, "forWallet">,
): string | null {
  const { view } = replica;
  if (view === null || view.leader === null) return null;
  const wallets = findEmptyWallets(replica, view);
  if (!wallets.includes(view.leader)) return null;
  const describe = (wallet: MemberId) => `${names.forWallet(wallet)} (${wallet})`;
  const leader = describe(view.leader);
  return checkLeaderWallet(replica, view) === "wait" && wallets.length > 1
    ? `funds: the wallets of ${listNames(wallets.map(describe))} cannot pay for the cold start. ` +
        `Send ether to them, first to that of the leader, ${names.forWallet(view.leader)}`
    : `funds: the wallet of the leader, ${leader}, cannot pay for the cold start. Send ether to it`;
}
