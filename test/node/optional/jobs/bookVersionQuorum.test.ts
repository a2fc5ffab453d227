/** A job book's version is read from a quorum of the endpoints. */
import { expect, onTestFinished, test } from "vitest";
import { fetchBookVersion } from "../../../../node/src/optional/jobs/bookVersion.ts";
import { patienceMs } from "../../../support/patience.ts";
import { startRpcProxy, type Tamper } from "../../../support/rpcProxy.ts";
import { startWorld } from "../../chain/nodes.ts";

test("no single endpoint can make a job book look like one without a version", async () => {
  const world = await startWorld({ nodes: 1, genesisSize: 1 });
  onTestFinished(() => world.stop());
  await world.register(0);
  const proxies = await Promise.all([1, 2, 3].map(() => startRpcProxy(world.anvil.url)));
  for (const proxy of proxies) onTestFinished(() => proxy.stop());
  const rpcUrls = proxies.map(({ url }) => url);
  const chain = await world.chain(0, { rpcUrls, rpcQuorum: 2, callTimeoutMs: patienceMs });
  const { contract } = world.membership;
  const version = await fetchBookVersion(chain.call, contract);
  const revert = JSON.stringify({ error: { code: 3, message: "execution reverted" } });
  const reverts: Tamper = async ({ method }, forward) =>
    method === "eth_call" ? revert : await forward();
  proxies[0]?.tamper(reverts);
  await expect(fetchBookVersion(chain.call, contract)).rejects.toThrow(/differ in eth_call/);
  expect(await fetchBookVersion(chain.call, contract)).toBe(version);
  proxies[1]?.tamper(reverts);
  await expect(chain.call("eth_call", [{ to: contract }, "0x1"])).rejects.toMatchObject({
    kind: "answer",
  });
});
