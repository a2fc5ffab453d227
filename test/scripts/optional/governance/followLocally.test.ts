import { expect, test } from "vitest";
import { retryWhileUnavailable } from "../../../../scripts/optional/governance/followLocally.ts";

test("a request is retried while the member has no leader, or its outcome is unknown", async () => {
  const statuses = [503, 504, 404, 200];
  const sendRequest = async () => ({ status: statuses.shift() ?? 0, text: "", peer: null });
  expect(await retryWhileUnavailable(sendRequest)).toMatchObject({ status: 404 });
});
