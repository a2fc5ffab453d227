/** Runs `deploy` without a provider, on a bed whose cluster is lost. */
import { execFileSync } from "node:child_process";
import { expect } from "vitest";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { readDeployment, writeDeployment } from "../../../../scripts/deploymentState/deployment.ts";
import { foundryProgram } from "../../../../scripts/lib/foundry.ts";
import { expectExit } from "../../../support/expectExit.ts";
import type { useDeployBed } from "../bed/deployBed.ts";

export function operateByHand(bed: Awaited<ReturnType<typeof useDeployBed>>) {
  function deployByHand(...args: readonly string[]) {
    const files = ["--dir", bed.dir, "--record", bed.record];
    return bed.run(["deploy", ...files, "--unlocked", bed.operator, "--yes", ...args]);
  }

  async function readSaved() {
    return (await readDeployment(bed.dir)) ?? expect.fail();
  }

  /** @returns the backups of two days */
  async function loseClusterWithoutProvider(owner: "account" | "timelock") {
    await bed.reset({ members: 1, owner });
    const earlier = await bed.backUp("yesterday.backup");
    await bed.pass(86_400);
    const file = await bed.backUp();
    const { hosting: _, ...byHand } = await readSaved();
    await writeDeployment(bed.dir, byHand);
    // Without Phala Cloud's fields, the file has another hash.
    const allowing = await deployByHand();
    if (owner === "timelock") await bed.approve(allowing);
    expectExit(await deployByHand(), 0);
    const lost = bed.getCvm("node1");
    await bed.deleteCvms();
    return { earlier, file, lost };
  }

  /** Sends the calls that `deploy --recover` prints, as the contract's owner. */
  async function recover(file: string, number: number, printedCall: RegExp): Promise<void> {
    const contract = await bed.readContract();
    const reader = membershipReader(bed.chain.rpc, contract);
    const args = ["--recover", file, "--recovery-number", `${number}`];
    const { stdout } = expectExit(await deployByHand(...args), 1);
    for (const [, words] of stdout.matchAll(printedCall)) {
      const output = execFileSync("sh", ["-c", `"$0" calldata ${words}`, foundryProgram("cast")]);
      const data = output.toString().trim() as `0x${string}`;
      await bed.chain.send({ from: await reader.owner(), to: contract, data });
    }
    expectExit(await deployByHand(...args), 0, "No transactions are needed");
    expect(await bed.countRecoveries()).toBe(number);
  }

  return { deployByHand, readSaved, loseClusterWithoutProvider, recover };
}
