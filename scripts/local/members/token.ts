/**
 * Checks that a token is available for the next node. If governance owns the contract, a proposal must mint the token
 * first.
 */
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { localRpcUrl, nodeName } from "../../clusterAccess/addresses.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { openOutbox } from "../../contracts/outbox.ts";
import { formatCallArguments } from "../../contracts/proposal.ts";
import { encodeMint } from "../../contracts/tokens.ts";
import { ChangeError } from "../../lib/failure.ts";
import { optional } from "../../optionalSystems.ts";
import type { Context } from "../context.ts";

const callTimeoutMs = 5_000;

/** @throws ChangeError if no token is available, with the command that proposes minting one */
export async function requireToken({ record, layout }: Context): Promise<void> {
  const { basePort, deployment, lastNumber } = record();
  if (deployment === null)
    throw new ChangeError("there is no contract yet: the cluster is starting");
  const { contract } = deployment;
  const rpc = createRpcEndpoint(localRpcUrl(basePort), 0, callTimeoutMs);
  const [{ from: operator }, reader] = [await openOutbox(rpc), membershipReader(rpc, contract)];
  const owner = await reader.owner();
  if (owner === operator || (await reader.spareTokens(operator, 1)).length > 0) return;

  const name = nodeName(lastNumber + 1);
  const data = encodeMint(operator, name);
  const vote = await optional.loadMintVote?.();
  const nextStep = await vote?.describeVote(rpc, owner, { to: contract, data }, layout);
  if (!nextStep) {
    throw new ChangeError(
      `${name} needs a token, which only the contract's owner can mint, ${owner}: ` +
        `expected it to call ${contract} ${formatCallArguments(data)}`,
    );
  }
  throw new ChangeError(
    `${name} needs a token, which only a governance vote can mint, because governance owns the contract. ${nextStep}\n` +
      "Once that proposal has passed and is executed, run this again",
  );
}
