import { execFileSync } from "node:child_process";
import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { formatCallArguments } from "../../../scripts/contracts/proposal.ts";
import { foundryProgram } from "../../../scripts/lib/foundry.ts";

test("cast turns the printed arguments of a declaration into the same call", () => {
  const word = (digit: string) => `0x${digit.repeat(64)}` as const;
  const data = AbiFunction.encodeData(AbiFunction.fromAbi(membershipAbi, "declareRecovery"), [
    {
      number: 1n,
      checkpoint: { beginning: word("a"), index: 2n, logRoot: word("b"), stateHash: word("c") },
      revision: 3n,
      backupTimeMs: 4n,
      lostKeys: 5n,
      ticketHash: word("d"),
      genesisSize: 6,
      expiry: 7n,
    },
  ]);
  const args = ["-c", `"$0" calldata ${formatCallArguments(data)}`, foundryProgram("cast")];
  expect(execFileSync("sh", args, { encoding: "utf8" }).trim()).toBe(data);
});
