import { expect, test } from "vitest";
import type { Draft } from "../../../node/src/framework/draft.ts";
import { parseDuty } from "../../../node/src/framework/duties.ts";
import { isPaymentHeld } from "../../../node/src/framework/heldEffects.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";

test.each([
  { hold: "held", isHeld: true },
  { hold: "1000000000007", isHeld: false },
])("a wallet for which 0.7.0 has stored $hold is held: $isHeld", ({ hold, isHeld }) => {
  const stored = '{"service":"bank","name":"pay","input":null,"dueMs":5,"clearance":1000000000007}';
  const get: Draft["get"] = (_space, key) =>
    key === "service/nonce/bank/hold" ? { value: toBytes(hold) } : null;
  const effect = { ...parseDuty(toBytes(stored)), kind: "effect", id: "1" } as const;
  expect(isPaymentHeld({ get } as Draft, effect)).toBe(isHeld);
});
