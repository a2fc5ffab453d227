/** Plans for a cluster with a job book and governance, against the real contracts. */

import { expect, test } from "vitest";
import { planDeployment } from "../../../../scripts/deploy/plan/plan.ts";
import { readChain } from "../../../../scripts/deploy/plan/readChain.ts";
import { findVoteContracts } from "../../../../scripts/deploy/transactions/votes.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import { makeAddress, usePlanBed } from "../../deploy/plan/planBed.ts";

const { rpc, owner, createDesiredState, expectCompletePlan } = await usePlanBed();

test("no vote to mint a token is proposed while a member that has one is being removed", async () => {
  const { deployment, ...desired } = await createDesiredState();
  const [old, next, other, holder] = ["a1", "a2", "b1", "0d"].map(makeAddress) as [
    ...[Address, Address, Address, Address],
  ];
  const members = { node1: other, node2: next };
  const replaced = { ...desired, deployment: { ...deployment, members, lost: [old] } };
  const found = await readChain(rpc, replaced, { isDeployed: false, owner });
  const timelock = findVoteContracts(deployment)?.timelock ?? owner;
  const planWhile = (
    standing: "active" | "pending" | "left",
    remainingWallets: readonly Address[],
  ) => {
    const nodes = new Map([
      [other, { standing: "active", tokenId: 1n }],
      [old, { standing, tokenId: 2n }],
    ] as const);
    const tokens = [other, old].map((wallet, at) => {
      return { id: BigInt(at + 1), holder, wallet, revoked: false };
    });
    const overrides = { owner: timelock, tokenCount: 2n, nodes, tokens, remainingWallets };
    const membership = { ...found.membership, ...overrides };
    const { steps, ...rest } = planDeployment(replaced, { ...found, membership });
    const tokenSteps = steps.filter(({ what }) => /token \d|removal/.test(what));
    return { ...rest, steps: tokenSteps.map(({ what, by }) => [what, by]) };
  };
  const removal = [`request the removal of ${old}`, holder];
  const returned = [
    [`take back token 2, of ${old}`, holder],
    [`lend token 2 to node2, ${next}`, holder],
  ];
  const waits = {
    later: [expect.stringMatching(`^Once the leader has removed ${old}, run this again`)],
    problems: ["node2 gets token 2 once the leader has removed its present member"],
  };
  expect(planWhile("active", [other, old])).toMatchObject({ ...waits, steps: [removal] });
  expect(planWhile("active", [other])).toMatchObject({ ...waits, steps: [] });
  const done = { later: [], problems: [] };
  expect(planWhile("left", [other])).toMatchObject({ ...done, steps: returned });
  // Registered again but not a member yet: it leaves as soon as it is asked to.
  const again = planWhile("pending", [other, old]);
  expect(again).toMatchObject({ ...done, steps: [removal, ...returned] });
  // The last member stays, so its token is not released.
  const last = planWhile("active", [old]);
  expect(last.steps).toEqual([removal, ["mint token 3, for node2", timelock]]);
});

test("with the optional contracts, each step uses between a third and all of its planned gas, and the plan is complete", async () => {
  await expectCompletePlan(await createDesiredState(), 14);
});
