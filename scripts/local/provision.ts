/** The set-up step of a start: deploys or finds the contract, and reads each node's state in it. */

import { localRpcUrl, nodeName } from "../clusterAccess/addresses.ts";
import { guestSocket } from "../clusterAccess/layout.ts";
import type { ClusterRecord, RecordedNode } from "../clusterAccess/record.ts";
import { describeError, StartError } from "../lib/failure.ts";
import type { Deployment, SetUp, SetUpRequest } from "./chain/setup.ts";
import type { Context } from "./context.ts";
import { blockDelayMs, startTimeoutMs } from "./nodes.ts";

export type Provision = {
  readonly deployment: NonNullable<ClusterRecord["deployment"]>;
  readonly contracts: Deployment["contracts"];
  readonly nodes: readonly NodeAtStart[];
};

export type NodeAtStart = RecordedNode & {
  /** The node's standing in the contract before this start. */
  readonly before: Deployment["nodes"][number]["before"]["standing"];
};

/**
 * Makes the chain ready for the recorded nodes, and records their wallets.
 *
 * @throws StartError
 */
export async function provision(context: Context, setUp: SetUp): Promise<Provision> {
  const {
    chainId,
    contract,
    contracts,
    appId,
    deployed,
    nodes: setUpNodes,
  } = await runSetUp(context, setUp);
  const deployment = { chainId, contract, appId };
  const nodes = context.record().nodes.map((node, position): NodeAtStart => {
    // The set-up returns the nodes in the same order as the record.
    const { wallet = null, before } = setUpNodes[position] ?? {};
    return { ...node, wallet, before: before?.standing ?? "none" };
  });
  const recorded = nodes.map(({ number, wallet, leaving }) => ({ number, wallet, leaving }));
  await context.update({ deployment, contracts, nodes: recorded });
  const outcome = deployed
    ? "deployed, with funds and tokens for the members"
    : "found, with its members";
  context.report(`contract   ${contract} ${outcome}`);
  return { deployment, contracts, nodes };
}

async function runSetUp(context: Context, setUp: SetUp): Promise<Deployment> {
  const { deployment } = context.record();
  try {
    return await setUp(buildSetUpRequest(context));
  } catch (error) {
    const remedy = deployment === null ? "" : "; --fresh starts over without the data";
    throw new StartError(`set-up: ${describeError(error)}${remedy}`, { cause: error });
  }
}

function buildSetUpRequest(context: Context): SetUpRequest {
  const { socketDir, basePort, deployment, nodes } = context.record();
  const names = nodes.map(({ number }) => nodeName(number));
  return {
    rpcUrl: localRpcUrl(basePort),
    agents: names.map((name) => ({ name, endpoint: guestSocket(socketDir, name) })),
    contract: deployment?.contract ?? null,
    timeoutMs: startTimeoutMs + blockDelayMs(context),
  };
}
