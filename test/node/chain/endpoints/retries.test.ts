/** An RPC provider with several machines behind one address, not all of which have the newest block. */
import { expect, onTestFinished, test } from "vitest";
import { type RpcCall, startRpcProxy, type Tamper } from "../../../support/rpcProxy.ts";
import { startWorld, type World } from "../nodes.ts";

/**
 * Every third call goes to a backend that is one block behind and returns geth's error messages.
 *
 * @param unknownHash the hash of the block that this backend does not have yet
 */
function withLaggingBackend(world: World, unknownHash: string): Tamper {
  let calls = 0;
  return async (call, forward) => {
    calls += 1;
    return calls % 3 === 0
      ? await respondAsLaggingBackend(world, unknownHash, call, forward)
      : await forward();
  };
}

async function respondAsLaggingBackend(
  { anvil }: World,
  unknownHash: string,
  { method, params }: RpcCall,
  forward: () => Promise<string>,
): Promise<string> {
  if (JSON.stringify(params).includes(unknownHash)) {
    const error = { code: -32_000, message: "header not found" };
    return JSON.stringify({ jsonrpc: "2.0", id: 1, error });
  }
  if (method !== "eth_getBlockByNumber" || params[0] !== "latest") return await forward();
  const newest = Number(await anvil.rpc<string>("eth_blockNumber"));
  const before = `0x${(newest - 1).toString(16)}`;
  const result = await anvil.rpc("eth_getBlockByNumber", [before, false]);
  return JSON.stringify({ jsonrpc: "2.0", id: 1, result });
}

test("load-balanced RPC backends that are one block apart neither fail a read nor return an older block", async () => {
  const world = await startWorld({ nodes: 1, genesisSize: 1 });
  onTestFinished(() => world.stop());
  const proxy = await startRpcProxy(world.anvil.url);
  onTestFinished(() => proxy.stop());
  const chain = await world.chain(0, { rpcUrls: [proxy.url] });
  let before = 0n;
  for (let round = 0; round < 12; round += 1) {
    await world.anvil.rpc("evm_mine");
    const { hash } = await world.anvil.rpc<{ hash: string }>("eth_getBlockByNumber", [
      "latest",
      false,
    ]);
    proxy.tamper(withLaggingBackend(world, hash));
    for (const read of [chain.read, chain.head]) {
      const seen = await read();
      const { number } = "block" in seen ? seen.block : seen;
      expect(number).toBeGreaterThanOrEqual(before);
      before = number;
    }
    await chain.readRegistrationStatus();
  }
});
