import { expect, test } from "vitest";
import {
  createRecoveryGuard,
  reorganisationBlocks,
} from "../../../scripts/connect/recoveryGuard.ts";
import type { ClusterOnChain, Contract } from "../../../scripts/verify/contract.ts";
import { createRecovery, onChain } from "../verify/samples.ts";

function createView(blockNumber: number, recoveries: number): ClusterOnChain {
  const block = { ...onChain.block, number: BigInt(blockNumber) };
  return { ...onChain, block, ...(recoveries > 0 && { recovery: createRecovery(recoveries) }) };
}

async function readDeclaration() {
  const reports: string[] = [];
  const guard = createRecoveryGuard((message) => reports.push(message));
  const read = (view: ClusterOnChain) => guard.wrap({ read: async () => view } as Contract).read();
  const before = guard.watch(await read(createView(99, 0)));
  const declared = await read(createView(100, 1));
  return { guard, read, reports, before, declared };
}

test("a declaration ends all earlier views, and is reported once", async () => {
  const { guard, read, reports, before, declared } = await readDeclaration();
  await read(createView(101, 1));
  expect(before.aborted).toBe(true);
  expect(guard.watch(createView(99, 0)).aborted).toBe(true);
  expect(guard.watch(declared).aborted).toBe(false);
  expect(reports).toEqual([expect.stringMatching(/^warning: with recovery 1, .*revision 17/)]);
});

test("a view without the declaration counts only well past its block", async () => {
  const { guard, read, reports, declared } = await readDeclaration();
  for (const number of [99, 100, 99 + reorganisationBlocks])
    await expect(read(createView(number, 0))).rejects.toThrow("lacks the contract's recovery 1");
  const reorganised = await read(createView(100 + reorganisationBlocks, 0));
  expect([guard.watch(declared).aborted, guard.watch(reorganised).aborted]).toEqual([true, false]);
  expect(reports.at(-1)).toContain("has taken recovery 1 back");
});

test("a recovery whose members have passed is never taken back, but a later one can be", async () => {
  const { guard, read, declared } = await readDeclaration();
  guard.confirm(declared);
  await read(createView(200, 2));
  await expect(read(createView(900, 0))).rejects.toThrow("lacks the contract's recovery 2");
  await read(createView(900, 1));
  await expect(read(createView(901, 0))).rejects.toThrow("lacks the contract's recovery 1");
});
