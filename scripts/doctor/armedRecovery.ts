/**
 * Finds a recovery that waits in the timelock. An operator schedules one early in an outage, because the delay is long.
 * If the old members return, anyone can still execute it. That is read from the chain, whatever the folder says.
 */
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { readNewestBlock } from "../../node/src/chain/contract/contractReader.ts";
import { readRecoveries } from "../../node/src/chain/contract/recoveries.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { decodeData } from "../../node/src/lib/abiDecoding.ts";
import { timelockControllerAbi } from "../contracts/timelockController.ts";
import { formatWayBack } from "../deploy/recovery/recoveryFolder.ts";
import type { Address, Deployment } from "../deploymentState/deployment.ts";
import { type Diagnosis, doubtful, failure, healthy, unjudged } from "../diagnoses/diagnosis.ts";
import { createNodeClient } from "../verify/node.ts";
import { decodeCall } from "../verify/timelock/describeCall.ts";
import { describeCancel, formatTime, isGoverned } from "../verify/timelock/describePending.ts";
import type { PendingOperation, PendingOperations } from "../verify/timelock/pendingTypes.ts";

export type ClusterAccess = {
  /** As the contract lists them. */
  readonly members: readonly { readonly endpoint: string }[];
  readonly timeoutMs: number;
};

const check = "armed recovery";
const declareRecovery = AbiFunction.fromAbi(membershipAbi, "declareRecovery");

/** @throws ChainError, RpcRefusal */
export async function checkArmedRecovery(
  rpc: Endpoint,
  contract: Address,
  pending: PendingOperations,
  cluster: ClusterAccess,
): Promise<readonly Diagnosis[]> {
  const next = (await readRecoveries(rpc, contract)).length + 1;
  const { timestampMs: nowMs } = await readNewestBlock(rpc);
  // The contract refuses a declaration with another number, or after its expiry.
  const armed = pending.operations.filter((operation) =>
    listDeclarations(operation, contract).some(
      ({ number, expiry }) =>
        Number(number) === next && Number(expiry) * 1_000 >= Math.max(nowMs, operation.readyAtMs),
    ),
  );
  if (armed.length === 0) {
    if (isFullyKnown(pending)) return [healthy(check, "the timelock holds none")];
    const remedy = `run \`npx dstack-cluster verify ${contract} --rpc URL\` with an endpoint that serves eth_getProof and old events`;
    return [unjudged(check, "no endpoint shows all calls that wait in the timelock", remedy)];
  }
  const isServing = await isAnyServing(cluster);
  return armed.map((operation) => {
    const time = operation.state === "ready" ? "now" : `from ${formatTime(operation.readyAtMs)} on`;
    const danger = `any account can execute recovery ${next} ${time}, which ends all memberships and goes back to a backup`;
    const cancel = formatCancel(operation, pending);
    return isServing
      ? failure(check, `members serve, but ${danger}`, `unless you want that, ${cancel}`)
      : doubtful(check, `no member was seen to serve, and ${danger}`, `if they return, ${cancel}`);
  });
}

/** Cancelling the operation leaves the folder with the recovery's members, and `deploy` then refuses all else. */
export async function checkPlannedRecovery(
  rpc: Endpoint,
  contract: Address,
  { recovery }: Deployment,
  dir: string,
): Promise<readonly Diagnosis[]> {
  if (recovery?.unfinished === undefined) return [];
  if ((await readRecoveries(rpc, contract)).length >= recovery.number) return [];
  const found = `${dir} describes the planned recovery ${recovery.number}, and not the present members`;
  const remedy = `finish it with \`deploy --recover\`. ${formatWayBack(dir, recovery.unfinished)}`;
  return [doubtful("folder", found, remedy)];
}

export function isFullyKnown({ isComplete, operations }: PendingOperations): boolean {
  return (
    isComplete && operations.every(({ calls, state }) => calls !== null || state === "expired")
  );
}

function listDeclarations({ calls, state }: PendingOperation, contract: Address) {
  if (calls === null || state === "expired") return [];
  return calls
    .filter(({ to, data }) => to === contract && decodeCall([declareRecovery], data) !== null)
    .map(({ data }) => decodeData(declareRecovery, data)[0]);
}

async function isAnyServing({ members, timeoutMs }: ClusterAccess): Promise<boolean> {
  const responses = members.map(({ endpoint }) =>
    createNodeClient(endpoint, timeoutMs).fetchJson(z.unknown(), "/health"),
  );
  return (await Promise.all(responses)).some(({ kind }) => kind === "answer");
}

function formatCancel(operation: PendingOperation, pending: PendingOperations): string {
  const words = describeCancel(operation, pending);
  if (operation.id === null || isGoverned(operation, pending)) return words;
  const data = AbiFunction.encodeData(timelockControllerAbi, "cancel", [operation.id]);
  return `${words}: to ${operation.timelock}, data ${data}`;
}
