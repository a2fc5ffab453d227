/**
 * Runs the duties that services leave to the leader: their timers and effects.
 *
 * Safety does not depend on this file. Two leaders may attempt the same effect at the same time, under the same id.
 * Only a log entry completes an effect, and each effect gets just one such entry.
 */

import { once } from "node:events";
import type { Term } from "../../consensus/state/ids.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { toRequest } from "../../framework/command.ts";
import type { Host } from "../../framework/commandTypes.ts";
import { type Duty, findStoredDuty } from "../../framework/duties.ts";
import { isHeldInDrill } from "../../framework/heldEffects.ts";
import { requirePrivateCode } from "../../framework/privateTables.ts";
import { readRecovery } from "../../framework/recovery.ts";
import type { EffectContext, Mined } from "../../framework/service.ts";
import { requireDutyFits } from "../../framework/versions.ts";
import { isRestoring, readIndexOffset } from "../../stateMachine/backup/progress.ts";
import { createProtectionReader } from "../../stateMachine/owners/protection.ts";
import { encodeRequest } from "../../stateMachine/request.ts";
import { CallError } from "../calls/calls.ts";
import type { ServingLeader } from "../calls/currentLeader.ts";
import type { Count, Log } from "../ports.ts";
import type { SharedSecrets } from "../secrets/sharedSecrets.ts";
import type { Replicated } from "../state/replicated.ts";
import { type Anchors, bindAnchorSteps } from "./anchoredEffects.ts";
import { createDutyQueue, inFlightMax, type QueuedDuty, startsPerTurnMax } from "./dutyQueue.ts";
import { createEffectsReporter, type EffectsReport } from "./effectsReport.ts";
import {
  createFailureGauges,
  describeFailure,
  type FailingEffects,
  findWalletError,
  groupFailures,
  listMismatches,
  type ServiceFailure,
} from "./failures.ts";
import { createKeeper } from "./keptTransactions.ts";
import { bindSecrets, secretPath } from "./serviceSecrets.ts";
import {
  type OpenSharedWallet,
  type ServiceWallets,
  UnconfirmedError,
  WalletError,
} from "./sharedWallet.ts";
import { createTransact, type Transact, type TransactOptions } from "./transact.ts";

export type DutiesOptions = {
  readonly services: readonly AnyService[];
  readonly replicated: () => Pick<Replicated, "read">;
  /**
   * Whether this member has applied the entries of all earlier terms. Until then, finished duties appear to be pending.
   */
  readonly isTermApplied: () => boolean;
  readonly nowMs: () => number;
  /** Milliseconds since the Unix epoch. */
  readonly wallMs: () => number;
  readonly chainNowMs?: Host["chainNowMs"];
  /** Without it, no effect waits for an anchor. */
  readonly anchors?: Anchors;
  /** Executes a request. Resolves once it is committed. */
  readonly executeRequest: (request: Uint8Array) => Promise<{ readonly result: string }>;
  readonly secrets: SharedSecrets;
  readonly shareWallet: OpenSharedWallet;
  /** Runs a service's code. `outside` runs the node's own code when the service calls into the node. */
  readonly within: Host["runInServiceScope"];
  readonly outside: <Result>(run: () => Result) => Result;
  readonly log: Pick<Log, "warn">;
  readonly count: Count;
  /** Gets the exception of each failed attempt as it was thrown, although it may quote private rows. */
  readonly onFailure?: (duty: Duty, error: unknown) => void;
};

export type Duties = {
  /** Call this several times a second. */
  sweep(serving: ServingLeader | null): void;
  /** It lists no effects unless this member leads. */
  report(): Promise<EffectsReport>;
  /** null unless this member leads. */
  listFailing(kind?: Duty["kind"]): readonly FailingEffects[] | null;
  /** Where the leader's versions of the services do not fit the stored data. Empty unless this member leads. */
  listMismatches(): readonly ServiceFailure[];
  /** Resolves once nothing is in progress. */
  settled(): Promise<void>;
};

const effectMsMax = 60_000;
const gaugesEveryMs = 1_000;
const warnEveryMs = 60_000;
const retryBackoff = { firstMs: 200, maxMs: 60_000 } as const;

export function createDuties(options: DutiesOptions): Duties {
  const { services, replicated, nowMs, wallMs } = options;
  const openWallets: TransactOptions["openWallets"] = (service, rpcUrls) =>
    openServiceWallets(options, service, rpcUrls);
  const keeper = createKeeper({ ...options, openWallets });
  const transact = keeper.track(createTransact({ ...options, openWallets }));
  const readProtection = createProtectionReader({});
  let dutyQueue = createDutyQueue();
  let leaderTerm: Term | null = null;
  let indexOffset = 0;
  let leadershipAbort = new AbortController();
  const inFlight = new Set<Promise<void>>();
  let isRefilling = false;
  const tryOnce = createAttempter({ ...options, transact });

  const setGauges = createFailureGauges(options.count);
  let nextGaugesMs = 0;

  function listFailing(kind: Duty["kind"] = "effect"): readonly FailingEffects[] {
    const duties = dutyQueue.list().filter((duty) => duty.kind === kind);
    return groupFailures(duties, wallMs());
  }

  function updateGauges(): void {
    if (nowMs() < nextGaugesMs) return;
    nextGaugesMs = nowMs() + gaugesEveryMs;
    setGauges(listFailing());
  }

  function forgetDuties(nextQueue = createDutyQueue()): void {
    leadershipAbort.abort();
    [leadershipAbort, dutyQueue] = [new AbortController(), nextQueue];
  }

  /** @param findsNew false between sweeps, when only the places of finished duties are filled */
  function startDue(findsNew: boolean): void {
    const dueDuties = replicated().read(({ system }, moment, lookup) => {
      // A restore replaces all duties, and a member that a recovery has closed must abort its effects.
      if (isRestoring(lookup) || readIndexOffset(lookup) !== indexOffset) forgetDuties();
      indexOffset = readIndexOffset(lookup);
      if (isRestoring(lookup)) return [];
      if (findsNew)
        dutyQueue.refresh(system, moment.system, wallMs(), options.chainNowMs?.(wallMs()));
      return dutyQueue
        .selectDue(nowMs(), findsNew ? inFlightMax : startsPerTurnMax)
        .map((queued) => ({ queued, duty: findStoredDuty(queued, system, moment.system) }));
    });
    for (const { queued, duty } of dueDuties) {
      // The duty was cancelled, or a previous leader has finished it.
      if (duty === null) dutyQueue.remove(queued.id);
      else track(attemptDuty(duty, queued));
    }
  }

  function track(work: Promise<void>): void {
    inFlight.add(work);
    void work.finally(() => inFlight.delete(work));
  }

  async function attemptDuty(duty: Duty, task: QueuedDuty): Promise<void> {
    const [{ signal }, queue] = [leadershipAbort, dutyQueue];
    if (!(await tryOnce(duty, task, signal))) return;
    queue.remove(duty.id);
    if (isRefilling) return;
    // Duties that were committed together are replaced together.
    isRefilling = true;
    await Promise.resolve();
    isRefilling = false;
    if (!signal.aborted) startDue(false);
  }

  return {
    sweep(serving) {
      const term = serving?.isSelf === true ? serving.term : null;
      if (term !== leaderTerm) forgetDuties(dutyQueue.forNextTerm());
      leaderTerm = term;
      updateGauges();
      if (term === null || !options.isTermApplied()) return;
      keeper.sweep(term);
      startDue(true);
    },
    listFailing: (kind) => (leaderTerm === null ? null : listFailing(kind)),
    listMismatches: () =>
      replicated().read((store, at, lookup) =>
        leaderTerm === null
          ? []
          : listMismatches(services, readProtection(store), { store, at, lookup }),
      ),
    report: createEffectsReporter({
      ...options,
      listQueued: () => dutyQueue.list(),
      openWallet: async (service) => (await openWallets(service)).wallet,
    }),
    async settled() {
      while (inFlight.size > 0) await Promise.all(inFlight);
      await keeper.settled();
    },
  };
}

/** @returns a function that makes one attempt at a duty, and resolves to whether the duty is finished */
function createAttempter(options: DutiesOptions & { readonly transact: Transact }) {
  const { services, replicated, nowMs, log } = options;
  const byName = new Map(services.map((service) => [service.name, service]));
  const readProtection = createProtectionReader({});
  /** When a failure may next be logged, for each declared timer or effect. */
  const nextWarningMs = new Map<string, number>();

  return async (duty: Duty, task: QueuedDuty, signal: AbortSignal): Promise<boolean> => {
    task.attempts += 1;
    task.nextAttemptMs = Number.POSITIVE_INFINITY;
    const { attempts: attempt } = task;
    const service = byName.get(duty.service);
    if (service === undefined) {
      // The duty waits for a leader that has the service, unless root drops it.
      task.nextAttemptMs = nowMs() + retryBackoff.maxMs;
      const message = "the leader does not run this service";
      task.lastFailure = { ...describeDuty(duty, task), reason: "unloaded", message };
      return false;
    }
    try {
      requirePrivateCode(service, replicated().read(readProtection));
      task.completion ??= await runDuty(options, service, duty, task, signal);
      await options.executeRequest(task.completion);
      return true;
    } catch (error) {
      // An effect that has succeeded keeps its result, so that only its entry is retried. A timer is checked again.
      if (duty.kind === "timer") task.completion = null;
      const waitMs = Math.min(retryBackoff.firstMs * 2 ** (attempt - 1), retryBackoff.maxMs);
      task.nextAttemptMs = nowMs() + waitMs;
      if (signal.aborted) return false;
      const walletError = findWalletError(error);
      if (walletError instanceof UnconfirmedError) {
        if (walletError.awaits === "confirmations")
          task.nextAttemptMs = nowMs() + retryBackoff.firstMs;
        task.lastFailure = null;
        return false;
      }
      options.onFailure?.(duty, error);
      const { message } = recordFailure(service, duty, task, error);
      const { kind, name, id } = duty;
      const subject = `${task.group} ${name}`;
      if (nowMs() < (nextWarningMs.get(subject) ?? 0)) return false;
      nextWarningMs.set(subject, nowMs() + warnEveryMs);
      log.warn(
        { service: service.name, [kind]: name, id, attempt, waitMs, reason: message },
        `${kind === "timer" ? "a timer" : "an effect"} failed, and will be retried`,
      );
      return false;
    }
  };
}

function recordFailure(service: AnyService, duty: Duty, task: QueuedDuty, error: unknown) {
  const { reason, message } = describeFailure(service, error);
  const isDeclared = (duty.kind === "timer" ? service.timers : service.effects).has(duty.name);
  const isResultRefused =
    task.completion !== null &&
    error instanceof CallError &&
    error.fault.code.startsWith("command.");
  const cause = isResultRefused ? "done" : reason;
  task.failures += 1;
  task.lastFailure = {
    ...describeDuty(duty, task),
    reason: isDeclared ? cause : "undeclared",
    message,
  };
  return task.lastFailure;
}

/** A timer's due time may be private, or long past after an outage. So its age counts from when this leader found it. */
function describeDuty({ kind, name, dueMs }: Duty, { foundMs }: QueuedDuty) {
  return { name, startedMs: kind === "timer" ? foundMs : dueMs || foundMs };
}

async function openServiceWallets(
  { secrets, shareWallet }: DutiesOptions,
  service: string,
  rpcUrls?: readonly string[],
): Promise<ServiceWallets> {
  const path = secretPath(service, "wallet");
  const { secret, generation } = await secrets.current(path);
  return {
    wallet: await shareWallet(secret, rpcUrls),
    generation,
    listFormer: async () =>
      Promise.all((await secrets.former(path)).map((key) => shareWallet(key, rpcUrls))),
  };
}

/** @returns the request that finishes the duty */
async function runDuty(
  options: DutiesOptions & { readonly transact: Transact },
  service: AnyService,
  duty: Duty,
  task: QueuedDuty,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const { kind, id, name, input } = duty;
  options
    .replicated()
    .read((store, at, lookup) => requireDutyFits(service, duty, { store, at, lookup }));
  const { outside: runOutsideService } = options;
  const origin = { caller: null, idempotencyKey: null };
  if (kind === "timer") return encodeRequest(toRequest(service, ["timer", id], origin));
  if (options.replicated().read((_store, _moment, lookup) => isHeldInDrill(lookup, duty))) {
    const summary = `held, because this is a copy of another cluster: to run it, use \`dstack-cluster effects --release ${service.name}\``;
    throw new WalletError("held", summary);
  }
  const effect = service.effects.get(name);
  if (effect === undefined) throw new Error(`this version has no effect named ${name}`);
  const abortSignal = AbortSignal.any([signal, AbortSignal.timeout(effectMsMax)]);
  const anchorStep = bindAnchorSteps(options.anchors, service, task, abortSignal);
  if (anchorStep !== null) {
    const offset = options.replicated().read((_store, _moment, lookup) => readIndexOffset(lookup));
    const index = Number.parseInt(id, 10) - offset;
    // An effect from a backup has no entry in this log.
    await anchorStep("start", index > 0 ? index : undefined);
  }
  let transactionCount = 0;
  const context: EffectContext<Mined | null> = {
    id,
    attempt: task.attempts,
    ageMs: Math.max(0, options.wallMs() - describeDuty(duty, task).startedMs),
    signal: abortSignal,
    recovery: options.replicated().read((_store, _moment, lookup) => readRecovery(lookup)),
    wallet: () =>
      runOutsideService(
        async () => (await openServiceWallets(options, service.name)).wallet.address,
      ),
    ...bindSecrets(options.secrets, service.name, runOutsideService),
    async transact(outgoing) {
      transactionCount += 1;
      const mined = await runOutsideService(() =>
        options.transact(service, { id, nth: transactionCount }, outgoing, anchorStep),
      );
      if (mined !== null || effect.options.mayGiveUp !== undefined) return mined;
      throw new Error(`a transaction was given up, but this version of ${name} lacks mayGiveUp`);
    },
  };
  const result = await Promise.race([
    options.within(service, async () => effect.run(effect.schema.parse(input), context)),
    // An effect that ignores the signal is abandoned all the same.
    once(abortSignal, "abort").then(() => {
      throw new Error("the effect timed out, or this node is no longer the leader");
    }),
  ]);
  return encodeRequest(toRequest(service, ["effect", id, result ?? null], origin));
}
