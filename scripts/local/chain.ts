/** The local chain: anvil, with its state on disk. */
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { Layout } from "../clusterAccess/layout.ts";
import { getChainPort, host } from "../clusterAccess/ports.ts";
import type { Service } from "../lib/supervisor.ts";
import type { Programs } from "./programs.ts";

export type ChainOptions = {
  readonly basePort: number;
  /** `null` mines a block immediately for each transaction. */
  readonly blockTimeSeconds: number | null;
};

/** A killed anvil restarts from a state that is at most this old. */
const stateIntervalSeconds = 1;
const responseTimeoutMs = 1_000;
/**
 * The number of historical states that anvil keeps, which is more than any node queries. Without a limit, anvil writes
 * old states to the home folder.
 */
const keptStates = 256;

export function chainService(programs: Programs, layout: Layout, options: ChainOptions): Service {
  const { basePort, blockTimeSeconds } = options;
  const args = ["--host", host, "--port", String(getChainPort(basePort)), "--quiet"];
  args.push("--state", layout.chainState, "--state-interval", String(stateIntervalSeconds));
  args.push("--prune-history", String(keptStates));
  if (blockTimeSeconds !== null) args.push("--block-time", String(blockTimeSeconds));
  const logFile = layout.log("chain");
  return {
    name: "chain",
    command: { program: programs.anvil, args, env: {}, logFile },
    restartCode: null,
  };
}

/** Whether the chain answers. */
export async function isChainReachable(rpcUrl: string): Promise<boolean> {
  try {
    await createRpcEndpoint(rpcUrl, 0, responseTimeoutMs).call("eth_chainId", []);
    return true;
  } catch {
    return false;
  }
}
