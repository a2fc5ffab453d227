/** Checks that there is a token for the next node. If votes own the contract, they have to mint it before. */
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  computeTimelockAddress,
  findDevelopmentGovernance,
  readGovernanceAddresses,
} from "../../contracts/governance.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { openOutbox } from "../../contracts/outbox.ts";
import {
  findProposal,
  formatCallArguments,
  formatProposeCommand,
} from "../../contracts/proposal.ts";
import { encodeMint } from "../../contracts/tokens.ts";
import { ChangeError } from "../../lib/failure.ts";
import { localRpcUrl, nodeName } from "../../target/addresses.ts";
import { formatDataDirOption } from "../../target/runningCluster.ts";
import type { Context } from "../context.ts";

const callTimeoutMs = 5_000;

/** @throws ChangeError with the command that proposes it */
export async function requireToken({ record, layout }: Context): Promise<void> {
  const { basePort, deployment, lastNumber } = record();
  if (deployment === null) throw new ChangeError("there is no contract yet: the cluster starts");
  const { contract } = deployment;
  const rpc = createRpcEndpoint(localRpcUrl(basePort), 0, callTimeoutMs);
  const [{ from: operator }, reader] = [await openOutbox(rpc), membershipReader(rpc, contract)];
  const owner = await reader.owner();
  if (owner === operator || (await reader.spareTokens(operator, 1)).length > 0) return;

  const name = nodeName(lastNumber + 1);
  const data = encodeMint(operator, name);
  const governance = await findDevelopmentGovernance(rpc, contract);
  if (owner !== computeTimelockAddress(governance)) {
    throw new ChangeError(
      `${name} needs a token, which only the contract's owner can mint, ${owner}: ` +
        `expected it to call ${contract} ${formatCallArguments(data)}`,
    );
  }
  const minting = { to: contract, data };
  const { governor } = await readGovernanceAddresses(rpc, governance);
  const proposed = await findProposal(minting, governor, rpc);
  const where = formatDataDirOption(layout);
  const next =
    proposed === null
      ? `Propose it:\n  ${formatProposeCommand([minting], where)}`
      : `That is proposed. To have it done once it is voted for:\n  npx dstack-cluster governance carry ${proposed} --wait${where}`;
  throw new ChangeError(
    `${name} needs a token, which only votes can mint: they own the contract. ${next}\n` +
      "Once that proposal has passed and is executed, run this again",
  );
}
