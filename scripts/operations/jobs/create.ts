/** Creates contracts at addresses that follow from their content. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type Creation, factory } from "../../contracts/factory.ts";
import { viemAt } from "../../lib/viem.ts";
import type { Account } from "./account.ts";

/** Does nothing if the contract exists. @param what a name for people, such as "reputation book" */
export async function createContract(
  { account, rpc }: { readonly account: Account; readonly rpc: Endpoint },
  what: string,
  { address, data }: Creation,
): Promise<void> {
  const hasCode = async (account: `0x${string}`) =>
    (await viemAt(rpc).getCode({ address: account })) !== undefined;
  if (await hasCode(address)) return;
  if (!(await hasCode(factory))) {
    throw new Error(`this chain has no contract at ${factory}: expected the usual factory`);
  }
  await account.send(`create the ${what}`, { to: factory, data });
}
