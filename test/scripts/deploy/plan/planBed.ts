/** A real chain on which tests plan a deployment, and send its steps. */
import * as Hex from "ox/Hex";
import { afterAll, expect } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { encodeMembershipCreation } from "../../../../scripts/deploy/plan/creation.ts";
import { planDeployment } from "../../../../scripts/deploy/plan/plan.ts";
import type { DesiredState, Step } from "../../../../scripts/deploy/plan/planTypes.ts";
import { readChain } from "../../../../scripts/deploy/plan/readChain.ts";
import { sendSteps } from "../../../../scripts/deploy/transactions/sendSteps.ts";
import type { Receipt, Signer } from "../../../../scripts/deploy/transactions/signer.ts";
import type { Address, Bytes32 } from "../../../../scripts/deploymentState/deployment.ts";
import { kmsReader } from "../../../../scripts/deploymentState/kms.ts";
import { startAnvil } from "../../../support/anvil.ts";
import { deployKms } from "../../../support/kms.ts";
import { transact } from "../../../support/membership.ts";
import { patienceMs } from "../../../support/patience.ts";
import { blankDeployment } from "../samples.ts";

export const makeHash = (digits: string): Bytes32 => `0x${digits.repeat(32)}`;
export const makeAddress = (digits: string): Address => `0x${digits.repeat(20)}`;
export const ether = 10n ** 18n;
export const noLog = () => undefined;
const hex = (value: bigint | number) => `0x${value.toString(16)}`;

export async function usePlanBed() {
  const anvil = await startAnvil();
  afterAll(() => anvil.stop());
  const kms = await deployKms(anvil);
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const [owner] = (await anvil.rpc<readonly Address[]>("eth_accounts")) as readonly [Address];

  /** A deployment whose contract does not exist yet. */
  async function createDesiredState(): Promise<DesiredState> {
    const creation = { salt: Hex.random(32), owner };
    const kmsRoot = await kmsReader(rpc, kms.address as Address).root();
    const { contract } = encodeMembershipCreation({ ...creation, kmsRoot, genesisSize: 2 });
    const composeHashes = [makeHash("c1")];
    return {
      composeHashes,
      prune: false,
      despiteSilence: false,
      funds: ether,
      deployment: {
        ...blankDeployment,
        chainId: 31_337,
        kms: kms.address as Address,
        contract,
        creation,
        devices: [makeHash("d1")],
        osImages: [kms.osImageHash as Bytes32],
        composeHashes,
        members: { node1: makeAddress("a1"), node2: null },
        jobBook: true,
        founder: makeAddress("f0"),
      },
    };
  }

  async function planMissingSteps(desired: DesiredState) {
    const code = await anvil.rpc<string>("eth_getCode", [desired.deployment.contract, "latest"]);
    return planDeployment(
      desired,
      await readChain(rpc, desired, { isDeployed: code !== "0x", owner }),
    );
  }

  /** Signs with the chain's own account instead of a keystore. */
  function chainSigner(
    sent: (step: Step, receipt: Receipt) => void = () => undefined,
  ): Pick<Signer, "address" | "send"> {
    return {
      address: owner,
      async send(step) {
        const { to, data, value } = step;
        const receipt = await transact(anvil, { from: owner, to, data, value: hex(value) });
        const { transactionHash: hash, gasUsed, effectiveGasPrice: price } = receipt;
        const paid = { hash, gasUsed: BigInt(gasUsed), price: BigInt(price) };
        sent(step, paid);
        return paid;
      },
    };
  }

  /** Sends all steps, checks the gas that each used, and expects that nothing is left. */
  async function expectCompletePlan(desired: DesiredState, stepCount: number): Promise<void> {
    const { steps, problems } = await planMissingSteps(desired);
    expect(problems).toEqual([]);
    const shares: [string, number][] = [];
    const signer = chainSigner((step, { gasUsed }) => {
      shares.push([step.what, Number(gasUsed) / Number(step.gas)]);
    });
    expect(await sendSteps(rpc, steps, { signer, log: noLog })).toEqual([]);
    expect(shares).toHaveLength(stepCount);
    expect(shares.filter(([, share]) => share > 1 || share < 1 / 3)).toEqual([]);
    expect(await planMissingSteps(desired)).toEqual({
      steps: [],
      delayedTokens: [],
      admissions: ["lend token 2 to node2", "fund node2's wallet"].map((what) =>
        expect.objectContaining({ what }),
      ),
      refusals: [],
      problems: [],
      later: [],
    });
  }

  return {
    anvil,
    kms,
    rpc,
    owner,
    createDesiredState,
    planMissingSteps,
    chainSigner,
    expectCompletePlan,
  };
}
