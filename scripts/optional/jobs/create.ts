/** Creates contracts through the CREATE2 factory, at addresses that are derived from their code. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type Creation, factory } from "../../contracts/factory.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { Account } from "./account.ts";

/**
 * Does nothing if the contract exists.
 * @param contractName a human-readable name, such as "reputation book"
 */
export async function createContract(
  { account, rpc }: { readonly account: Account; readonly rpc: Endpoint },
  contractName: string,
  { address, data }: Creation,
): Promise<void> {
  const hasCode = async (account: `0x${string}`) =>
    (await createViemActions(rpc).getCode({ address: account })) !== undefined;
  if (await hasCode(address)) return;
  if (!(await hasCode(factory))) {
    throw new Error(`this chain has no contract at ${factory}: expected the usual factory`);
  }
  await account.send(`create the ${contractName}`, { to: factory, data });
}
