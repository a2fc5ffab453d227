/** `deploy --phala` on a contract that a governance owns. No CVM boots, because each run stops at the owner's calls. */
import * as AbiFunction from "ox/AbiFunction";
import type { Hex } from "ox/Hex";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { computeTimelockAddress } from "../../../scripts/contracts/governance.ts";
import { waitForReceipt } from "../../../scripts/lib/viem.ts";
import { readDeployment } from "../../../scripts/operations/deploy/deployment.ts";
import { patienceMs } from "../../support/patience.ts";
import { createOperator } from "./operator.ts";

const owner = "0x3c44cdddb6a900fa2b585dd299e03d12fa4293bc";
const transferOwnership = AbiFunction.fromAbi(membershipAbi, "transferOwnership");
const acceptOwnership = AbiFunction.fromAbi(membershipAbi, "acceptOwnership");

test("deploy prints the proposal for a change that needs a vote", async () => {
  const { deploy, dir, operator, cvms, rpc: rpcUrl } = await createOperator();
  const first = await deploy("--owner", owner, "--governed", operator);
  const { contract, contracts } = (await readDeployment(dir)) ?? expect.fail(first.stderr);
  const timelock = computeTimelockAddress(contracts.governance ?? expect.fail(first.stderr));

  // These calls have the effect of a vote that accepts the contract.
  const rpc = createRpcEndpoint(rpcUrl, 0, patienceMs);
  await rpc.call("anvil_impersonateAccount", [timelock]);
  await rpc.call("anvil_setBalance", [timelock, "0xde0b6b3a7640000"]);
  for (const call of [
    { from: owner, data: AbiFunction.encodeData(transferOwnership, [timelock]) },
    { from: timelock, data: AbiFunction.encodeData(acceptOwnership) },
  ]) {
    const hash = await rpc.call("eth_sendTransaction", [{ ...call, to: contract }]);
    await waitForReceipt(rpc, hash as Hex, patienceMs);
  }

  const { code, stdout, stderr } = await deploy("SUSPECT_AFTER_MS=3000");
  expect(stdout, stderr).toContain(`governance propose --call ${contract}`);
  expect(stdout).toMatch(/\n {2}npx dstack-cluster deploy .*SUSPECT_AFTER_MS=3000.*\n$/);
  expect(stderr).not.toMatch(/error:|report\.json/);
  expect(code).toBe(1);
  expect(cvms.all).toEqual([]);
}, 300_000);
