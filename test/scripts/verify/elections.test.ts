import { expect, test } from "vitest";
import { createVoteSigner } from "../../../node/src/chain/signed/votes.ts";
import { mandate } from "../../../node/src/consensus/state/ids.ts";
import { verifyElections } from "../../../scripts/verify/elections.ts";
import type { ElectionResponse } from "../../../scripts/verify/node.ts";
import { checkRoster } from "../../../scripts/verify/roster.ts";
import { addressForSlot, walletForSlot } from "../../support/signedCheckpoints.ts";
import { onChain, records, statusResponse } from "./samples.ts";

/** Members are given by their slots. The contract shows mandate 2 under slot 1. */
async function signElection(
  number: number,
  leaderSlot: number,
  successorSlot: number,
  voters: readonly number[] = [0, 5],
): Promise<ElectionResponse> {
  const vote = { mandate: mandate(number), leader: addressForSlot(leaderSlot), deadline: 60 };
  const statement = { kind: "no-confidence", ...vote, successorSlot } as const;
  const signatures = await Promise.all(
    voters.map(async (slot) => ({
      member: addressForSlot(slot),
      signature: await createVoteSigner(onChain, walletForSlot(slot))(statement),
    })),
  );
  return { ...vote, successor: addressForSlot(successorSlot), signatures };
}

const election = await signElection(2, 1, 0);

/** The finding on a member that follows the leader in `slot`. */
async function checkLeader(slot: number, elections: readonly ElectionResponse[]) {
  const leader = { slot, wallet: addressForSlot(slot), endpoint: "" };
  const findings = checkRoster(
    records[0] ?? expect.unreachable(),
    {
      status: { kind: "answer", value: statusResponse(0, { leader }) },
      members: { kind: "none", reason: "" },
    },
    onChain,
    await verifyElections(elections, onChain),
  );
  return findings.find(({ check }) => check === "leader");
}

test("a leader with a valid certificate passes, and is reported as not recorded", async () => {
  expect(await checkLeader(0, [election])).toMatchObject({
    result: "ok",
    actual: expect.stringMatching(/by its certificate: not recorded on the chain yet$/),
  });
});

test("certificates are followed from the contract's mandate to the last successor", async () => {
  const elections = [await signElection(1, 0, 1), election, await signElection(3, 0, 5)];
  expect(await verifyElections(elections, onChain)).toEqual({
    kind: "elected",
    mandate: 4,
    leader: addressForSlot(5),
  });
  expect(await checkLeader(0, elections)).toMatchObject({ result: "failed" });
});

test.each([
  ["one voter twice", await signElection(2, 1, 0, [0, 0]), "has 1 of the 2 valid votes"],
  ["a voter that is not a member", await signElection(2, 1, 0, [0, 3]), "has 1 of the 2"],
  ["a changed deadline", { ...election, deadline: 61 }, "has 0 of the 2"],
  ["a later mandate", await signElection(3, 1, 0), "does not end mandate 2"],
  ["another deposed leader", await signElection(2, 5, 0), "does not end mandate 2"],
  ["a successor that is not a member", await signElection(2, 1, 3), "not a member"],
])("a certificate with %s does not make a leader pass", async (_, invalid, reason) => {
  expect(await checkLeader(0, [invalid])).toMatchObject({
    result: "failed",
    actual: expect.stringContaining(reason),
  });
});

test.each([0, 5])(
  "a certificate is invalid once its member in slot %i is revoked",
  async (slot) => {
    const members = records.map((record) => ({ ...record, revoked: record.slot === slot }));
    expect(await verifyElections([election], { ...onChain, members })).toMatchObject({
      kind: "invalid",
    });
  },
);

test("a valid certificate does not hide an invalid one before it", async () => {
  const elections = [await signElection(2, 1, 0, [0]), await signElection(3, 0, 5)];
  expect(await verifyElections(elections, onChain)).toEqual({
    kind: "invalid",
    reason: expect.stringContaining("mandate 2 has 1 of the 2 valid votes"),
  });
  expect(await verifyElections([], onChain)).toBeNull();
});
