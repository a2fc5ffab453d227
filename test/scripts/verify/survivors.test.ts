import { expect, test } from "vitest";
import { failed, ok, skipped } from "../../../scripts/verify/finding.ts";
import { findSurvivorPin } from "../../../scripts/verify/survivors.ts";

test.each([
  [["leader", "boot key"], "sha256//key"],
  [["leader", "standing"], null],
])("a member that fails %j has the pin %s for a backup", (checks, pin) => {
  const failures = checks.map((check) => failed("roster", check, { expected: "a", actual: "b" }));
  const findings = [ok("channel", "TLS key", "sha256//key"), ...failures];
  expect(findSurvivorPin({ findings })).toBe(pin);
});

test("a member whose TLS does not end in its enclave has no pin", () => {
  const findings = [ok("freshness", "nonce", "5a"), skipped("channel", "TLS key", "plain HTTP")];
  expect(findSurvivorPin({ findings })).toBeNull();
});
