/** Decides from the provider's list whether lost members can be replaced, or the cluster needs a recovery. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { membershipReader } from "../../contracts/membership.ts";
import {
  type Address,
  type Deployment,
  type Hosting,
  memberName,
} from "../../deploymentState/deployment.ts";
import {
  adviseReplacement,
  describeLoss,
  findLostMembers,
  type Loss,
  LossError,
  type LostMember,
} from "../cvms/lostMembers.ts";
import { fetchMemberState } from "../cvms/memberState.ts";
import { createOthersObserver } from "../cvms/otherMembers.ts";
import type { Cvm, Provider } from "../cvms/provider.ts";
import type { Member, Rollout } from "../cvms/rollout.ts";
import type { Run } from "../run.ts";

type LossQuery = {
  readonly previous: Deployment | null;
  /** After this run. */
  readonly members: readonly string[];
  readonly placed: Hosting["members"];
  readonly cvms: readonly Cvm[];
  readonly provider: Provider;
};

/**
 * @returns the lost members that this run keeps; null if there are none
 * @throws Error if the members must change, and no quorum is left for that
 */
export async function checkLoss(
  run: Run,
  { previous, members, placed, cvms, provider }: LossQuery,
): Promise<Loss | null> {
  const before = Object.keys(previous?.members ?? {});
  const lost = findLostMembers(before, placed, cvms, provider.name);
  if (previous === null || lost.length === 0) return null;
  const kept = lost.filter(({ name }) => members.includes(name));
  const remedy = await findQuorumRemedy(run, previous, lost);
  if (remedy !== null) {
    const advice = describeLoss(lost, remedy);
    const changesMembers =
      members.length < before.length || members.some((name) => !previous.members[name]);
    if (changesMembers) throw new Error(advice);
    return { members: kept, advice };
  }
  if (kept.length === 0) return null;
  const names = lost.map(({ name }) => name);
  const advice = describeLoss(kept, adviseReplacement(names, members.length));
  return { members: kept, advice };
}

/** A replacement needs a leader, and a quorum that has restarted elects none while it waits for the lost members. */
export async function withPermitAdvice(
  error: LossError,
  plan: { run: Run; previous: Deployment | null; rollout: Rollout; existing: readonly Member[] },
): Promise<LossError> {
  const { loss, contract } = plan.rollout;
  if (!loss || !plan.previous?.hosting?.hasServed || plan.run.recovery) return error;
  const states = [
    ...(await Promise.all(plan.existing.map(({ url }) => fetchMemberState(url)))),
    ...(await plan.rollout.fetchOthers().catch(() => [])).map(({ state }) => state),
  ];
  const waiting = states.filter(({ wallet }) => wallet !== null);
  if (states.some(({ problem }) => problem === null) || waiting.length < quorumSize(states.length))
    return error;
  const names = loss.members.map(({ name }) => name).join(" ");
  return new LossError(
    `the cluster is still down, and can replace nobody while it waits for ${names}. If that loss is permanent, first run ` +
      `\`dstack-cluster permit-cold-start ${names} --contract ${contract}\`, which can lose writes: see docs/operate/recover.md. ` +
      `The loss: ${error.message}`,
  );
}

/** Only a leader removes a member, so such a run would send its transactions and then wait in vain. */
export async function findRemovalWarning(plan: {
  run: Run;
  deployment: { readonly contract: Address; readonly lost: readonly Address[] };
}): Promise<string | null> {
  const { contract, lost } = plan.deployment;
  if (lost.length === 0 || plan.run.recovery) return null;
  const { members } = await membershipReader(plan.run.rpc, contract).membership();
  if (!members.some(({ wallet }) => lost.some((former) => former === wallet))) return null;
  const states = await Promise.all(members.map(({ endpoint }) => fetchMemberState(endpoint)));
  const responding = states.find(({ wallet }) => wallet !== null);
  if (responding === undefined || states.some(({ problem }) => problem === null)) return null;
  return (
    `no member serves now, and a removal needs a leader: ${responding.problem}. If the cluster waits for the member that you ` +
    "remove, first run `dstack-cluster permit-cold-start`, as in docs/operate/recover.md"
  );
}

/** The provider's word alone is no reason for a recovery, so this also asks the members. @returns null if a quorum is left */
async function findQuorumRemedy(
  run: Run,
  { contract, members: wallets, lost: formerWallets }: Deployment,
  lost: readonly LostMember[],
): Promise<string | null> {
  if (contract === null || lost.every(({ name }) => wallets[name] === null)) return null;
  const { mandate, members } = await membershipReader(run.rpc, contract).membership();
  const others = await createOthersObserver(
    run.rpc,
    contract,
  )([...Object.values(wallets), ...formerWallets]);
  const silent = others.filter(({ state }) => state.bootKey === null).map(({ name }) => name);
  const left = members
    .filter(({ wallet }) => !formerWallets.some((former) => former === wallet))
    .filter(({ wallet }) => !lost.some(({ name }) => name === memberName(wallets, wallet)));
  if (mandate === 0 || left.length - silent.length >= quorumSize(members.length)) return null;
  const states = await Promise.all(members.map(({ endpoint }) => fetchMemberState(endpoint)));
  if (states.some(({ problem }) => problem === null)) return null;
  if (left.length < quorumSize(members.length)) return adviseRecovery(run);
  return `first have the holders of ${silent.join(", ")} bring them back with \`dstack-cluster join\`; otherwise ${adviseRecovery(run)}`;
}

function adviseRecovery({ recovery }: Run): string {
  const remedy =
    recovery === undefined
      ? "recover the cluster with --recover and a backup, as in docs/operate/recover.md"
      : `begin another recovery with --recovery-number ${recovery.plan.number}`;
  return `the remaining members are not a quorum, and cannot replace anyone: if the loss is permanent, and no outage of a gateway, ${remedy}`;
}
