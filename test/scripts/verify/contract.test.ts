import { expect, test, vi } from "vitest";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { openContract } from "../../../scripts/verify/contract.ts";

vi.mock("../../../node/src/chain/contract/contractReader.ts", () => ({
  createContractReader: vi.fn(),
  readBlock: async ({ name }: Endpoint, number: bigint) => ({
    number,
    hash: "0x01",
    timestampMs: name === "wrong" ? 9 : 1,
  }),
}));

test("endpoints must agree on a block's time", async () => {
  const read = (...names: string[]) =>
    openContract(
      names.map((name) => ({ name }) as Endpoint),
      "0x01",
    ).blockAt(1n);
  expect(await read("a", "b")).toMatchObject({ timestampMs: 1 });
  await expect(read("a", "wrong")).rejects.toThrow();
});
