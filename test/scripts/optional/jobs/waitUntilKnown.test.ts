import { expect, test } from "vitest";
import { waitUntilKnown } from "../../../../scripts/optional/jobs/post.ts";
import type { Market } from "../../../../scripts/optional/jobs/worker/market.ts";

test("a funded job is not mistaken for one that had its id before a reorganisation", async () => {
  const fundings = [
    { descriptionHash: "0xaa", isTakenBack: false },
    { descriptionHash: "0xbb", isTakenBack: true },
    { descriptionHash: "0xbb", isTakenBack: false },
  ];
  const call = async () => ({ chain: fundings.shift() });
  await waitUntilKnown({ call: call as Market["call"] }, "c1", "0xbb");
  expect(fundings).toEqual([]);
});
