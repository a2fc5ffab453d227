/**
 * Brings the CVMs to the deployment's state. Each step asks the provider and the members first, so a run that was
 * stopped goes on where it was.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { printLine } from "../../lib/terminal.ts";
import { type Address, type Bytes32, fileNames, type Hosting } from "../deploy/deployment.ts";
import { parseAppCompose } from "../release/composeHash.ts";
import { findChangedFields } from "../release/providerFile.ts";
import { forgetBoot, hasBootedWith, recordBoot } from "./bootRecords.ts";
import {
  adviseReplacement,
  describeLoss,
  findLostMembers,
  type Loss,
  LossError,
} from "./lostMembers.ts";
import { recordAddress } from "./memberAddresses.ts";
import {
  buildEnvironment,
  buildMemberUrl,
  type EnvironmentSource,
  writeEnvironment,
} from "./memberEnvironment.ts";
import {
  downAfterMs,
  fetchMemberState,
  findRestartObstacle,
  type MemberState,
} from "./memberState.ts";
import { withOtherMachines } from "./offers.ts";
import type { OtherMember } from "./otherMembers.ts";
import { claimCvms } from "./placement.ts";
import type { App, Cvm, Image, Machine, Placement, Provider } from "./provider.ts";
import { HopelessError, waitUntilSolved } from "./wait.ts";

export type Rollout = App &
  EnvironmentSource & {
    readonly provider: Provider;
    readonly machines: readonly Machine[];
    /** The gateway of a member whose CVM and machine name none. */
    readonly gateway: string;
    /** The contract's members that are not among `members`. */
    readonly fetchOthers: () => Promise<readonly OtherMember[]>;
    /** Advice for the operator if these members block a restart. */
    readonly adviseOnOthers?: (unhealthy: readonly OtherMember[]) => string;
    /** How to replace a silent member, if not with `deploy`. */
    readonly replacementAdvice?: string;
    readonly loss?: Loss | null;
    readonly retiredHashes?: readonly Bytes32[];
    /** How to return to the earlier release, while an upgrade is under way. */
    readonly wayBack?: string | null;
  };

type Placed = Hosting["members"];
type MemberSource = Omit<Rollout, "appCompose" | "owner" | "kmsRoot" | "fetchOthers">;
type LocatedMember = Omit<Member, "isOutdated">;

/** A provider may go on reporting a CVM as stopped for this long after it was started. */
const startMsMax = 20_000;
/** An earlier run may have restarted a CVM, whose guest then needs this long to respond. */
const unreachableMsMax = 60_000;
/** Another holder may be restarting its member. */
const otherMemberMsMax = 60_000;
/** A request for a CVM that has had no effect after this time counts as lost. */
const requestMsMax = 120_000;

export type Member = {
  readonly name: string;
  readonly cvm: Cvm;
  readonly variables: Readonly<Record<string, string>>;
  /** null until its CVM has booted. */
  readonly url: string | null;
  /** Whether its CVM can only be replaced, and must not restart: see kmsPin.ts. */
  readonly isRetired: boolean;
  readonly hasOtherFile: boolean;
  /** Whether its CVM lacks the present file or environment. */
  readonly isOutdated: boolean;
};

/** The members that have a CVM. @throws HopelessError if the provider no longer has one of these CVMs */
export async function listMembers(
  rollout: MemberSource,
  placed: Placed,
): Promise<readonly Member[]> {
  const located = await locateMembers(rollout, placed);
  return await Promise.all(located.map((member) => compareMember(rollout, member)));
}

/** This may ask the member, and compute the slow fingerprint of its secrets. */
async function compareMember(rollout: MemberSource, member: LocatedMember): Promise<Member> {
  const { name, variables, url, isRetired, hasOtherFile } = member;
  const isOutdated =
    !isRetired && (hasOtherFile || !(await hasBootedWith(rollout, name, variables, url)));
  return { ...member, isOutdated };
}

async function locateMembers(
  rollout: MemberSource,
  placed: Placed,
): Promise<readonly LocatedMember[]> {
  const { provider, contract, composeHash, machines } = rollout;
  const names = rollout.members.filter((name) => (placed[name]?.cvm ?? null) !== null);
  const cvms = names.length === 0 ? [] : await provider.listCvms(contract);
  return await Promise.all(
    names.map(async (name) => {
      const cvm = cvms.find(({ id }) => id === placed[name]?.cvm);
      if (cvm === undefined) {
        const { loss } = rollout;
        if (loss?.members.some((lost) => lost.name === name)) throw new LossError(loss.advice);
        const lost = findLostMembers([name], placed, cvms, provider.name);
        throw new LossError(describeLoss(lost, adviseReplacement([name], rollout.members.length)));
      }
      const gateway =
        cvm.gateway ?? machines.find((one) => one.name === cvm.machine)?.gateway ?? rollout.gateway;
      const variables = await buildEnvironment(rollout, name, gateway);
      const url =
        cvm.instanceId === null ? null : buildMemberUrl(variables, contract, cvm.instanceId);
      const isRetired = rollout.retiredHashes?.includes(cvm.composeHash) ?? false;
      const hasOtherFile = !isRetired && cvm.composeHash !== composeHash;
      return { name, cvm, variables, url, isRetired, hasOtherFile };
    }),
  );
}

/** @param save stores the members' places, which change before and after the request */
export async function createCvm(
  rollout: Rollout,
  placed: Placed,
  placement: Placement,
  save: (placed: Placed) => Promise<void>,
): Promise<void> {
  const { provider, contract, dir, members } = rollout;
  const { member, machine } = placement;
  let claimed = placed;
  const isListed = async () => {
    claimed = claimCvms(placed, await provider.listCvms(contract), members);
    return claimed[member]?.cvm !== null;
  };
  // A provider may still carry out a request whose response was lost, and would take a second one for another CVM.
  const { requestedMs = 0 } = placed[member] ?? {};
  await waitUntilSolved(member, async () => {
    const isOver = Math.abs(Date.now() - requestedMs) >= requestMsMax;
    return (await isListed()) || isOver ? null : "an earlier request for its CVM may still succeed";
  });
  if (claimed[member]?.cvm === null) {
    const variables = await buildEnvironment(rollout, member, machine.gateway);
    await writeEnvironment(dir, member, variables);
    await recordBoot(rollout, member, variables);
    const beforeRequest = () =>
      save({ ...claimed, [member]: { machine: machine.name, cvm: null, requestedMs: Date.now() } });
    await provider.create(rollout, placement, beforeRequest).catch((cause: unknown) => {
      throw withOtherMachines(cause, placement, rollout.machines);
    });
    await waitUntilSolved(member, async () =>
      (await isListed()) ? null : `its new CVM is not listed on ${machine.name}`,
    );
  }
  await save(claimed);
  printLine(`  ${member} has the CVM ${claimed[member]?.cvm} on ${machine.name}`);
}

/** Waits until a member that is not admitted yet runs with its present environment. */
export async function awaitWallet(
  rollout: Rollout,
  placed: Placed,
  name: string,
): Promise<{ url: string; wallet: Address }> {
  const booted = await awaitMember(rollout, placed, name, ({ url }) =>
    url === null ? "its CVM boots" : null,
  );
  // Phala Cloud names a CVM's gateway only once the CVM exists, and starts a further one with the others' file.
  if (booted.member.isOutdated) await updateMember(rollout, placed, booted.member);
  await requireReleaseFile(rollout, name, booted.member.cvm);
  const { url, wallet } = await awaitResponse(rollout, placed, name);
  printLine(`  ${name} runs at ${url}, with the wallet ${wallet}`);
  return { url, wallet };
}

/** Waits until the member's node reports its wallet. It need not serve. */
export async function awaitResponse(
  rollout: Rollout,
  placed: Placed,
  name: string,
): Promise<{ url: string; wallet: Address }> {
  const { member, state } = await awaitMember(rollout, placed, name, (_, { wallet, problem }) =>
    wallet === null ? (problem ?? "it has no wallet yet") : null,
  );
  return { url: member.url as string, wallet: state.wallet as Address };
}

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
      if (obstacle === null) return null;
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

function adviseOnOthers(
  rollout: Pick<Rollout, "adviseOnOthers">,
  down: readonly OtherMember[],
): string {
  const repair = `whoever runs ${down.map(({ name }) => name).join(", ")} must repair that, which a holder does with \`dstack-cluster join\``;
  return [repair, rollout.adviseOnOthers?.(down)].filter(Boolean).join(", or ");
}

/** The old version may stop the others meanwhile. Then nobody can let the member rejoin until they have restarted too. */
async function awaitRejoin(rollout: Rollout, placed: Placed, name: string): Promise<void> {
  const { state } = await awaitMember(rollout, placed, name, async (_, state) => {
    if (state.problem === null || state.bootKey === null || state.cannotStart) return state.problem;
    return isServing(await observeCluster(rollout, placed)) ? state.problem : null;
  });
  if (state.problem === null) printLine(`  ${name} is healthy again`);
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

type Observed = { readonly member: Member; readonly state: MemberState };
type Cluster = { readonly own: readonly Observed[]; readonly others: readonly OtherMember[] };

function isServing({ own, others }: Cluster): boolean {
  return [...own, ...others].some(({ state }) => state.problem === null);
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

async function observeCluster(rollout: Rollout, placed: Placed): Promise<Cluster> {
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

/** The old process may serve on for a while after the provider has accepted the update, so this waits for a new one. */
export async function updateMember(
  rollout: Rollout,
  placed: Placed,
  { name, cvm, url, variables }: Member,
): Promise<void> {
  await awaitSettledCvm(rollout, name, cvm);
  const before = await fetchMemberState(url);
  await writeEnvironment(rollout.dir, name, variables);
  // So a run that is killed from then on does not make the next one restart the member again.
  const beforeRestart = async () => {
    if (before.bootKey !== null) await recordBoot(rollout, name, variables, before.bootKey);
  };
  try {
    await rollout.provider.update(rollout, name, cvm, beforeRestart);
  } catch (error) {
    await forgetBoot(rollout, name);
    throw error;
  }
  if (before.bootKey === null) await recordBoot(rollout, name, variables);
  await awaitMember(rollout, placed, name, (member, { bootKey, problem }) => {
    if (member.hasOtherFile) return "its CVM does not have the new file yet";
    if (bootKey === null) return problem;
    return bootKey === before.bootKey ? "it has not restarted yet" : null;
  });
  await recordBoot(rollout, name, variables);
}

export async function changeImage(
  rollout: Rollout,
  placed: Placed,
  member: Member,
  image: Image,
): Promise<void> {
  const { name, cvm, url } = member;
  // A stopped run has changed the image already, and the same request might cause no restart.
  if (cvm.osImageHash === image.hash) return await updateMember(rollout, placed, member);
  await awaitSettledCvm(rollout, name, cvm);
  const before = await fetchMemberState(url);
  await rollout.provider.changeImage(rollout, name, cvm, image, async () => undefined);
  await awaitMember(rollout, placed, name, ({ cvm: { osImageHash } }, { bootKey, problem }) => {
    if ((osImageHash ?? image.hash) !== image.hash)
      return "its CVM does not have the new image yet";
    if (bootKey === null) return problem;
    return bootKey === before.bootKey ? "it has not restarted yet" : null;
  });
}

/** A provider takes no update while another one is under way. */
async function awaitSettledCvm(rollout: Rollout, name: string, cvm: Cvm): Promise<void> {
  const sinceMs = performance.now();
  await waitUntilSolved(name, async () => {
    const current = (await rollout.provider.listCvms(rollout.contract)).find(
      ({ id }) => id === cvm.id,
    );
    return current === undefined ? null : findCvmProblem(rollout, { name, cvm: current }, sinceMs);
  });
}

/**
 * @param sinceMs when the caller began to wait
 * @returns null if the CVM is running or stopped
 * @throws HopelessError if it was unreachable before this run, and stays so
 */
function findCvmProblem(
  { loss }: Rollout,
  { name, cvm: { state, status } }: Pick<Member, "name" | "cvm">,
  sinceMs: number,
): string | null {
  if (state === "changing") return `its CVM is changing, with the status "${status}"`;
  if (state !== "unreachable") return null;
  const wasLost = loss?.members.some((lost) => lost.name === name);
  if (loss && wasLost && performance.now() - sinceMs >= unreachableMsMax)
    throw new LossError(loss.advice);
  return `its CVM is unreachable, with the status "${status}"`;
}

function createAdvice(rollout: Rollout, placed: Placed, listSilent: () => readonly string[]) {
  return {
    advise: async () =>
      adviseOnTimeout(rollout, listSilent(), await rollout.fetchOthers().catch(() => [])),
    findWarning: () => warnOfHang(rollout, placed),
  };
}

/** The members blame a silent one's machine, and recommend a cold start without it, which would not help here. */
async function warnOfHang(rollout: Rollout, placed: Placed): Promise<string | null> {
  if (!rollout.wayBack && (await rollout.fetchOthers()).length === 0) return null;
  const cluster = await observeCluster(rollout, placed);
  if (isServing(cluster)) return null;
  const silent = cluster.own.find(
    ({ member, state }) =>
      !member.hasOtherFile && member.cvm.state === "running" && state.bootKey === null,
  );
  if (silent === undefined || !rollout.wayBack) {
    const down = cluster.others.filter(({ state }) => state.bootKey === null);
    // Without a leader, a revocation would remove nobody.
    return down.length === 0
      ? null
      : `no member serves, and some are down: ${adviseOnOthers({}, down)}`;
  }
  return `no member serves, and the new release may hang at ${silent.member.name}. If this lasts, stop this run; ${rollout.wayBack}`;
}

/** The provider may report any state for a CVM on a dead host, so a member's silence is the only sure sign. */
function adviseOnTimeout(
  { members, wayBack, replacementAdvice }: Rollout,
  silent: readonly string[],
  others: readonly OtherMember[],
): string {
  // The caller adds `wayBack` to every failure.
  const undo = wayBack
    ? "if a value is at fault, deploy the earlier one"
    : "if the release or a value is at fault, deploy the earlier release or value";
  if (silent.length === 0) return undo;
  const responding = others.filter(({ state }) => state.bootKey !== null);
  const left = members.length - silent.length + responding.length;
  const hasQuorum = left >= quorumSize(members.length + others.length);
  const loss = hasQuorum
    ? `; ${replacementAdvice ?? adviseReplacement(silent, members.length)}`
    : "";
  return `check that this machine can reach ${silent.join(", ")}; ${undo}${loss}`;
}

export async function awaitHealth(rollout: Rollout, placed: Placed, name: string): Promise<void> {
  await awaitMember(rollout, placed, name, (_, { problem }) => problem);
}

/** Starts the member's CVM if it is stopped, but only once: a CVM that gets no keys would stop again each time. */
async function awaitMember(
  rollout: Rollout,
  placed: Placed,
  name: string,
  findProblem: (member: Member, state: MemberState) => string | null | Promise<string | null>,
): Promise<{ readonly member: Member; readonly state: MemberState }> {
  let startedMs: number | null = null;
  let last: { member: Member; state: MemberState } | undefined;
  const sinceMs = performance.now();
  const advice = createAdvice(rollout, placed, () => (last?.state.bootKey ? [] : [name]));
  await waitUntilSolved({ subject: name, ...advice }, async () => {
    last = undefined;
    const members = await locateMembers(rollout, placed);
    for (const { url, cvm } of members)
      if (url !== null && cvm.instanceId !== null)
        await recordAddress(rollout.dir, cvm.id, { url, instanceId: cvm.instanceId });
    const located = members.find((one) => one.name === name);
    if (located === undefined) return "it has no CVM";
    const member = await compareMember(rollout, located);
    const { cvm } = member;
    const cvmProblem = findCvmProblem(rollout, member, sinceMs);
    if (cvmProblem !== null) return cvmProblem;
    if (cvm.state === "running") {
      last = { member, state: await fetchMemberState(member.url) };
      const problem = await findProblem(member, last.state);
      if (problem === null) return null;
      requireStart(rollout, last);
      const mayExplain = cvm.bootError !== null && last.state.bootKey === null;
      return mayExplain ? `${problem}; its boot has reported: ${cvm.bootError}` : problem;
    }
    if (startedMs === null) {
      await rollout.provider.start(cvm);
      startedMs = performance.now();
    } else if (performance.now() - startedMs >= startMsMax) {
      await requireReleaseFile(rollout, name, cvm);
      throw createBootError(member);
    }
    return "its CVM starts";
  });
  return last as NonNullable<typeof last>;
}

function createBootError({ name, cvm }: Member): HopelessError {
  const cause =
    cvm.bootError ??
    "the provider's boot log has the cause, such as a file, OS image or machine that the contract does not allow";
  return new HopelessError(`the CVM of ${name}, ${cvm.id}, does not boot: ${cause}`);
}

/** An outdated member may still start after its update. @throws HopelessError */
export function requireStart(
  { dir }: Pick<Rollout, "dir">,
  {
    member: { name, isOutdated },
    state,
  }: { readonly member: Pick<Member, "name" | "isOutdated">; readonly state: MemberState },
): void {
  if (!state.cannotStart || isOutdated) return;
  // A holder's folder lacks root's password.
  const logs = existsSync(join(dir, fileNames.deployment))
    ? `; \`dstack-cluster logs ${name} --dir ${shellWord(dir)}\` prints its log`
    : "";
  throw new HopelessError(`${name}: ${state.problem}${logs}`);
}

/** The KMS would refuse another file anyway, but without saying what differs. */
async function requireReleaseFile(
  { provider, appCompose }: Rollout,
  name: string,
  cvm: Cvm,
): Promise<void> {
  const changed = findChangedFields(
    await provider.fetchFile(cvm),
    parseAppCompose(Buffer.from(appCompose)),
  );
  if (changed.length === 0) return;
  throw new HopelessError(
    `the CVM of ${name}, ${cvm.id}, gets no keys: its file differs from the release's in ${changed.join(", ")}`,
  );
}
