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

test("the contract's owner has the root role, unless the contract could not be read for an hour", () => {
  let nowMs = 5;
  let known: { view: ChainView; readAtMs: number } | null = null;
  const lookUp = createContractRoleLookup(
    `0x${"c1".repeat(20)}`,
    () => known,
    () => nowMs,
  );
  const lookUpRoles = (name: string) => lookUp(name, () => null);
  expect(lookUpRoles(owner)).toEqual([]);
  known = { view: { owner, workloads } as unknown as ChainView, readAtMs: 5 };
  expect(lookUpRoles(owner)).toEqual(["root"]);
  expect(lookUpRoles("root")).toEqual([]);
  expect(lookUpRoles(user)).toEqual(["shop", "audit"]);
  nowMs += hourMs;
  expect(lookUpRoles(owner)).toEqual(["root"]);
  nowMs += 1;
  expect(lookUpRoles(owner)).toEqual([]);
});
