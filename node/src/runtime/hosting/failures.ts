/**
 * Describes a service's failures for the operator. An error's text may quote rows, so it is withheld for a
 * service that has private tables, unless the hardware is simulated.
 */
import { ClusterError, getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import {
  lacksPrivateCode,
  withheldMessage,
  withholdsErrors,
} from "../../framework/privateTables.ts";
import { listLeftBehind, listMisplaced, type StateView } from "../../framework/versions.ts";
import type { Relocation } from "../../stateMachine/owners/layout.ts";
import type { Protection } from "../../stateMachine/owners/protection.ts";
import type { Count } from "../ports.ts";
import { WalletError } from "./sharedWallet.ts";

export type Failure = {
  /** The declared name of the timer or effect. */
  readonly name: string;
  /** When it was started, in milliseconds since the Unix epoch. */
  readonly startedMs: number;
  /**
   * The leader's version of the service does not declare it (`undeclared`), the leader lacks the service (`unloaded`), or the
   * effect has succeeded, but its entry fails (`done`).
   */
  readonly reason: WalletError["reason"] | "undeclared" | "unloaded" | "done" | "other";
  readonly message: string;
};

/** The pending effects of one declaration whose last attempts have failed for the same reason. Anyone may see this. */
export type FailingEffects = {
  readonly service: string;
  readonly effect: string;
  readonly reason: Failure["reason"];
  readonly count: number;
  /** The age of the oldest. */
  readonly ageMs: number;
};

/** Recent exceptions in one part of a service, or its failing timers. Anyone may see this, so it has no message. */
export type ServiceFailure = {
  readonly service: string;
  /** A route as it is declared, or a phrase such as "the timer close". */
  readonly what: string;
  readonly reason:
    | "exception"
    | "not-private"
    | "left-behind"
    | Relocation["state"]
    | Failure["reason"];
  readonly count: number;
  /** The age of the last exception, or of the oldest timer. */
  readonly ageMs: number;
};

export type RecentExceptions = {
  record(service: string, what: string): void;
  list(): readonly ServiceFailure[];
};

const messageLengthMax = 500;
/** Longer than the pause before a failed event is retried. */
const exceptionAgeMsMax = 900_000;

/** A success clears nothing, because a route may fail for only some rows. */
export function trackExceptions(nowMs: () => number): RecentExceptions {
  const byPart = new Map<string, { service: string; what: string; count: number; atMs: number }>();
  const isRecent = ({ atMs }: { atMs: number }) => nowMs() - atMs < exceptionAgeMsMax;
  return {
    record(service, what) {
      const last = byPart.get(`${service} ${what}`);
      const count = last !== undefined && isRecent(last) ? last.count + 1 : 1;
      byPart.set(`${service} ${what}`, { service, what, count, atMs: nowMs() });
    },
    list: () =>
      [...byPart.values()].filter(isRecent).map(({ atMs, ...part }) => ({
        ...part,
        reason: "exception",
        ageMs: Math.round(nowMs() - atMs),
      })),
  };
}

/** Where the loaded versions of the services do not fit the stored data. */
export function listMismatches(
  services: readonly AnyService[],
  protection: Protection,
  view: StateView,
): readonly ServiceFailure[] {
  return services.flatMap((service) => {
    const describe = (what: string, reason: ServiceFailure["reason"]) => ({
      service: service.name,
      what,
      reason,
      count: 1,
      ageMs: 0,
    });
    if (lacksPrivateCode(service, protection)) return [describe("all commands", "not-private")];
    return [
      ...listMisplaced(service, view).map(({ name, state }) => describe(name, state)),
      ...listLeftBehind(service, view).map((name) => describe(name, "left-behind")),
    ];
  });
}

export function describeFailure(
  service: Pick<AnyService, "fields">,
  error: unknown,
): Pick<Failure, "reason" | "message"> {
  const walletError = findWalletError(error);
  const message = withholdsErrors(service)
    ? (walletError?.summary ?? withheldMessage)
    : (findThrownMessage(error) ?? getErrorMessage(error))
        .slice(0, messageLengthMax)
        .toWellFormed();
  return { reason: walletError?.reason ?? "other", message };
}

/** A timer or `done` that throws or is refused fails as a call, whose fault has the message. */
function findThrownMessage(error: unknown): string | undefined {
  try {
    return error instanceof ClusterError &&
      (error.fault.code === "command.failed" || error.fault.code === "command.refused")
      ? error.fault.reason
      : undefined;
  } catch {
    // An effect may throw an object that throws when it is examined.
    return undefined;
  }
}

/** An effect may throw its own error, with the wallet's as the cause. */
export function findWalletError(error: unknown): WalletError | undefined {
  try {
    return [error, (error as Error).cause].find((each) => each instanceof WalletError);
  } catch {
    // A service may throw null, or an object that throws when it is examined.
    return undefined;
  }
}

export function groupFailures(
  effects: readonly { readonly service: string; readonly lastFailure: Failure | null }[],
  wallMs: number,
): readonly FailingEffects[] {
  const groups = new Map<string, FailingEffects>();
  for (const { service, lastFailure } of effects) {
    if (lastFailure === null) continue;
    const { name: effect, reason, startedMs } = lastFailure;
    const key = `${service} ${effect} ${reason}`;
    const { count = 0, ageMs = 0 } = groups.get(key) ?? {};
    const oldestMs = Math.max(ageMs, Math.round(wallMs - startedMs));
    groups.set(key, { service, effect, reason, count: count + 1, ageMs: oldestMs });
  }
  return [...groups.values()];
}

/** @returns a function that sets the metrics to these groups, and to 0 for those that no longer fail */
export function createFailureGauges(count: Count): (groups: readonly FailingEffects[]) => void {
  let previous: readonly FailingEffects[] = [];

  function add(groups: readonly FailingEffects[], sign: 1 | -1): void {
    for (const { count: effectCount, ageMs, ...labels } of groups) {
      count("effects_failing", labels, sign * effectCount);
      count("effects_failing_age_seconds", labels, sign * Math.round(ageMs / 1_000));
    }
  }

  return (groups) => {
    add(previous, -1);
    add(groups, 1);
    previous = groups;
  };
}
