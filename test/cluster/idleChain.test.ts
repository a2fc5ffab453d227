/** A chain that mines blocks only for transactions, so there may be hours between two. */

import { test } from "vitest";
import { rpc } from "../support/anvil.ts";
import { increment } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";

const cluster = useCluster();

const url = (position: number): string => cluster.nodes[position]?.url ?? "";

/** As if there had been no transaction for this long: the next block is that much later than the last. */
const idle = (seconds: number) => rpc(cluster.rpcUrl, "evm_increaseTime", [seconds]);

test.each(["a follower", "the leader"])(
  "%s that restarts after hours without a block serves at once",
  async (who) => {
    const leading = await leaderPosition(cluster);
    const restarted = who === "the leader" ? leading : (leading + 1) % 3;
    await idle(7_200);
    await cluster.kill(restarted, "SIGKILL");
    await cluster.restart(restarted);
    await cluster.waitUntilServing(60_000);
    for (const position of [0, 1, 2]) await increment(url(position));
  },
);
