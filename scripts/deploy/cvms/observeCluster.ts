/** Fetches the states of all members during a rollout, including those that others run, and finds whether any serves. */
import { downAfterMs, fetchMemberState, type MemberState } from "./memberState.ts";
import type { OtherMember } from "./otherMembers.ts";
import { listMembers, type Member, type Placed, type Rollout } from "./rollout.ts";
import { waitUntilSolved } from "./wait.ts";

export type Observed = { readonly member: Member; readonly state: MemberState };
export type Cluster = {
  readonly own: readonly Observed[];
  readonly others: readonly OtherMember[];
};

export async function observeCluster(rollout: Rollout, placed: Placed): Promise<Cluster> {
  const [own, others] = await Promise.all([observeMembers(rollout, placed), rollout.fetchOthers()]);
  return { own, others };
}

async function observeMembers(rollout: Rollout, placed: Placed): Promise<readonly Observed[]> {
  return await Promise.all(
    (await listMembers(rollout, placed)).map(async (member) => {
      const state = await fetchMemberState(member.url);
      // A daemon of the old version may fail at all members, so waiting for their health would block its repair.
      const own = member.isOutdated && state.hasFailingDaemon ? null : state.problem;
      const problem = member.cvm.state === "running" ? own : `its CVM is ${member.cvm.state}`;
      return { member, state: { ...state, problem } };
    }),
  );
}

/** @returns the states of the folder's members, if no member of the contract serves for longer than an election takes */
export async function observeOutage(
  rollout: Rollout,
  placed: Placed,
): Promise<readonly MemberState[] | null> {
  const sinceMs = performance.now();
  let cluster: Cluster = { own: [], others: [] };
  await waitUntilSolved("the cluster", async () => {
    cluster = await observeCluster(rollout, placed);
    const isDecided = isServing(cluster) || performance.now() - sinceMs >= downAfterMs;
    return isDecided ? null : "no member serves";
  });
  return isServing(cluster) ? null : cluster.own.map(({ state }) => state);
}

export function isServing({ own, others }: Cluster): boolean {
  return [...own, ...others].some(({ state }) => state.problem === null);
}
