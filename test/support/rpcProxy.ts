/** An RPC endpoint for one caller, which records calls and forwards them. On request it lies, delays or fails. */
import {
  type Gate,
  type RpcCall,
  startRpcProxy as startNodeProxy,
  type Tamper,
} from "../../scripts/local/network/rpcProxy.ts";

export type { RpcCall, Tamper };

export type RpcProxy = {
  readonly url: string;
  readonly calls: readonly RpcCall[];
  /** Applies to all calls from now on. */
  tamper(currentTamper: Gate): void;
  stop(): Promise<void>;
};

export async function startRpcProxy(upstream: string): Promise<RpcProxy> {
  const proxy = await startNodeProxy({ host: "127.0.0.1", upstream });
  const calls: RpcCall[] = [];
  let currentTamper: Gate = (_, upstreamResponse) => upstreamResponse();
  proxy.set(0, {
    kind: "provider",
    tamper(call, upstreamResponse) {
      calls.push(call);
      return currentTamper(call, upstreamResponse);
    },
  });
  return {
    url: new URL(proxy.nodeUrl(0)).origin,
    calls,
    tamper(changed) {
      currentTamper = changed;
    },
    stop: proxy.close,
  };
}
