/** The one leader of an in-memory cluster, with its state, clock, timers and effects. */
import { createHash } from "node:crypto";
import { bootKey, mandate, memberId, term } from "../consensus/state/ids.ts";
import { setShowsErrors, showsErrors } from "../errors.ts";
import type { AnyService } from "../framework/anyService.ts";
import { buildIndexes } from "../framework/buildIndexes.ts";
import { createHandlers, listKeysWithOption } from "../framework/command.ts";
import type { Host } from "../framework/commandTypes.ts";
import {
  type Duty,
  findStoredDuty,
  listEffectsAfter,
  listTimersDueBy,
} from "../framework/duties.ts";
import { protectServices } from "../framework/protection.ts";
import type { LocalStore } from "../framework/query.ts";
import { readRecovery } from "../framework/recovery.ts";
import type { Cluster } from "../framework/service.ts";
import type { Anchors } from "../runtime/hosting/anchoredEffects.ts";
import { createDuties, type DutiesOptions } from "../runtime/hosting/duties.ts";
import { findWalletError } from "../runtime/hosting/failures.ts";
import type { SharedSecrets } from "../runtime/secrets/sharedSecrets.ts";
import { encodeRaiseVersion, newestVersion } from "../stateMachine/clusterVersion.ts";
import { createLookup } from "../stateMachine/etcd/rights.ts";
import { createStateMachine } from "../stateMachine/stateMachine.ts";
import { makeSalt, sha256Bytes } from "../storage/digest.ts";
import { finish } from "../store/steps.ts";
import { createChain } from "./chain.ts";
import { withRecoveryHooks } from "./recoveryHandlers.ts";

export const endpoint = "http://leader.test";
const leaderIdentity = {
  member: memberId(`0x${"00".repeat(20)}`),
  bootKey: bootKey("00".repeat(32)),
};

export const secrets: SharedSecrets = {
  current: async (path) => ({
    secret: createHash("sha256").update(path).digest("hex"),
    generation: 0,
  }),
  former: async () => [],
};

export type Leader = ReturnType<typeof createLeader>;

type Inherited = {
  readonly chain: ReturnType<typeof createChain>;
  readonly recovery: Parameters<typeof withRecoveryHooks>[1];
};

export function createLeader(
  services: readonly AnyService[],
  cluster: Cluster,
  startMs: number,
  runInServiceScope: Host["runInServiceScope"],
  { chain, recovery }: Inherited = { chain: createChain(), recovery: null },
) {
  // The entry that raises the cluster version gets index 0, so that a test's first command has index 1.
  const clock = { nowMs: startMs, index: -1, term: 1 };
  const outages: { readonly endMs: number; readonly ms: number }[] = [];
  const failures: unknown[] = [];
  /** The errors that timers threw during the last sweep. */
  const dutyFailures: unknown[] = [];
  /** By id: the exception of an effect's last failed attempt. */
  const effectErrors = new Map<string, unknown>();
  /** The exceptions of effects during the last sweep. A payment that is held has not failed. */
  const effectFailures: unknown[] = [];
  const handlers = createHandlers(services, {
    leader: () => endpoint,
    cluster: () => cluster,
    servedMsInLast: (lastMs) =>
      outages.reduce(
        (servedMs, { endMs, ms }) =>
          servedMs - Math.min(ms, Math.max(0, endMs - (clock.nowMs - lastMs))),
        lastMs,
      ),
    nowMs: () => 0,
    runInServiceScope,
    onFailure: (_service, _description, error) => failures.push(error),
    onDuration: () => undefined,
  });
  const machine = createStateMachine({
    sha256: sha256Bytes,
    makeSalt,
    readCursorSecret: () => Buffer.from(cluster.contract),
    automaticKeys: listKeysWithOption("automatic", services),
    ...protectServices(services),
    handlers: withRecoveryHooks(handlers, recovery),
  });

  function execute(request: Uint8Array): string {
    clock.index += 1;
    failures.length = 0;
    const place = { index: clock.index, term: term(clock.term), timeMs: clock.nowMs };
    const { payload } = withErrorsShown(() => machine.propose(request, place));
    const outcome = payload === null ? null : machine.apply({ ...place, payload });
    for (const service of services) finish(buildIndexes(service, machine.store()));
    if (outcome?.kind === "applied") return outcome.result;
    throw failures.at(-1) ?? new Error(JSON.stringify(outcome?.fault));
  }

  execute(encodeRaiseVersion(newestVersion));

  const localStore = (): LocalStore => {
    const [store, at] = [machine.store(), machine.committed()];
    const { index } = clock;
    const seen = { term: clock.term, index, consistency: "linearizable", ageMs: 0 } as const;
    const lookup = createLookup(store, at.system);
    return { store, at, lookup, seen, nowMs: clock.nowMs, chain: () => cluster };
  };
  const dutiesOptions: DutiesOptions = {
    services,
    replicated: () => ({
      read(read) {
        const { store, at, lookup } = localStore();
        return read(store, at, lookup);
      },
    }),
    isTermApplied: () => true,
    anchors: createAnchors(localStore),
    nowMs: () => clock.nowMs,
    wallMs: () => clock.nowMs,
    async executeRequest(request) {
      try {
        return { result: execute(request) };
      } catch (error) {
        dutyFailures.push(error);
        throw error;
      }
    },
    shareWallet: async () => chain.wallet,
    secrets,
    within: runInServiceScope,
    outside: (run) => run(),
    log: { warn: () => undefined },
    count: () => undefined,
    onFailure({ kind, id }, error) {
      if (kind !== "effect") return;
      effectErrors.set(id, error);
      if (findWalletError(error) === undefined) effectFailures.push(error);
    },
  };
  let duties = createDuties(dutiesOptions);

  return {
    clock,
    outages,
    failures,
    dutyFailures,
    effectErrors,
    effectFailures,
    execute,
    localStore,
    chain,
    kill(): void {
      duties.sweep(null);
      duties = createDuties(dutiesOptions);
      clock.term += 1;
    },
    listDuties: (kind: Duty["kind"]) => listDuties(services, localStore(), kind),
    async sweep(): Promise<void> {
      dutyFailures.length = 0;
      effectFailures.length = 0;
      duties.sweep({
        ...leaderIdentity,
        term: term(clock.term),
        mandate: mandate(1),
        isSelf: true,
      });
      await duties.settled();
    },
  };
}

/** There are no hosts in memory, so only a recovery holds an effect back. */
function createAnchors(localStore: () => LocalStore): Anchors {
  return {
    commitIndex: () => localStore().seen.index,
    async waitFor({ recoveriesMax }) {
      if ((readRecovery(localStore().lookup)?.number ?? 0) > recoveriesMax)
        throw new Error(`the service accepts at most ${recoveriesMax} recoveries`);
    },
  };
}

function listDuties(
  services: readonly AnyService[],
  { store, at }: LocalStore,
  kind: Duty["kind"],
): readonly Duty[] {
  const place = [store.system, at.system] as const;
  const pendingDuties =
    kind === "timer"
      ? listTimersDueBy(Number.MAX_SAFE_INTEGER, ...place)
      : listEffectsAfter("", ...place);
  // A service that is imported, but not among `services`, may have been woken by a contract's event.
  const ownDuties = pendingDuties.filter(({ service }) =>
    services.some(({ name }) => name === service),
  );
  return ownDuties.flatMap((duty) => findStoredDuty(duty, ...place) ?? []);
}

function withErrorsShown<Result>(run: () => Result): Result {
  const wasOn = showsErrors();
  setShowsErrors(true);
  try {
    return run();
  } finally {
    setShowsErrors(wasOn);
  }
}

export async function advance(leader: Leader, ms: number): Promise<void> {
  const endMs = leader.clock.nowMs + ms;
  for (;;) {
    const [next] = leader.listDuties("timer");
    if (next === undefined || next.dueMs > endMs) break;
    leader.clock.nowMs = Math.max(leader.clock.nowMs, next.dueMs);
    await leader.sweep();
    if (leader.listDuties("timer")[0]?.id !== next.id) continue;
    throw leader.dutyFailures[0] ?? new Error(`the timer ${next.name} was not run`);
  }
  leader.clock.nowMs = endMs;
}
