import { expect, test, vi } from "vitest";
import type { NodeState } from "../../../node/src/runtime/nodeState.ts";
import { createRecoverySupport } from "../../../node/src/startup/recoverySupport.ts";

const toWord = (revision: number) => `0x${String(revision).padStart(64, "0")}`;

test.for<[string, boolean | null, () => Promise<string | null>]>([
  ["a contract of revision 3", true, async () => toWord(3)],
  ["a contract of 0.4.0", false, async () => toWord(2)],
  ["a contract without a revision", false, async () => null],
  ["a chain that is down", null, () => Promise.reject(new Error("down"))],
])("for %s, canRecover is %s, at the cost of one call", async ([, expected, respond]) => {
  const callContract = vi.fn(respond);
  const canRecover = createRecoverySupport({
    chain: { callContract } as unknown as NodeState["chain"],
  });
  expect([await canRecover(), await canRecover()]).toEqual([expected, expected]);
  expect(callContract).toHaveBeenCalledOnce();
});
