import { expect, test } from "vitest";
import { withCheckedHistory } from "../../../../node/src/chain/endpoints/checkedHistory.ts";
import { failover } from "../../../../node/src/chain/endpoints/failover.ts";
import { type Endpoint, RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import { skipPauses } from "../../../support/pauses.ts";

const pauses = skipPauses();

/** An endpoint that returns each of these responses or errors once, and then repeats the last one. */
function stubEndpoint(name: string, ...responses: readonly (string | RpcRefusal)[]) {
  const remaining = [...responses];
  const asked: string[] = [];
  const call: Endpoint["call"] = async (method) => {
    asked.push(method);
    const response = remaining.length > 1 ? remaining.shift() : remaining[0];
    if (response instanceof RpcRefusal) throw response;
    return response;
  };
  return { name, call, asked };
}

const refusal = (code: number, message: string, method = "eth_getBalance") =>
  new RpcRefusal(code, message, null, { method, status: 200 });
const overDailyQuota = refusal(-32_005, "daily request count exceeded, request rate limited");
const rateLimited = refusal(-32_016, "over rate limit");

test("an RPC endpoint that refuses a call because of its own limits is skipped, and is not tried first for the next call", async () => {
  const [first, second] = [stubEndpoint("first", overDailyQuota), stubEndpoint("second", "0x1")];
  const { call } = failover([first, second]);
  expect(await call("eth_getBalance", [])).toBe("0x1");
  expect(await call("eth_getBalance", [])).toBe("0x1");
  expect(first.asked).toHaveLength(1);
});

test("a revert is not retried at another endpoint", async () => {
  const reverted = new RpcRefusal(3, "execution reverted", "0x");
  const [first, second] = [stubEndpoint("first", reverted), stubEndpoint("second", "0x1")];
  await expect(failover([first, second]).call("eth_call", [])).rejects.toBe(reverted);
  expect(second.asked).toEqual([]);
});

test("calls are retried with growing pauses while all endpoints are rate-limited", async () => {
  const [first, second] = [
    stubEndpoint("first", rateLimited),
    stubEndpoint("second", rateLimited, rateLimited, "0x1"),
  ];
  expect(await failover([first, second]).call("eth_getBalance", [])).toBe("0x1");
  expect(pauses()).toEqual([250, 500]);
});

test("the error lists each endpoint's reason when all of them fail", async () => {
  const both = [
    stubEndpoint("first", overDailyQuota),
    stubEndpoint("second", refusal(-32_600, "Must be authenticated!")),
  ];
  await expect(failover(both).call("eth_getBalance", [])).rejects.toMatchObject({
    fault: {
      code: "chain.unreachable",
      reason:
        "first refused: daily request count exceeded, request rate limited; second refused: Must be authenticated!",
    },
  });
  expect(pauses()).toEqual([]);
});

test("a log range that is too long fails with chain.tooLarge, unless another endpoint accepts it", async () => {
  const short = refusal(-32_614, "eth_getLogs is limited to a 5 range", "eth_getLogs");
  const tooLarge = { fault: { code: "chain.tooLarge" } };
  const { call } = failover([stubEndpoint("first", short), stubEndpoint("second", overDailyQuota)]);
  await expect(call("eth_getLogs", [])).rejects.toMatchObject(tooLarge);
  const better = failover([stubEndpoint("first", short), stubEndpoint("second", "[]")]);
  expect(await better.call("eth_getLogs", [])).toBe("[]");
});

test("one endpoint cannot claim that a contract had no code at an old block", async () => {
  const endpoints = [stubEndpoint("a", "0x"), stubEndpoint("b", "0x60"), stubEndpoint("c", "0x60")];
  const call = withCheckedHistory(endpoints, 2);
  const readCode = () => call("eth_getCode", [`0x${"70".repeat(20)}`, "0x186a0"]);
  await expect(readCode()).rejects.toThrow("differ in eth_getCode");
  expect(await readCode()).toBe("0x60");
});
