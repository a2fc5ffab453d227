import { expect, test } from "vitest";
import { createContractRoleLookup } from "../../../../node/src/runtime/contract/contractRoles.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";

const owner = `0x${"17".repeat(20)}`;
const user = `${"a1".repeat(20)}/${"c0".repeat(32)}`;
const workloads = [
  { user, role: "shop" },
  { user: user.replace("a1", "a2"), role: "stock" },
  { user, role: "audit" },
];
const hourMs = 3_600_000;

test("the owner is root, until the contract has not been read for an hour", () => {
  let nowMs = 5;
  let known: { view: ChainView; readAtMs: number } | null = null;
  const rolesOf = createContractRoleLookup(
    () => known,
    () => nowMs,
  );
  expect(rolesOf(owner)).toEqual([]);
  known = { view: { owner, workloads } as unknown as ChainView, readAtMs: 5 };
  expect(rolesOf(owner)).toEqual(["root"]);
  expect(rolesOf("root")).toEqual([]);
  expect(rolesOf(user)).toEqual(["shop", "audit"]);
  nowMs += hourMs;
  expect(rolesOf(owner)).toEqual(["root"]);
  nowMs += 1;
  expect(rolesOf(owner)).toEqual([]);
});
