import { expect, test } from "vitest";
import { RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import { describeTransactionError } from "../../../../scripts/deploy/transactions/refusal.ts";

test("a nonce that a pending transaction holds is explained", () => {
  const refusal = new RpcRefusal(-32_000, "replacement transaction underpriced", null);
  expect(describeTransactionError(refusal)).toContain("run this again once it is mined");
});
