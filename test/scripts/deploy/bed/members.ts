/**
 * A model of the members. They boot only if the KMS contract allows it in a final block, and they register, vote, admit
 * and remove with real transactions from their own wallets. They act only in `stepMembers`, which the bed calls whenever
 * a command pauses, so a command that does not wait for something does not get it.
 */
import { hash } from "node:crypto";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { createContractCalls } from "../../../../node/src/chain/contract/calls.ts";
import { readRecoveries } from "../../../../node/src/chain/contract/recoveries.ts";
import { bootKey, mandate } from "../../../../node/src/consensus/state/ids.ts";
import { quorumSize } from "../../../../node/src/consensus/state/quorum.ts";
import { decodeResult } from "../../../../node/src/lib/abiDecoding.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import { createNodeContainer } from "../../../../scripts/local/rehearsal/container.ts";
import { decryptEnvironment } from "../../../../scripts/local/rehearsal/environmentKey.ts";
import { findKmsRefusal, requireKeyProvider } from "../../../../scripts/local/rehearsal/kms.ts";
import { applyDefect } from "./badRelease.ts";
import type { BedChain } from "./chain.ts";
import type { ModelCvm, World } from "./world.ts";

export type Model = {
  readonly chain: BedChain;
  readonly kms: Address;
  world: World;
  /** As of the members' last step. */
  roster: Roster;
};

type Seat = {
  readonly slot: number;
  readonly wallet: string;
  readonly bootKey: string;
  readonly departing: boolean;
  readonly revoked: boolean;
};

type Roster = {
  readonly mandate: number;
  /** A slot. */
  readonly leader: number;
  readonly members: readonly Seat[];
  readonly pending: readonly Seat[];
  readonly recoveryCount: number;
};

export const emptyRoster: Roster = {
  mandate: 0,
  leader: 0,
  members: [],
  pending: [],
  recoveryCount: 0,
};
export const gatewayPort = 8_443;
/** Calls with this path are the model's own, and no command's. */
export const modelPath = "/model";

const clusterFunction = AbiFunction.fromAbi(membershipAbi, "cluster");
const pendingFunction = AbiFunction.fromAbi(membershipAbi, "pending");

/** @returns whether anything has changed */
export async function stepMembers(model: Model): Promise<boolean> {
  const { world, chain } = model;
  const { deadHosts } = world.conditions;
  const booting = world.cvms.filter(
    ({ status, machine }) => status === "starting" && !deadHosts.has(machine),
  );
  const hasJoined = join(model);
  for (const cvm of booting) await boot(model, cvm);
  const leader = listJoined(model).find(
    (cvm) => findSeat(model.roster.members, cvm)?.slot === model.roster.leader,
  );
  const hasStopped = applyDefect(world, leader);
  const hasNewBlocks = await chain.finalize();
  if (!hasNewBlocks && !hasJoined && !hasStopped && booting.length === 0) return false;
  model.roster = await readRoster(model);
  await countOutage(model, async () => {
    for (const cvm of world.cvms)
      if (cvm.node !== null && (await findRefusal(model, cvm, "latest")) !== null)
        cvm.node = { ...cvm.node, standing: "lockedOut" };
  });
  for (const cvm of world.cvms) await register(model, cvm);
  await changeRoster(model);
  model.roster = await readRoster(model);
  return true;
}

/** A cluster of one or two members cannot avoid an outage. */
export async function countOutage<Value>(model: Model, act: () => Value): Promise<Awaited<Value>> {
  const wasServing = listServing(model).length > 0 && model.roster.members.length > 2;
  const value = await act();
  if (wasServing && listServing(model).length === 0) model.world.outageCount += 1;
  return value;
}

/** The members that follow a leader or lead. There are none without a quorum. */
export function listJoined({ world, roster }: Model): readonly ModelCvm[] {
  const joined = world.cvms.filter(
    (cvm) => cvm.node?.standing === "joined" && findSeat(roster.members, cvm),
  );
  return roster.mandate > 0 && joined.length >= quorumSize(roster.members.length) ? joined : [];
}

export function listServing(model: Model): readonly ModelCvm[] {
  return model.world.restoredRecovery === model.roster.recoveryCount ? listJoined(model) : [];
}

export function findSeat(seats: readonly Seat[], { identity }: ModelCvm): Seat | undefined {
  return seats.find(({ wallet }) => wallet.toLowerCase() === identity.wallet);
}

async function boot(model: Model, cvm: ModelCvm): Promise<void> {
  const refusal = await findRefusal(model, cvm, "finalized");
  if (refusal !== null) {
    cvm.stop();
    cvm.bootError = `the KMS gives it no keys: ${refusal}`;
    return;
  }
  const { appId, appCompose, encryptedEnv, identity } = cvm;
  requireKeyProvider(appCompose, 0);
  cvm.status = "running";
  cvm.instanceId = identity.instanceId;
  cvm.node = {
    url: `https://${identity.instanceId}-8080s.${cvm.domain}:${gatewayPort}`,
    bootKey: hash("sha256", `${identity.instanceId} ${cvm.bootCount}`),
    environment: createNodeContainer(appCompose, decryptEnvironment(appId, encryptedEnv))
      .environment,
    standing: "booted",
    crashCount: 0,
  };
}

function findRefusal({ chain, kms }: Model, cvm: ModelCvm, blockTag: "latest" | "finalized") {
  const app = { rpc: `${chain.url}${modelPath}`, kms, contract: `0x${cvm.appId}` } as const;
  return findKmsRefusal(
    { ...app, device: cvm.device ?? cvm.machine, osImageHash: cvm.image.hash, blockTag },
    cvm.appCompose,
  );
}

/** A member that has restarted needs a quorum of the others, or else a cold start, which needs all members. */
function join(model: Model): boolean {
  const { world, roster } = model;
  const running = world.cvms.filter(
    (cvm) =>
      ["booted", "joined"].includes(cvm.node?.standing ?? "") && findSeat(roster.members, cvm),
  );
  if (roster.mandate === 0) return false;
  if (listJoined(model).length === 0 && running.length < roster.members.length) return false;
  const waiting = running.filter(({ node }) => node?.standing === "booted");
  for (const cvm of waiting) cvm.node &&= { ...cvm.node, standing: "joined" };
  return waiting.length > 0;
}

async function register(model: Model, cvm: ModelCvm): Promise<void> {
  const { chain, roster } = model;
  const { node, identity } = cvm;
  if (node?.standing !== "booted" || findSeat([...roster.members, ...roster.pending], cvm)) return;
  const { tokenId } = await membershipReader(chain.rpc, `0x${cvm.appId}`).node(identity.wallet);
  if (tokenId === 0n) return;
  if (Number(await chain.rpc.call("eth_getBalance", [identity.wallet, "latest"])) === 0) return;
  await callAs(model, cvm).register(tokenId, {
    instanceId: identity.instanceId,
    bootKey: bootKey(node.bootKey),
    quoteHash: `0x${node.bootKey}`,
    endpoint: node.url,
    peerEndpoint: new URL(node.url).host,
  });
}

/** One change in each step: an election, a removal or an admission. */
async function changeRoster(model: Model): Promise<void> {
  const { world, roster } = model;
  const { members, pending } = roster;
  const current = { mandate: mandate(roster.mandate) };
  const joined = listJoined(model);
  const staying = members.filter(
    (seat) => !seat.departing && !seat.revoked && joined.some((cvm) => findSeat([seat], cvm)),
  );
  const [successor] = staying;
  if (successor === undefined) return;
  const leader = joined.find((cvm) => findSeat(staying, cvm)?.slot === roster.leader);
  if (leader === undefined) {
    const vote = { ...current, successorSlot: successor.slot, noConfidence: true };
    for (const voter of joined.slice(0, quorumSize(members.length)))
      await callAs(model, voter).castVote(vote);
    return;
  }
  const departing = members.find((seat) => seat.revoked || seat.departing);
  if (departing !== undefined && staying.length >= quorumSize(members.length - 1))
    return await callAs(model, leader).remove({ ...current, slot: departing.slot });
  for (const cvm of world.cvms) {
    const seat = findSeat(pending, cvm);
    if (seat === undefined || cvm.node?.standing !== "booted") continue;
    const admission = { ...current, slot: seat.slot, bootKey: bootKey(seat.bootKey.slice(2)) };
    await callAs(model, leader).admit(admission);
    cvm.node = { ...cvm.node, standing: "joined" };
    return;
  }
}

function callAs({ chain }: Model, { appId, identity }: ModelCvm) {
  return createContractCalls(
    ({ data }) =>
      chain.send({ from: identity.wallet, to: `0x${appId}`, data: data as `0x${string}` }),
    identity.proof,
  );
}

async function readRoster({ chain: { rpc }, world }: Model): Promise<Roster> {
  const [first] = world.cvms;
  if (first === undefined) return emptyRoster;
  const to = `0x${first.appId}`;
  const read = async (data: string) =>
    (await rpc.call("eth_call", [{ to, data }, "latest"])) as `0x${string}`;
  const cluster = decodeResult(
    clusterFunction,
    await read(AbiFunction.encodeData(clusterFunction)),
  );
  return {
    ...cluster,
    mandate: Number(cluster.mandate),
    pending: decodeResult(pendingFunction, await read(AbiFunction.encodeData(pendingFunction))),
    recoveryCount: (await readRecoveries(rpc, to)).length,
  };
}
