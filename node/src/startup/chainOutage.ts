/** Connects the parts that keep workloads served while this member cannot read the chain (protocol.md, 14.6 and 14.7). */
import type { ClusterChain } from "../chain/chain.ts";
import { listUnrecorded, unrecordedMax } from "../consensus/state/elections.ts";
import type { Boot, MemberId } from "../consensus/state/ids.ts";
import { repeat } from "../lib/ticker.ts";
import { leads } from "../runtime/calls/currentLeader.ts";
import { createBlindLeaderCheck } from "../runtime/contract/blindLeader.ts";
import {
  type MemberReads,
  readsService,
  trackMemberReads,
} from "../runtime/contract/memberReads.ts";
import { createWorkloadReads, type WorkloadReads } from "../runtime/contract/workloadReads.ts";
import type { Member } from "../runtime/memberTypes.ts";
import { canReadChain } from "../runtime/nodeState.ts";
import type { NodeContext } from "./nodeContext.ts";
import type { Knowledge } from "./storedView.ts";

export type SharedReads = WorkloadReads & Pick<MemberReads, "encodeOwn">;

const sweepMs = 1_000;
const responseMsMax = 5_000;
const nowMs = () => performance.now();

export function prepareForChainOutages(
  { config, nodeState, log, signal }: NodeContext,
  { readAdmission, readVersionStatus }: ClusterChain,
  member: Member,
  { admissions }: Knowledge,
): SharedReads {
  const { chainView, grants, borrowGrants } = member;
  const own = { chainView, canReadChain: () => canReadChain(nodeState), nowMs };
  const reads = createWorkloadReads({
    readAdmission,
    readVersionStatus,
    admissions,
    chainPollMs: config.chainPollMs,
    graceMs: config.chainGraceMs,
    canReadChain: own.canReadChain,
    clockMs: nowMs,
  });
  const { encodeOwn, listPeerReads, sweep } = trackMemberReads({
    ...own,
    ...reads,
    grants,
    borrowGrants,
    listPeers: () => listPeers(member),
    request: (to) => requestReads(member, to),
  });
  const checkLeader = createBlindLeaderCheck({
    ...own,
    listPeerReads,
    isGraceOver: () => member.describeEndedGrace() !== null,
    handOver: (successor) => handOver(member, successor),
    log: log.child({ part: "chain" }),
  });
  if (!signal.aborted) {
    const stop = repeat(sweepMs, () => void Promise.all([sweep(), checkLeader()]));
    signal.addEventListener("abort", stop, { once: true });
  }
  return { ...reads, encodeOwn };
}

function listPeers({ runner, chainView }: Member): readonly Boot[] {
  const members = chainView()?.view.members.filter(({ revoked }) => !revoked) ?? [];
  return [...runner.replica().peers.values()]
    .filter(({ connected, boot }) => connected && members.some(({ id }) => id === boot.member))
    .map(({ boot }) => boot);
}

async function requestReads({ peers }: Member, to: Boot): Promise<Uint8Array | null> {
  const request = { kind: "service", service: readsService, payload: new Uint8Array() } as const;
  const response = await peers()?.request(to, request, responseMsMax);
  return response?.kind === "service" ? response.answer : null;
}

async function handOver({ runner, stepDown }: Member, successor: MemberId): Promise<boolean> {
  const replica = runner.replica();
  // This must not use up the elections that a failed leader needs.
  const hasElectionsLeft = listUnrecorded(replica.elections).length < unrecordedMax / 2;
  return leads(replica) && hasElectionsLeft && (await stepDown(0, successor));
}
