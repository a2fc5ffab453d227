import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoints } from "../../../../scripts/deploy/checks/endpointQuorum.ts";
import { findEpochProblem, planRotation } from "../../../../scripts/deploy/plan/appKeyRotation.ts";

const old = { name: "node1", appEpoch: 2 };
const replaced = { name: "node2", appEpoch: 3 };
const silent = { name: "node3", problem: "does not report its app epoch" };
const idle = { oldest: 2, current: 2 };
const started = { oldest: 2, current: 3 };

test.each([
  ["start", started, [old], "the rotation to app epoch 3 is still in progress"],
  ["start", idle, [old, silent], "node3 does not report"],
  ["finish", idle, [old], "no rotation is in progress"],
  ["finish", started, [old, replaced], "node1 has keys of app epoch 2"],
  ["finish", started, [replaced, silent], "node3 does not report"],
  ["cancel", idle, [old], "no rotation is in progress"],
  ["cancel", started, [old, replaced], "node2 has keys of app epoch 3"],
] as const)("%s is refused under %j with the members %j", (action, epochs, members, refusal) => {
  expect(planRotation(action, { ...epochs, members })).toEqual({
    refusals: [expect.stringContaining(refusal)],
  });
});

test.each([
  ["start", idle, [old], [2, 3]],
  ["finish", started, [replaced], [3, 3]],
  ["cancel", started, [old, silent], [2, 2]],
] as const)(
  "%s under %j with the members %j sets the epochs %j",
  (action, epochs, members, args) => {
    expect(planRotation(action, { ...epochs, members })).toMatchObject({
      call: { data: AbiFunction.encodeData(membershipAbi, "setAppEpochs", args) },
    });
  },
);

test.each([
  [started, 3, true],
  [idle, 2, true],
  [idle, 3, false],
  [started, 2, false],
  [{ oldest: 1, current: 3 }, 3, false],
])(
  "whether the epochs %j are confirmed by --epoch %i is %s",
  async (epochs, epoch, isConfirmed) => {
    const problem = await findEpochProblem({} as Endpoints, "0x5f", epochs, epoch);
    expect(problem).toEqual(
      isConfirmed ? null : expect.stringContaining(`but --epoch is ${epoch}`),
    );
  },
);
