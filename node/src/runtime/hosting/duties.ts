/**
 * Runs the duties that services leave to the leader: their timers and effects.
 *
 * Safety assumes: nothing. Two leaders may try the same effect at the same time, under the same id. Only a log entry
 * completes it, and there is just one such entry.
 */
import { once } from "node:events";
import type { Term } from "../../consensus/state/ids.ts";
import { getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { type Host, toRequest } from "../../framework/command.ts";
import { type Duty, findStoredDuty } from "../../framework/duties.ts";
import type { EffectContext } from "../../framework/service.ts";
import { encodeRequest } from "../../stateMachine/request.ts";
import type { ServingLeader } from "../calls/currentLeader.ts";
import type { Log } from "../ports.ts";
import type { Replicated } from "../state/replicated.ts";
import { createDutyQueue, type QueuedDuty } from "./dutyQueue.ts";
import type { OpenSharedWallet } from "./sharedWallet.ts";
import { createTransact, type Transact, type TransactOptions } from "./transact.ts";

export type DutiesOptions = {
  readonly services: readonly AnyService[];
  readonly replicated: () => Pick<Replicated, "read">;
  /** Whether this member has applied the entries of all earlier terms. Until then, finished duties look open. */
  readonly isTermApplied: () => boolean;
  readonly nowMs: () => number;
  /** Milliseconds since the Unix epoch. */
  readonly wallMs: () => number;
  /** Executes a request. Resolves once it is committed. */
  readonly executeRequest: (request: Uint8Array) => Promise<{ readonly result: string }>;
  /** 32 bytes as hex, the same on every member. */
  readonly deriveSecret: (path: string) => Promise<string>;
  readonly shareWallet: OpenSharedWallet;
  /** Runs a service's code. `outside` runs what the node does for it meanwhile. */
  readonly within: Host["within"];
  readonly outside: <Result>(run: () => Result) => Result;
  readonly log: Pick<Log, "warn">;
};

export type Duties = {
  /** Call this several times a second. */
  sweep(serving: ServingLeader | null): void;
  /** Resolves once nothing is in progress. */
  settled(): Promise<void>;
};

const effectMsMax = 60_000;
const retry = { firstMs: 200, maxMs: 60_000 } as const;

export function createDuties(options: DutiesOptions): Duties {
  const { services, replicated, nowMs, wallMs, log } = options;
  const getWallet: TransactOptions["getWallet"] = async (service, rpcUrls) =>
    options.shareWallet(await options.deriveSecret(secretPath(service, "wallet")), rpcUrls);
  const transact = createTransact({ ...options, getWallet });
  const byName = new Map(services.map((service) => [service.name, service]));
  let waiting = createDutyQueue();
  let leaderTerm: Term | null = null;
  let leading = new AbortController();
  const inFlight = new Set<Promise<void>>();

  function startDuty(duty: Duty, task: QueuedDuty): void {
    task.attempts += 1;
    task.untilMs = Number.POSITIVE_INFINITY;
    const service = byName.get(duty.service);
    // The service is not in this release. A member with a release that has it will lead sooner or later.
    if (service === undefined) return;
    const work = tryOnce(service, duty, task);
    inFlight.add(work);
    void work.finally(() => inFlight.delete(work));
  }

  async function tryOnce(service: AnyService, duty: Duty, task: QueuedDuty): Promise<void> {
    const [{ signal }, queue] = [leading, waiting];
    const attempt = task.attempts;
    try {
      await runDuty({ ...options, transact, getWallet }, service, duty, {
        attempt,
        signal,
      });
      queue.remove(duty.id);
    } catch (error) {
      const waitMs = Math.min(retry.firstMs * 2 ** (attempt - 1), retry.maxMs);
      task.untilMs = nowMs() + waitMs;
      if (signal.aborted) return;
      const { kind, name, id } = duty;
      const fields = { service: service.name, [kind]: name, id, attempt, waitMs };
      log.warn(
        { ...fields, reason: getErrorMessage(error) },
        `a ${kind} failed, and is tried again`,
      );
    }
  }

  return {
    sweep(serving) {
      const term = serving?.isSelf === true ? serving.term : null;
      if (term !== leaderTerm) {
        leading.abort();
        [leading, waiting] = [new AbortController(), createDutyQueue()];
        leaderTerm = term;
      }
      if (term === null || !options.isTermApplied()) return;
      const chosen = replicated().read(({ system }, at) => {
        waiting.refresh(system, at.system, wallMs());
        return waiting
          .selectDue(nowMs())
          .map((one) => ({ one, duty: findStoredDuty(one, system, at.system) }));
      });
      for (const { one, duty } of chosen) {
        // It was cancelled, or a previous leader has finished it.
        if (duty === null) waiting.remove(one.id);
        else startDuty(duty, one);
      }
    },
    async settled() {
      await Promise.all(inFlight);
    },
  };
}

/** The path of a secret that dstack derives for a service. */
export const secretPath = (service: string, name: string): string => `service/${service}/${name}`;

async function runDuty(
  options: DutiesOptions & Pick<TransactOptions, "getWallet"> & { readonly transact: Transact },
  service: AnyService,
  { kind, id, name, input }: Duty,
  { attempt, signal }: { readonly attempt: number; readonly signal: AbortSignal },
): Promise<void> {
  const { outside } = options;
  const origin = { caller: null, idempotencyKey: null };
  if (kind === "timer") {
    await options.executeRequest(encodeRequest(toRequest(service, ["timer", id], origin)));
    return;
  }
  const effect = service.effects.get(name);
  if (effect === undefined) throw new Error(`this version has no effect named ${name}`);
  const abortSignal = AbortSignal.any([signal, AbortSignal.timeout(effectMsMax)]);
  let sent = 0;
  const context: EffectContext = {
    id,
    attempt,
    signal: abortSignal,
    wallet: () => outside(async () => (await options.getWallet(service.name)).address),
    secret: (secret) => outside(() => options.deriveSecret(secretPath(service.name, secret))),
    transact(outgoing) {
      sent += 1;
      return outside(() => options.transact(service, { id, nth: sent }, outgoing));
    },
  };
  const result = await Promise.race([
    options.within(service, async () => effect.run(effect.schema.parse(input), context)),
    // An effect that ignores the signal is abandoned all the same.
    once(abortSignal, "abort").then(() => {
      throw new Error("it took too long, or this node is no longer the leader");
    }),
  ]);
  await options.executeRequest(
    encodeRequest(toRequest(service, ["effect", id, result ?? null], origin)),
  );
}
