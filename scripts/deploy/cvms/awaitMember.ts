/** Waits until one member meets a condition, and ends the wait if its CVM or its node cannot start. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Address, fileNames } from "../../deploymentState/deployment.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { parseAppCompose } from "../../release/composeHash.ts";
import { findChangedFields } from "../../release/providerFile.ts";
import { LossError } from "./lostMembers.ts";
import { recordAddress } from "./memberAddresses.ts";
import { fetchMemberState, type MemberState } from "./memberState.ts";
import type { Cvm } from "./provider.ts";
import { compareMember, locateMembers, type Member, type Placed, type Rollout } from "./rollout.ts";
import { createAdvice } from "./rolloutAdvice.ts";
import { HopelessError, waitUntilSolved } from "./wait.ts";

/** A provider may go on reporting a CVM as stopped for this long after it was started. */
export const startMsMax = 20_000;
/** An earlier run may have restarted a CVM, whose guest then needs this long to respond. */
const unreachableMsMax = 60_000;

/** Starts the member's CVM if it is stopped, but only once: a CVM that gets no keys would stop again each time. */
export async function awaitMember(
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

export async function awaitHealth(rollout: Rollout, placed: Placed, name: string): Promise<void> {
  await awaitMember(rollout, placed, name, (_, { problem }) => problem);
}

/**
 * @param sinceMs when the caller began to wait
 * @returns null if the CVM is running or stopped
 * @throws HopelessError if it was unreachable before this run, and stays so
 */
export function findCvmProblem(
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

export class BootError extends HopelessError {}

export function createBootError({ name, cvm }: Member): BootError {
  const cause =
    cvm.bootError ??
    "the provider's boot log has the cause, such as a file, OS image or machine that the contract does not allow";
  return new BootError(`the CVM of ${name}, ${cvm.id}, does not boot: ${cause}`);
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
export async function requireReleaseFile(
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
