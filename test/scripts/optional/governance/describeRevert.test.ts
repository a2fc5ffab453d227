/** How commands report the governor's refusals. */
import * as AbiError from "ox/AbiError";
import { expect, test } from "vitest";
import { RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import { describeTransactionError } from "../../../../scripts/deploy/transactions/refusal.ts";
import { clusterGovernorAbi } from "../../../../scripts/optional/contracts/governance.abi.ts";

const unknown = AbiError.encode(
  AbiError.fromAbi(clusterGovernorAbi, "GovernorNonexistentProposal"),
  [99n],
);
const phase = AbiError.fromAbi(clusterGovernorAbi, "GovernorUnexpectedProposalState");
const expecting = (bits: number) => `0x${bits.toString(16).padStart(64, "0")}` as const;

test("the governor's errors are reported by name, and a proposal's phase in words", () => {
  const describeRevert = (data: string) =>
    describeTransactionError(new RpcRefusal(3, "custom error 0x", data));
  expect(describeRevert(unknown)).toBe("the contract refused: GovernorNonexistentProposal(99)");
  expect(describeRevert(AbiError.encode(phase, [99n, 3, expecting(0b10)]))).toBe(
    "the contract refused: the proposal is defeated now: expected open",
  );
  expect(describeRevert(AbiError.encode(phase, [99n, 7, expecting(0b110000)]))).toMatch(
    /is executed now: expected carried or queued$/,
  );
});
