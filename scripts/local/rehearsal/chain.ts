/** The chain of a rehearsal with a provider. anvil has its state only in memory, so a proxy in front of it makes the outages. */
import * as Mnemonic from "ox/Mnemonic";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { getChainPort, host } from "../../clusterAccess/ports.ts";
import { startChain } from "../../deploy/rehearse.ts";
import { startRpcProxy } from "../network/rpcProxy.ts";

export type RehearsalChain = {
  /** It makes no blocks and is unreachable, until `start`. */
  stop(): Promise<void>;
  start(): Promise<void>;
  close(): Promise<void>;
};

export const blockTimeSeconds = 1;
/** A block is final after two more. */
const anvilOptions = [
  "--block-time",
  `${blockTimeSeconds}`,
  "--mixed-mining",
  "--slots-in-an-epoch",
  "1",
];
const rpcTimeoutMs = 30_000;

export async function startRehearsalChain(basePort: number): Promise<RehearsalChain> {
  const anvil = await startChain(anvilOptions);
  const rpc = createRpcEndpoint(anvil.url, 0, rpcTimeoutMs);
  const port = getChainPort(basePort);
  const proxy = await startRpcProxy({ host, port, upstream: anvil.url }).catch((error: unknown) => {
    anvil.stop();
    throw error;
  });
  return {
    async stop() {
      proxy.set(0, { kind: "away" });
      await rpc.call("evm_setIntervalMining", [0]);
    },
    async start() {
      await rpc.call("evm_setIntervalMining", [blockTimeSeconds]);
      proxy.set(0, { kind: "true" });
    },
    close: () => proxy.close().finally(anvil.stop),
  };
}

/** anvil derives its unlocked accounts from a well-known phrase. */
export function deriveAccountKey(index: number): string {
  const phrase = `${"test ".repeat(11)}junk`;
  return Mnemonic.toPrivateKey(phrase, { path: Mnemonic.path({ index }), as: "Hex" });
}
