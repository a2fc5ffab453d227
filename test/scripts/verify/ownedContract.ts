/** A real chain, with membership contracts that a timelock owns. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { afterAll } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { factory } from "../../../scripts/contracts/factory.ts";
import { timelockCreation } from "../../../scripts/contracts/plainTimelock.ts";
import { timelockControllerAbi as timelockAbi } from "../../../scripts/contracts/timelockController.ts";
import { checkMinDelay } from "../../../scripts/verify/timelock/checkMinDelay.ts";
import { listPending } from "../../../scripts/verify/timelock/listPending.ts";
import { computeBatchId, toBatch } from "../../../scripts/verify/timelock/operationId.ts";
import { startAnvil } from "../../support/anvil.ts";
import { deployMembership, transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";

export const multisig = "0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266";
export const daySeconds = 86_400;
export const delaySeconds = 2 * daySeconds;
export const hash = Hex.padLeft("0xc1");

export async function useTimelockChain() {
  const anvil = await startAnvil();
  afterAll(() => anvil.stop());
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  await anvil.rpc("anvil_autoImpersonateAccount", [true]);

  async function send(from: string, to: string, data: Hex.Hex): Promise<void> {
    await anvil.rpc("anvil_setBalance", [from, Hex.fromNumber(10n ** 20n)]);
    await transact(anvil, { from, to, data });
  }

  /** @param salt makes a timelock with the known code, at an address that does not prove its constructor */
  async function deployOwned(salt?: Hex.Hex) {
    const deployed = await deployMembership(anvil, {
      kmsRoot: multisig,
      appId: multisig,
      genesisSize: 3,
    });
    const contract = deployed.contract as Hex.Hex;
    const { address: timelock, data } = timelockCreation(salt ?? contract, {
      multisig,
      delaySeconds,
    });
    const offer = (from: string, to: Hex.Hex) =>
      send(from, contract, AbiFunction.encodeData(membershipAbi, "transferOwnership", [to]));
    await send(multisig, factory, data);
    await offer(multisig, timelock);
    await send(timelock, contract, AbiFunction.encodeData(membershipAbi, "acceptOwnership"));
    const list = (...endpoints: Endpoint[]) => listPending(endpoints, { contract });
    return {
      contract,
      timelock,
      list,
      offerTo: (account: Hex.Hex) => offer(timelock, account),
      async schedule(pairs: readonly (readonly [Hex.Hex, Hex.Hex])[], seconds = delaySeconds) {
        const calls = pairs.map(([to, payload]) => ({ to, data: payload, value: 0n }));
        const args = [...toBatch(calls, hash), BigInt(seconds)] as const;
        await send(multisig, timelock, AbiFunction.encodeData(timelockAbi, "scheduleBatch", args));
        return computeBatchId(calls, hash);
      },
      cancel: (id: Hex.Hex) =>
        send(multisig, timelock, AbiFunction.encodeData(timelockAbi, "cancel", [id])),
      findFailures: async (endpoint: Endpoint, ...acknowledged: Hex.Hex[]) =>
        checkMinDelay(await list(endpoint), { seconds: delaySeconds, acknowledged }).failures,
    };
  }

  function storeOperation(timelock: Hex.Hex, id: Hex.Hex, time: number): Promise<unknown> {
    const slot = Hash.keccak256(Hex.concat(id, Hex.padLeft("0x01")));
    return anvil.rpc("anvil_setStorageAt", [timelock, slot, Hex.fromNumber(time, { size: 32 })]);
  }

  return { anvil, rpc, send, deployOwned, storeOperation };
}
