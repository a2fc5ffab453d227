/** The operator's calls to the contract: its reads, and its requests with the tokens it holds. */
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type MembershipReader, membershipReader } from "../../contracts/membership.ts";
import { type Outbox, openOutbox } from "../../contracts/outbox.ts";
import { retire, takeBack } from "../../contracts/tokens.ts";
import { ChangeError } from "../../lib/failure.ts";
import { localRpcUrl } from "../../target/addresses.ts";
import type { Context } from "../context.ts";
import { blockDelayMs, startTimeoutMs } from "../nodes.ts";

export type Operator = MembershipReader & {
  /** Resolves once it is mined. @throws Error saying why it was refused */
  retire(tokenId: bigint): Promise<void>;
  takeBack(tokenId: bigint): Promise<void>;
};

const callTimeoutMs = 5_000;

export function createOperator(context: Context): Operator {
  const { basePort, deployment } = context.record();
  if (deployment === null) throw new ChangeError("there is no contract yet: the cluster starts");
  const { contract } = deployment;
  const rpc = createRpcEndpoint(localRpcUrl(basePort), 0, callTimeoutMs);
  const sendAndWait = async (act: (outbox: Outbox) => Promise<void>) => {
    const outbox = await openOutbox(rpc);
    await act(outbox);
    await outbox.settled(startTimeoutMs + blockDelayMs(context));
  };
  return {
    ...membershipReader(rpc, contract),
    retire: (tokenId) => sendAndWait((outbox) => retire(outbox, contract, tokenId)),
    takeBack: (tokenId) => sendAndWait((outbox) => takeBack(outbox, contract, tokenId)),
  };
}
