/** The stand-in for an app's dstack contract, on a development chain. */
import * as AbiConstructor from "ox/AbiConstructor";
import * as AbiFunction from "ox/AbiFunction";
import {
  developmentAppAbi,
  developmentAppBytecode,
} from "../../scripts/contracts/developmentApp.ts";
import type { Anvil } from "./anvil.ts";
import { transact } from "./membership.ts";

export type AppContract = {
  /** Hex without 0x. */
  readonly appId: string;
  readonly owner: string;
  /** @param composeHash without 0x */
  send(method: "addComposeHash" | "removeComposeHash", composeHash: string): Promise<void>;
};

/** Its owner is the chain's second account, so not the cluster's owner. */
export async function deployAppContract(anvil: Anvil): Promise<AppContract> {
  const [, owner = "0x"] = await anvil.rpc<readonly `0x${string}`[]>("eth_accounts");
  const creation = AbiConstructor.encode(AbiConstructor.fromAbi(developmentAppAbi), {
    bytecode: developmentAppBytecode,
    args: [owner],
  });
  const { contractAddress: to } = await transact(anvil, { from: owner, data: creation });
  if (to === null) throw new Error("the contract was not created");
  return {
    appId: to.slice(2),
    owner: owner.toLowerCase(),
    async send(method, composeHash) {
      const data = AbiFunction.encodeData(AbiFunction.fromAbi(developmentAppAbi, method), [
        `0x${composeHash}`,
      ]);
      await transact(anvil, { from: owner, to, data });
    },
  };
}
