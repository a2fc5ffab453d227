/** Decides which outdated member restarts next, and when the cluster can spare it. updateMember.ts restarts it. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { printLine } from "../../lib/terminal.ts";
import {
  awaitMember,
  createBootError,
  findCvmProblem,
  requireStart,
  startMsMax,
} from "./awaitMember.ts";
import { findRestartObstacle } from "./memberState.ts";
import { type Cluster, isServing, type Observed, observeCluster } from "./observeCluster.ts";
import type { OtherMember } from "./otherMembers.ts";
import type { Image } from "./provider.ts";
import { listMembers, type Member, type Placed, type Rollout } from "./rollout.ts";
import { adviseOnOthers, createAdvice } from "./rolloutAdvice.ts";
import { changeImage, updateMember } from "./updateMember.ts";
import { HopelessError, waitUntilSolved } from "./wait.ts";

/** Another holder may be restarting its member. */
const otherMemberMsMax = 60_000;

/**
 * Restarts the outdated members one at a time: first those that do not serve anyway, and the leader last.
 *
 * @param imageChanges by the members' names. The image changes before the file, because the old image may no longer boot.
 */
export async function updateMembers(
  rollout: Rollout,
  placed: Placed,
  imageChanges: ReadonlyMap<string, Image> = new Map(),
): Promise<void> {
  const images = new Map(imageChanges);
  const mustRestart = ({ name, isOutdated }: Member) => isOutdated || images.has(name);
  for (;;) {
    const members = await listMembers(rollout, placed);
    if (!members.some(mustRestart)) return;
    // A stopped run may have left a member down, and then no other one could restart.
    for (const member of members)
      if (member.cvm.state === "stopped" && !mustRestart(member))
        await rollout.provider.start(member.cvm);
    const startedMs = performance.now();
    // It starts again for each member: the one that has just restarted may yet join others that only this machine misses.
    let servedMs = startedMs;
    let next: Member | undefined;
    let canRejoin = true;
    let silent: readonly string[] = [];
    const advice = createAdvice(rollout, placed, () => silent);
    await waitUntilSolved({ subject: "the next member to restart", ...advice }, async () => {
      const cluster = await observeCluster(rollout, placed);
      const { own } = cluster;
      if (isServing(cluster)) servedMs = performance.now();
      // A CVM on a dead host cannot restart, and must not keep the others from their repair.
      const rank = (one: Observed) =>
        one.member.cvm.state === "unreachable" && !isServing(cluster) ? 4 : rankForRestart(one);
      next = own
        .filter(({ member }) => mustRestart(member))
        .toSorted((a, b) => rank(a) - rank(b))[0]?.member;
      if (next === undefined) return null;
      silent = own.filter(({ state }) => state.bootKey === null).map(({ member }) => member.name);
      for (const { member } of own) {
        const problem = findCvmProblem(rollout, member, startedMs);
        if (problem !== null && member === next) return `${next.name} is next, but ${problem}`;
      }
      canRejoin = isServing(cluster) && !isQuorumBlind(cluster);
      if (needsColdStart(cluster)) {
        printLine(
          "  The old members cannot read the chain, so they cannot accept the new file. Writes pause until all have restarted.",
        );
        return null;
      }
      const states = listRestartStates(cluster, mustRestart);
      const obstacle = findRestartObstacle(next.name, states, performance.now() - servedMs);
      if (obstacle === null) {
        if (!isServing(cluster)) printLine("  No member serves, so there is none to wait for.");
        return null;
      }
      for (const other of own) requireStart(rollout, other);
      // This run has started these, so their errors are new.
      const failed = own.find(
        ({ member }) =>
          member.cvm.state === "stopped" && member.cvm.bootError !== null && !mustRestart(member),
      );
      if (failed !== undefined && performance.now() - startedMs >= startMsMax)
        throw createBootError(failed.member);
      const problem = `${next.name} is next, but ${obstacle}`;
      const blocking = findBlockingOthers(cluster);
      if (blocking.length > 0 && performance.now() - startedMs >= otherMemberMsMax)
        throw new HopelessError(`${problem}; ${adviseOnOthers(rollout, blocking)}`);
      return problem;
    });
    if (next === undefined) return;
    const image = images.get(next.name);
    images.delete(next.name);
    printLine(`  ${next.name} restarts${image === undefined ? "" : ` with ${image.name}`}`);
    await (image === undefined
      ? updateMember(rollout, placed, next)
      : changeImage(rollout, placed, next, image));
    if (canRejoin) await awaitRejoin(rollout, placed, next.name);
  }
}

function listRestartStates(
  { own, others }: Cluster,
  mustRestart: (member: Member) => boolean,
): Parameters<typeof findRestartObstacle>[1] {
  return new Map([
    ...own.map(
      ({ member, state }) => [member.name, { ...state, isOutdated: mustRestart(member) }] as const,
    ),
    // Only a member that is up to date shows by its silence that the network may be at fault.
    ...others.map(({ name, tokenId, state }) => {
      const label = `${name} (token ${tokenId}), a member that this folder does not list,`;
      return [label, { ...state, isOutdated: true, isForeign: true }] as const;
    }),
  ]);
}

/** This run can do nothing for these. But it waits for its own members, and for the removal of one that is leaving. */
function findBlockingOthers({ own, others }: Cluster): readonly OtherMember[] {
  if (own.some(({ state }) => state.problem !== null)) return [];
  if (others.some(({ departing, revoked }) => departing || revoked)) return [];
  return others.filter(({ state }) => state.problem !== null);
}

/** The old version may stop the others meanwhile. Then nobody can let the member rejoin until they have restarted too. */
async function awaitRejoin(rollout: Rollout, placed: Placed, name: string): Promise<void> {
  const { state } = await awaitMember(rollout, placed, name, async (_, state) => {
    if (state.problem === null || state.bootKey === null || state.cannotStart) return state.problem;
    return isServing(await observeCluster(rollout, placed)) ? state.problem : null;
  });
  if (state.problem === null) printLine(`  ${name} is healthy again`);
}

/** A member that hangs or keeps exiting goes first, because a cold start would wait for it. */
function rankForRestart({ state }: Observed): number {
  if (state.bootKey === null || state.cannotStart) return 0;
  if (state.problem !== null) return 1;
  return state.isLeader ? 3 : 2;
}

/** Such a quorum cannot learn that the contract allows the new file, so no restarted member can rejoin. */
function isQuorumBlind({ own, others }: Cluster): boolean {
  const old = [...own.filter(({ member }) => member.hasOtherFile), ...others];
  const blind = old.filter(({ state }) => state.chain === "lost");
  return blind.length >= quorumSize(own.length + others.length);
}

/**
 * Endpoints that are gone for good can only be replaced by a cold start. The serving members restart only once another
 * one has shown that the new endpoints work, and while all are there for that cold start.
 */
function needsColdStart(cluster: Cluster): boolean {
  const { own, others } = cluster;
  const isReady = ({ member, state }: Observed) =>
    member.hasOtherFile ? state.problem === null : state.chain === "read";
  const hasTried =
    own.some(({ member }) => !member.hasOtherFile) ||
    others.some(({ state }) => state.chain === "read");
  const areOthersReady = others.every(
    ({ state }) => state.problem === null || state.chain === "read",
  );
  return isQuorumBlind(cluster) && hasTried && own.every(isReady) && areOthersReady;
}
