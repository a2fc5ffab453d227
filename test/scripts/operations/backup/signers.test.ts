/** `backup --check` against the real contract, while the members that have signed the backup leave. */
import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { useDeployBed } from "../../commands/deploy/bed/deployBed.ts";

const bed = await useDeployBed();

test("a former member's signature counts until its token is revoked", async () => {
  await bed.reset();
  const file = await bed.backUp();
  const contract = await bed.readContract();
  const check = () =>
    bed.run(["backup", "--check", file, "--rpc", bed.chain.url, "--contract", contract]);
  async function revoke(tokenId: bigint): Promise<void> {
    const data = AbiFunction.encodeData(membershipAbi, "revoke", [tokenId]);
    await bed.chain.send({ from: bed.operator, to: contract, data });
  }
  for (const name of ["node1", "node2"])
    await bed.deployFully(["--remove", name, "--members", "3"]);
  await revoke(1n);
  expect(await check()).toMatchObject({ code: 0, stdout: expect.stringContaining("2 of 3") });
  await revoke(2n);
  expect(await check()).toMatchObject({ code: 1, text: expect.stringContaining("1 of 3") });
});
