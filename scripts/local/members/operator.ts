/** The operator's calls to the contract: reads, and transactions for the tokens that the operator owns. */
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { localRpcUrl } from "../../clusterAccess/addresses.ts";
import { type MembershipReader, membershipReader } from "../../contracts/membership.ts";
import { type Outbox, openOutbox } from "../../contracts/outbox.ts";
import { retire, takeBack } from "../../contracts/tokens.ts";
import { ChangeError } from "../../lib/failure.ts";
import type { Context } from "../context.ts";
import { blockDelayMs, startTimeoutMs } from "../nodes.ts";

export type Operator = MembershipReader & {
  /**
   * Requests the removal of the token's node, and resolves once the transaction is mined.
   * @throws Error with the reason if it is rejected
   */
  retire(tokenId: bigint): Promise<void>;
  takeBack(tokenId: bigint): Promise<void>;
};

const callTimeoutMs = 5_000;

export function createOperator(context: Context): Operator {
  const { basePort, deployment } = context.record();
  if (deployment === null)
    throw new ChangeError("there is no contract yet: the cluster is starting");
  const { contract } = deployment;
  const rpc = createRpcEndpoint(localRpcUrl(basePort), 0, callTimeoutMs);
  const sendAndWait = async (sendTransactions: (outbox: Outbox) => Promise<void>) => {
    const outbox = await openOutbox(rpc);
    await sendTransactions(outbox);
    await outbox.waitUntilMined(startTimeoutMs + blockDelayMs(context));
  };
  return {
    ...membershipReader(rpc, contract),
    retire: (tokenId) => sendAndWait((outbox) => retire(outbox, contract, tokenId)),
    takeBack: (tokenId) => sendAndWait((outbox) => takeBack(outbox, contract, tokenId)),
  };
}
