/**
 * Plans a rotation of the app's key: start a new app epoch, replace each member, and stop accepting the old epoch.
 * Members report their epochs themselves, so the refusals guard against mistakes, and prove nothing.
 */
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { readAppEpochs } from "../../../node/src/chain/contract/appEpochs.ts";
import { contractRevision } from "../../../node/src/chain/contract/version.ts";
import { createViewCalls } from "../../../node/src/chain/contract/viewCalls.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { AppEpochs } from "../../../node/src/runtime/attestation.ts";
import { onlyEpochZero } from "../../../node/src/tee/keyProof.ts";
import { membershipReader, type RegisteredNode } from "../../contracts/membership.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";
import { readMemberNames } from "../../lib/memberNames.ts";
import { openContract } from "../../verify/contract.ts";
import { createNodeClient } from "../../verify/node.ts";
import { type Endpoints, findQuorumProblem } from "../checks/endpointQuorum.ts";
import { gasLimits } from "../transactions/gas.ts";
import type { Step } from "./planTypes.ts";

export const rotationActions = ["start", "finish", "cancel"] as const;
export type RotationAction = (typeof rotationActions)[number];

export type MemberEpoch = { readonly name: string } & (
  | { readonly appEpoch: number }
  /** Why its epoch does not count, and what to do. */
  | { readonly problem: string }
);

export type Rotation = AppEpochs & { readonly members: readonly MemberEpoch[] };

export type RotationPlan =
  { readonly call: Pick<Step, "what" | "data" | "gas"> } | { readonly refusals: readonly string[] };

const responseTimeoutMs = 5_000;
const statusSchema = z.object({
  node: z.object({ appEpoch: z.int().optional() }),
});

/** @throws UsageError if the contract is too old; ChainError, RpcRefusal */
export async function readRotation(rpc: Endpoint, contract: Address): Promise<Rotation> {
  if ((await contractRevision(rpc, contract)) < 2) {
    throw new UsageError(
      `${contract} was deployed before contracts could rotate the app's key: deploy a new one, and copy the data with \`dstack-cluster move\``,
    );
  }
  const epochs = await readEpochs(rpc, contract);
  const { members, pending } = await membershipReader(rpc, contract).membership();
  const names = await readMemberNames(rpc, contract, await openContract([rpc], contract).read());
  const memberEpochs = [...members, ...pending].map((node) =>
    fetchMemberEpoch(node, names.get(node.wallet) ?? `token-${node.tokenId}`),
  );
  return { ...epochs, members: await Promise.all(memberEpochs) };
}

export const phalaEpochProblem =
  "Phala Cloud's API has no key for the environment of an app epoch above 0, so no member could be created or updated";

export async function readEpochs(rpc: Endpoint, contract: Address): Promise<AppEpochs> {
  return (await readAppEpochs(createViewCalls(rpc, contract), "latest")) ?? onlyEpochZero;
}

/**
 * Each step names its epochs by number, so an endpoint that reports earlier ones could have a leaked key accepted again.
 *
 * @param knownEpoch the current epoch according to the owner, in place of a quorum of endpoints
 * @returns why the epochs are not confirmed; null if they are
 */
export async function findEpochProblem(
  endpoints: Endpoints,
  contract: Address,
  epochs: AppEpochs,
  knownEpoch: number | undefined,
): Promise<string | null> {
  const format = ({ oldest, current }: AppEpochs) => `${oldest} to ${current}`;
  const claim = `--rpc reports the app epochs ${format(epochs)}`;
  if (knownEpoch !== undefined) {
    const isKnown = epochs.current === knownEpoch && epochs.oldest >= knownEpoch - 1;
    return isKnown ? null : `${claim}, but --epoch is ${knownEpoch}: check both`;
  }
  const read = async (rpc: Endpoint) => format(await readEpochs(rpc, contract));
  const problem = await findQuorumProblem(endpoints, format(epochs), read);
  const remedy = "expected the deployment's --dir and endpoints that agree, or --epoch";
  return problem === null ? null : `${claim}, ${problem}: ${remedy}`;
}

export function planRotation(action: RotationAction, rotation: Rotation): RotationPlan {
  const { oldest, current } = rotation;
  if ((action === "start") !== (oldest === current)) {
    const refusal =
      action === "start"
        ? `the rotation to app epoch ${current} is still in progress: expected finish or cancel`
        : "no rotation is in progress: expected start";
    return { refusals: [refusal] };
  }
  const refusals = listObstacles(action, rotation);
  if (refusals.length > 0) return { refusals };
  if (action === "start") return toPlan(`start app epoch ${current + 1}`, oldest, current + 1);
  if (action === "finish")
    return toPlan(`accept only keys of app epoch ${current}`, current, current);
  return toPlan(`go back to app epoch ${current - 1}`, oldest, current - 1);
}

/** One sentence for each member that keeps the owner from taking that step. */
export function listObstacles(
  action: RotationAction,
  { current, members }: Rotation,
): readonly string[] {
  return members.flatMap((member) => {
    // A CVM that cannot boot under the new epoch is the usual reason to cancel.
    if ("problem" in member) return action === "cancel" ? [] : `${member.name} ${member.problem}`;
    const { name, appEpoch } = member;
    if (action === "finish" && appEpoch !== current)
      return `${name} has keys of app epoch ${appEpoch}: replace it with a new CVM`;
    if (action === "cancel" && appEpoch === current)
      return `${name} has keys of app epoch ${appEpoch}, and would be refused: finish the rotation, or remove it`;
    return [];
  });
}

function toPlan(what: string, oldest: number, current: number): RotationPlan {
  const data = AbiFunction.encodeData(membershipAbi, "setAppEpochs", [oldest, current]);
  return { call: { what, data, gas: gasLimits.setAppEpochs } };
}

async function fetchMemberEpoch(node: RegisteredNode, name: string): Promise<MemberEpoch> {
  const { endpoint, departing, revoked } = node;
  // It still counts towards the size of a quorum, and may hold secrets that the others have not got yet.
  if (departing || revoked)
    return { name, problem: "is leaving: wait until the leader has removed it" };
  const client = createNodeClient(endpoint, responseTimeoutMs);
  const response = await client.fetchJson(statusSchema, "/status");
  if (response.kind === "none") {
    const problem = `does not report its app epoch (${endpoint} ${response.reason}): start it, or replace it`;
    return { name, problem };
  }
  const { appEpoch } = response.value.node;
  if (appEpoch !== undefined) return { name, appEpoch };
  return {
    name,
    problem: "does not report its app epoch: wait until it has started",
  };
}
