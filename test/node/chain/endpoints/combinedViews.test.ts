import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { withCombinedViews } from "../../../../node/src/chain/endpoints/combinedViews.ts";
import {
  createRpcEndpoint,
  type Endpoint,
  RpcRefusal,
} from "../../../../node/src/chain/endpoints/rpc.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { patienceMs } from "../../../support/patience.ts";

/** The precompile that returns its input. */
const echo = `0x${"4".padStart(40, "0")}`;
const [reverting, withoutCode] = [`0x${"e1".repeat(20)}`, `0x${"e2".repeat(20)}`];

let anvil: Anvil;
let blockHash: string;
beforeAll(async () => {
  anvil = await startAnvil();
  await anvil.rpc("anvil_setCode", [reverting, "0x60026000fd"]);
  await anvil.rpc("evm_mine");
  blockHash = (await anvil.rpc<{ hash: string }>("eth_getBlockByNumber", ["latest", false])).hash;
});
afterAll(() => anvil.stop());

function open() {
  const call = vi.fn<Endpoint["call"]>(createRpcEndpoint(anvil.url, 0, patienceMs).call);
  const combined = withCombinedViews({ name: "rpc 1", call });
  const view = (to: string, data: string) =>
    combined.call("eth_call", [{ to, data }, { blockHash }]);
  return { call, view };
}

test.each([3, 30_000])(
  "views of one block take one call, and keep their results of %i bytes and their reverts",
  async (bytes) => {
    const { call, view } = open();
    const data = `0x${"ef".repeat(bytes)}`;
    const views = [
      view(echo, data),
      view(reverting, "0x01"),
      view(withoutCode, "0x02"),
      view(echo, "0x03"),
    ];
    expect(await Promise.allSettled(views)).toMatchObject([
      { value: data },
      { reason: { kind: "answer", revertData: "0x0000" } },
      { value: "0x" },
      { value: "0x03" },
    ]);
    expect(call).toHaveBeenCalledTimes(1);
  },
);

test("views are read one by one from an endpoint that refuses the combined call", async () => {
  const { call, view } = open();
  call.mockRejectedValueOnce(new RpcRefusal(-32_602, "missing field: to", null));
  expect(await Promise.all([view(echo, "0x01"), view(echo, "0x02")])).toEqual(["0x01", "0x02"]);
});
