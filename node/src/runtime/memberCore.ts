/** The three parts of a member through which every request passes. */
import type { RequestOrBytes } from "../stateMachine/request.ts";
import type { CallSignal } from "./calls/calls.ts";
import { hasAppliedTermStart } from "./calls/currentLeader.ts";
import type { Member } from "./memberTypes.ts";
import { type Execute, withLeaseCalls } from "./state/leaseCalls.ts";
import type { LeaseClock } from "./state/leaseClock.ts";

export type MemberCore = Pick<Member, "runner" | "calls" | "replicated">;

/** Resolves once the request is committed. */
export function commit(
  { calls, runner }: MemberCore,
  request: RequestOrBytes,
  signal?: CallSignal,
) {
  return calls.command((ticket) => runner.propose(ticket, request), signal);
}

/** For requests whose failure can be ignored, because their callers repeat them. */
export function proposeAndForget(core: MemberCore, request: Uint8Array): void {
  commit(core, request).catch(() => undefined);
}

export function isTermApplied({ runner, replicated }: MemberCore): boolean {
  return hasAppliedTermStart(runner.replica(), replicated.appliedIndex());
}

export function createExecute(core: MemberCore, clock: LeaseClock): Execute {
  const { replicated, calls, runner } = core;
  return withLeaseCalls({
    clock,
    read: replicated.read,
    leaderTerm: () => (isTermApplied(core) ? (runner.replica().leadership?.term ?? null) : null),
    async confirmLeadership() {
      const readIndex = await calls.read((ticket) => runner.read(ticket));
      await calls.waitUntilApplied(readIndex.index);
      return readIndex;
    },
    commit: (request, signal) => commit(core, request, signal),
  });
}
