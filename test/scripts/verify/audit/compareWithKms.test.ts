import * as AbiFunction from "ox/AbiFunction";
import { expect, onTestFinished, test } from "vitest";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { developmentRootKey } from "../../../../scripts/contracts/kms.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import { rootKeyToAddress } from "../../../../scripts/deploymentState/kms.ts";
import { compareWithKms } from "../../../../scripts/verify/audit/compareWithKms.ts";
import { startAnvil } from "../../../support/anvil.ts";
import { deployKms } from "../../../support/kms.ts";
import { patienceMs } from "../../../support/patience.ts";

const roots = [0, 1, 2, 3].map((epoch) => rootKeyToAddress(developmentRootKey(epoch)));
const rootEpoch = AbiFunction.from(
  "function rootEpoch(uint256) view returns (bytes, bytes, string, bytes32)",
);

/** Adds the function `rootEpoch` of dstack's contract, which the development KMS lacks. */
function withRootEpochs(rpc: Endpoint): Endpoint {
  return {
    name: rpc.name,
    async call(method, params) {
      const data = String(Object(params[0]).data);
      if (!data.startsWith(AbiFunction.getSelector(rootEpoch)))
        return await rpc.call(method, params);
      const key = developmentRootKey(Number(`0x${data.slice(10)}`));
      return AbiFunction.encodeResult(rootEpoch, ["0x", key, "", `0x${"00".repeat(32)}`]);
    },
  };
}

test("a root is earlier, current, announced or foreign, and unknown without a KMS contract", async () => {
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const kms = await deployKms(anvil);
  await kms.announceRoot(1);
  await kms.activateRoot(1, []);
  await kms.announceRoot(2);
  const rpc = withRootEpochs(createRpcEndpoint(anvil.url, 0, patienceMs));
  const compare = async (address: Address | undefined) =>
    (await compareWithKms(rpc, address, roots)).kmsRoots.map(({ standing }) => standing);

  expect(await compare(kms.address as Address)).toEqual([
    "earlier",
    "current",
    "announced",
    "foreign",
  ]);
  const withoutEpochs = createRpcEndpoint(anvil.url, 0, patienceMs);
  const { kmsRoots } = await compareWithKms(withoutEpochs, kms.address as Address, roots);
  expect(kmsRoots.map(({ standing }) => standing)).toEqual([
    "foreign",
    "current",
    "foreign",
    "foreign",
  ]);
  const unknown = roots.map(() => "unknown");
  expect(await compare(`0x${"12".repeat(20)}`)).toEqual(unknown);
  expect(await compare(undefined)).toEqual(unknown);
});
