import { expect, test } from "vitest";
import { onceAvailable } from "../../../../scripts/commands/start/governance.ts";

test("a member without a leader is asked again, until it gives another answer", async () => {
  const statuses = [503, 503, 404, 200];
  const ask = async () => ({ status: statuses.shift() ?? 0, text: "", peer: null });
  expect(await onceAvailable(ask)).toMatchObject({ status: 404 });
});
