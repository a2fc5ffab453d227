/** Tells the replica whether this member's wallet can pay for a cold start (protocol.md, 8.19). */
import { needsColdStart } from "../../consensus/leadership/emptyWallets.ts";
import type { Sweeper } from "../memberTypes.ts";
import type { Chain } from "../ports.ts";
import type { Runner } from "../runner.ts";

export function createWalletMonitor(
  chain: Pick<Chain, "canPayForColdStart" | "refreshBalance">,
  { replica, input }: Pick<Runner, "replica" | "input">,
): Sweeper {
  return {
    sweep(leader) {
      const { view, cannotPay } = replica();
      if (view === null) return;
      // Otherwise the balance may be minutes old, and the cluster would not notice that a wallet was emptied or funded.
      if (leader === null && needsColdStart(replica(), view)) chain.refreshBalance();
      const lacksFunds = !chain.canPayForColdStart(view.roster.members.length);
      if (lacksFunds !== cannotPay) input({ kind: "balance-checked", cannotPay: lacksFunds });
    },
  };
}
