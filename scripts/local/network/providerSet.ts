/**
 * The three RPC providers of a cluster in the production shape. Each is a proxy in front of the one chain, which has the
 * limits of a provider's free plan.
 */
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { localRpcUrl, providerAccounts, providerName } from "../../clusterAccess/addresses.ts";
import { getProviderPorts, host } from "../../clusterAccess/ports.ts";
import { ChangeError } from "../../lib/failure.ts";
import {
  type ProviderBehaviour,
  type ProviderCallers,
  providerCallers,
} from "../control/messages.ts";
import { createLie, revertReceipts } from "./lies.ts";
import { type Plan, withinPlan } from "./providers.ts";
import { type FindCallerMode, type RpcMode, type RpcProxy, startRpcProxy } from "./rpcProxy.ts";
import { stuckAtHead } from "./stuckProvider.ts";

export type ProviderSet = {
  /**
   * @param number from 1
   * @param only by default, it changes for all its callers
   * @returns a description of the provider's state
   */
  set(number: number, behaviour: ProviderBehaviour, only?: ProviderCallers): string;
  heal(): void;
  close(): Promise<void>;
};

/** Called with each call that a healthy provider gets, even if it refuses the call. Providers count from 1. */
export type OnProviderCall = (provider: number, account: number, method: string) => void;

const plans: readonly Plan[] = [
  { callsPerSecond: 30, logBlocksMax: 10_000 },
  { callsPerSecond: 20, logBlocksMax: 1_024 },
  { callsPerSecond: 25, logBlocksMax: 10 },
];
const chainTimeoutMs = 10_000;

const descriptions: Readonly<Record<ProviderBehaviour, string>> = {
  healthy: "is healthy",
  "503": "responds to every call with status 503",
  hangs: "accepts calls but never responds",
  lies: "lies about the leader, and reports transactions as reverted",
  stuck: "responds but gets no new blocks",
};

const unavailable = { status: 503, text: "Service Unavailable" };
const failedModes: Readonly<
  Record<Exclude<ProviderBehaviour, "healthy">, (chainUrl: string) => RpcMode>
> = {
  "503": () => ({ kind: "provider", tamper: async () => unavailable }),
  hangs: () => ({ kind: "hangs" }),
  lies() {
    const aboutLeader = createLie("successor", 0);
    return { kind: "lies", lie: (call, truth) => revertReceipts(call, aboutLeader(call, truth)) };
  },
  stuck: (chainUrl) => ({ kind: "provider", tamper: stuckAtHead(chainUrl) }),
};

export async function startProviderSet(
  basePort: number,
  onCall?: OnProviderCall,
  findCallerMode?: FindCallerMode,
): Promise<ProviderSet> {
  const upstream = localRpcUrl(basePort);
  const chain = createRpcEndpoint(upstream, 0, chainTimeoutMs);
  const readHead = async () => Number(await chain.call("eth_blockNumber", []));
  const proxies: RpcProxy[] = [];
  /** The providers that fail for the members. That takes precedence over the fault of a single member. */
  const failed = new Set<number>();

  function set(number: number, behaviour: ProviderBehaviour, only?: ProviderCallers): string {
    const [proxy, plan] = [proxies[number - 1], plans[number - 1]];
    if (proxy === undefined || plan === undefined)
      throw new ChangeError(`${providerName(number)} is unknown; expected 1 to ${plans.length}`);
    if (only !== "clients") {
      if (behaviour === "healthy") failed.delete(number);
      else failed.add(number);
    }
    for (const callers of only === undefined ? providerCallers : [only]) {
      const account = providerAccounts[callers];
      const gate = withinPlan(plan, readHead);
      const limited: RpcMode = {
        kind: "provider",
        tamper(call, forward) {
          onCall?.(number, account, call.method);
          return gate(call, forward);
        },
      };
      proxy.set(account, behaviour === "healthy" ? limited : failedModes[behaviour](upstream));
    }
    const scope = only === undefined ? "" : `, for the ${only}`;
    return `${providerName(number)} ${descriptions[behaviour]}${scope}`;
  }

  async function close(): Promise<void> {
    await Promise.all(proxies.map((proxy) => proxy.close()));
  }

  try {
    for (const [index, port] of getProviderPorts(basePort).entries()) {
      proxies.push(
        await startRpcProxy({
          host,
          port,
          upstream,
          findCallerMode: (socket) =>
            failed.has(index + 1) ? null : (findCallerMode?.(socket) ?? null),
        }),
      );
      set(index + 1, "healthy");
    }
  } catch (error) {
    await close();
    throw error;
  }
  return {
    set,
    heal() {
      for (const index of proxies.keys()) set(index + 1, "healthy");
    },
    close,
  };
}
