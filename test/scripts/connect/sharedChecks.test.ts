import { expect, test } from "vitest";
import { shareChecks } from "../../../scripts/connect/sharedChecks.ts";

const member = { endpoint: "https://node1", pin: "one" };

function createChecks() {
  const begun: PromiseWithResolvers<void>[] = [];
  const check = shareChecks(() => {
    const pending = Promise.withResolvers<void>();
    begun.push(pending);
    return pending.promise;
  });
  return { begun, check };
}

test("connections that arrive during a check share the next one, and get its result", async () => {
  const { begun, check } = createChecks();
  const results = Promise.allSettled([check(member), check(member), check(member)]);
  expect(begun).toHaveLength(1);
  begun[0]?.resolve();
  await expect.poll(() => begun).toHaveLength(2);
  begun[1]?.reject(new Error("revoked"));
  expect((await results).map(({ status }) => status)).toEqual([
    "fulfilled",
    "rejected",
    "rejected",
  ]);
  expect(begun).toHaveLength(2);
});

test("a member that does not respond fails its waiting connections at once, and delays no other", async () => {
  const { begun, check } = createChecks();
  const results = Promise.allSettled([check(member), check(member)]);
  const other = check({ endpoint: "https://node2", pin: "two" });
  begun[1]?.resolve();
  await other;
  begun[0]?.reject(new Error("no response"));
  expect((await results).map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  expect(begun).toHaveLength(2);
});
