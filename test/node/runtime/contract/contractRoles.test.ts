import { expect, test } from "vitest";
import { createContractRoleLookup } from "../../../../node/src/runtime/contract/contractRoles.ts";
import type { LatestView } from "../../../../node/src/runtime/contract/contractStatus.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";
import { permitHolder } from "../../../../node/src/stateMachine/etcd/reservedNames.ts";

const owner = `0x${"17".repeat(20)}`;
const user = `${"a1".repeat(20)}/${"c0".repeat(32)}`;
const workloads = [
  { user, role: "shop" },
  { user: user.replace("a1", "a2"), role: "stock" },
  { user, role: "audit" },
  { user: permitHolder, role: "drop" },
];
const hourMs = 3_600_000;

const view = { owner, workloads } as unknown as ChainView;

function lookUpRoles(nowMs: number, latest: LatestView | null, grants = latest?.view ?? null) {
  const lookUp = createContractRoleLookup({
    contract: `0x${"c1".repeat(20)}`,
    chainView: () => latest,
    grants: () => grants,
    chainGraceMs: 72 * hourMs,
    nowMs: () => nowMs,
  });
  return [owner, permitHolder, user, "root"].map((name) => lookUp(name, () => null));
}

test("nobody has a role before the contract is read", () => {
  expect(lookUpRoles(0, null)).toEqual([[], [], [], []]);
});

test.each([
  [hourMs, [["root"], ["drop"], ["shop", "audit"], []]],
  [hourMs + 1, ["expired", "expired", ["shop", "audit"], []]],
  [72 * hourMs, ["expired", "expired", ["shop", "audit"], []]],
  [72 * hourMs + 1, ["expired", "expired", "expired", []]],
])("the owner and permits have an hour, and workloads the grace period: %i ms", (ageMs, roles) => {
  expect(lookUpRoles(5 + ageMs, { view, readAtMs: 5 })).toEqual(roles);
});

test("borrowed grants change the roles of workloads, but no permit", () => {
  const borrowed = { ...view, workloads: [{ user: permitHolder, role: "other" }] };
  expect(lookUpRoles(0, { view, readAtMs: 0 }, borrowed)).toEqual([["root"], ["drop"], [], []]);
});
