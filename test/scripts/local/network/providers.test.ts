import { expect, onTestFinished, test, vi } from "vitest";
import { withinPlan } from "../../../../scripts/local/network/providers.ts";

const served = "served";

function createProvider() {
  const gate = withinPlan({ callsPerSecond: 2, logBlocksMax: 10 }, async () => 100);
  return (method: string, ...params: unknown[]) => gate({ method, params }, async () => served);
}

test("a provider serves ten seconds' calls at once, and then its rate", async () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const call = createProvider();
  const countServed = async () => {
    const responses = await Promise.all(Array.from({ length: 30 }, () => call("eth_chainId")));
    expect(responses.at(-1)).toMatchObject({ status: 429 });
    return responses.filter((response) => response === served).length;
  };
  expect(await countServed()).toBe(20);
  now.mockReturnValue(1_500);
  expect(await countServed()).toBe(3);
});

test.for([
  [{ fromBlock: "0x1", toBlock: "0xa" }, true],
  [{ fromBlock: "0x0", toBlock: "0xa" }, false],
  [{ fromBlock: "0x5b" }, true],
  [{ fromBlock: "earliest", toBlock: "latest" }, false],
  [{ blockHash: "0x11" }, true],
] as const)("a provider's limit for logs allows %j: %s", async ([filter, isServed]) => {
  expect((await createProvider()("eth_getLogs", filter)) === served).toBe(isServed);
});
