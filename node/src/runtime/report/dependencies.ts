/**
 * The node's external dependencies: which are unreachable, since when, and what that affects.
 *
 * The code that uses a dependency records how each attempt ended. A dependency that is seldom used also has a probe.
 * Probes run only while somebody reads the status, so an idle node spends nothing on them.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { NoteProblem } from "../../framework/atMember.ts";
import { toleranceMs } from "../clock/clusterClock.ts";
import type { Count } from "../ports.ts";

/** Times are in ISO 8601, by this node's clock. */
export type Outage = {
  /** The name of the dependency, such as "chain". */
  readonly part: string;
  readonly since: string;
  readonly reason: string;
  /** What does not work while the dependency is unreachable. */
  readonly affects: string;
};

export type DependencyStatus = Omit<Outage, "reason"> & {
  readonly ok: boolean;
  /** When the last attempt ended. */
  readonly checked: string;
  readonly reason?: string;
};

export type Dependencies = {
  /** The dependency is listed once its first outcome is recorded. */
  add(part: string, affects: string): NoteProblem;
  /** @param probe uses a dependency, which records the outcome */
  addProbe(probe: () => Promise<unknown>): void;
  /** The dependencies that are currently known to be unreachable. This is cheap enough to call on every request. */
  outages(): readonly Outage[];
  /** The status of every dependency. Waits briefly for the probes. */
  all(): Promise<readonly DependencyStatus[]>;
};

const probeEveryMs = 10_000;
/** Well below the second after which Kubernetes gives up on a probe. */
const probeWaitMs = 500;
const reasonLengthMax = 300;

export function createDependencies(count: Count, wallMs = Date.now): Dependencies {
  const statuses = new Map<string, DependencyStatus>();
  /** The monotonic clock at each dependency's last outcome. */
  const checkedAtMs = new Map<string, number>();
  const probes: (() => Promise<unknown>)[] = [];
  let outages: readonly Outage[] = [];
  let probedMs = Number.NEGATIVE_INFINITY;
  let probing: Promise<unknown> | null = null;

  function recordOutcome(part: string, affects: string, problem: string | null): void {
    const previous = statuses.get(part);
    const ok = problem === null;
    const checked = new Date(wallMs()).toISOString();
    const since = previous?.ok === ok ? correctSince(previous, checked) : checked;
    checkedAtMs.set(part, performance.now());
    const current = {
      part,
      ok,
      since,
      checked,
      affects,
      ...(ok ? {} : { reason: sanitizeReason(problem) }),
    };
    statuses.set(part, current);
    if (previous !== undefined) addToMetrics(previous, -1);
    addToMetrics(current, 1);
    outages = [...statuses.values()].flatMap(({ part, since, reason, affects }) =>
      reason === undefined ? [] : { part, since, reason, affects },
    );
  }

  /** If the clock has jumped since the last outcome, moves `since` with it, so that it keeps its true age. */
  function correctSince(previous: DependencyStatus, checked: string): string {
    const elapsedMs = performance.now() - (checkedAtMs.get(previous.part) ?? 0);
    const jumpMs = Date.parse(checked) - Date.parse(previous.checked) - elapsedMs;
    if (Math.abs(jumpMs) <= toleranceMs) return previous.since;
    return new Date(Date.parse(previous.since) + jumpMs).toISOString();
  }

  function addToMetrics({ part, affects, ok, since }: DependencyStatus, sign: 1 | -1): void {
    const delta = ok ? 0 : sign;
    count("part_away", { part, affects }, delta);
    count("part_away_since_seconds", { part }, delta * Math.floor(Date.parse(since) / 1_000));
  }

  function probeIfDue(): void {
    if (probing !== null || Math.abs(wallMs() - probedMs) < probeEveryMs) return;
    probedMs = wallMs();
    probing = Promise.allSettled(probes.map((probe) => probe())).finally(() => {
      probing = null;
    });
  }

  return {
    add: (part, affects) => (problem) => recordOutcome(part, affects, problem),
    addProbe: (probe) => void probes.push(probe),
    outages() {
      probeIfDue();
      return outages;
    },
    async all() {
      probeIfDue();
      if (probing !== null) await Promise.race([probing, pause(probeWaitMs, null, { ref: false })]);
      return [...statuses.values()];
    },
  };
}

/**
 * Removes credentials from URLs. Anyone may read the reason, and libraries put URLs with their passwords into errors.
 */
function sanitizeReason(problem: string): string {
  const reason = problem.replaceAll(/:\/\/[^/\s]*@/g, "://");
  return reason.slice(0, reasonLengthMax).toWellFormed();
}
