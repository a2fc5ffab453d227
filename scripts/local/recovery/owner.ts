/** Acts as the owner of a local cluster's contract, for a drill. */
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { localRpcUrl } from "../../clusterAccess/addresses.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { type Outbox, openOutbox } from "../../contracts/outbox.ts";
import { StartError } from "../../lib/failure.ts";
import type { Context } from "../context.ts";
import { blockDelayMs, startTimeoutMs } from "../nodes.ts";

const callTimeoutMs = 10_000;
const gasFunds = `0x${(10n ** 20n).toString(16)}`;

export function openLocalContract({ record }: Context): {
  readonly rpc: Endpoint;
  readonly contract: string;
} {
  const { basePort, deployment } = record();
  if (deployment === null) throw new StartError("there is no contract yet: run the set-up first");
  const rpc = createRpcEndpoint(localRpcUrl(basePort), 0, callTimeoutMs);
  return { rpc, contract: deployment.contract };
}

/**
 * Resolves once the transactions are mined. The local chain runs only with its cluster, so governance could not vote
 * after a loss. If the operator has given the contract away, anvil therefore sends them in the owner's name.
 */
export async function sendAsOwner(
  context: Context,
  send: (outbox: Outbox) => Promise<unknown>,
): Promise<void> {
  const { rpc, contract } = openLocalContract(context);
  const owner = await membershipReader(rpc, contract).owner();

  async function sendAndWait(): Promise<void> {
    const outbox = await openOutbox(rpc, owner);
    await send(outbox);
    await outbox.waitUntilMined(startTimeoutMs + blockDelayMs(context));
  }

  if (owner === (await openOutbox(rpc)).from) return await sendAndWait();
  context.report(`recovery   the drill acts as the owner ${owner}, without its vote or delay`);
  const balance = await rpc.call("eth_getBalance", [owner, "latest"]);
  await rpc.call("anvil_impersonateAccount", [owner]);
  await rpc.call("anvil_setBalance", [owner, gasFunds]);
  try {
    await sendAndWait();
  } finally {
    await rpc.call("anvil_setBalance", [owner, balance]);
    await rpc.call("anvil_stopImpersonatingAccount", [owner]);
  }
}
