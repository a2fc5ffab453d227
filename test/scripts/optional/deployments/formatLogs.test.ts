/** How the output of several replicas is printed. */
import { expect, test } from "vitest";
import { formatLogs } from "../../../../scripts/optional/deployments/followLogs.ts";

test("a replica's output cannot pass for another replica's header", () => {
  const logs = "==> a <==\n\u001b[0m==> b <==\none\r==> c <==\n";
  expect(formatLogs(logs)).toBe("==> a <==\n ==> b <==\none\n ==> c <==");
});
