/**
 * Remembers what apps' contracts say about the versions that sign in at this member.
 *
 * Sign-ins of one version share a read for `reuseMs`, so the cost does not grow with the number of its replicas. An allowed
 * version is also read again in the background. So when the chain becomes unreachable, its result is recent, and it can
 * renew its certificate for as long as a version with an exact grant. An older result is never used, because a host could
 * otherwise bring back a version that was removed long ago.
 */
import { ClusterError } from "../errors.ts";
import type { AppVersion, ReadVersionStatus, VersionStatus } from "../runtime/attestation.ts";
import type { FreshnessOptions } from "./freshness.ts";

export type AppVersionsOptions = Pick<FreshnessOptions, "viewAgeMs" | "viewLagMs" | "graceMs"> & {
  readonly read: ReadVersionStatus;
  readonly reuseMs: number;
  /** Milliseconds of a monotonic clock. */
  readonly clockMs: () => number;
};

export type AppVersions = {
  /** Call this only for a workload that has proven a key of its app, because each new version costs RPC calls. */
  readonly readStatus: ReadVersionStatus;
  /** Call this at least every `versionsTickMs`. */
  refresh(): Promise<void>;
};

type Entry = {
  readonly version: AppVersion;
  signInMs: number;
  /** The last read, which may be in progress or have failed. */
  attempt: { readonly startedMs: number; readonly result: Promise<VersionStatus> } | null;
  /** The last read that succeeded. */
  known: { readonly startedMs: number; readonly status: VersionStatus } | null;
};

export const versionsTickMs = 60_000;
/** As often as a sidecar renews its certificate. */
const refreshAfterMs = 1_200_000;
/** How much older than the view a result may be. It leaves time to repeat a refresh that fails. */
const behindViewMsMax = refreshAfterMs + 5 * versionsTickMs;
const forgetAfterMs = 86_400_000;
/** Limits the background reads that one app's owner can cause. Further versions still sign in. */
const versionsPerAppMax = 8;

export function createAppVersions(options: AppVersionsOptions): AppVersions {
  const { read, reuseMs, clockMs, viewAgeMs, viewLagMs, graceMs } = options;
  /** In the order of their last sign-ins. */
  const entries = new Set<Entry>();

  function recordSignIn(version: AppVersion): Entry {
    const ofApp = [...entries].filter((each) => each.version.appId === version.appId);
    const found = ofApp.find((each) => each.version.composeHash === version.composeHash);
    const replaced = found ?? ofApp.at(-versionsPerAppMax);
    if (replaced !== undefined) entries.delete(replaced);
    const entry = found ?? { version, signInMs: 0, attempt: null, known: null };
    entry.signInMs = clockMs();
    entries.add(entry);
    return entry;
  }

  function readShared(entry: Entry): Promise<VersionStatus> {
    const startedMs = clockMs();
    if (entry.attempt !== null && startedMs - entry.attempt.startedMs < reuseMs)
      return entry.attempt.result;
    const result = read(entry.version).then((status) => {
      if (entry.known === null || entry.known.startedMs <= startedMs)
        entry.known = { startedMs, status };
      return entry.known.status;
    });
    entry.attempt = { startedMs, result };
    return result;
  }

  /** A refusal is not remembered in this way, because the owner may have allowed the version since. */
  function wasRecentlyAllowed({ known }: Entry): boolean {
    if (known?.status !== "allowed" || viewAgeMs() + viewLagMs() > graceMs) return false;
    return clockMs() - known.startedMs <= viewAgeMs() + behindViewMsMax;
  }

  return {
    async readStatus(version) {
      const entry = recordSignIn(version);
      try {
        return await readShared(entry);
      } catch (error) {
        if (error instanceof ClusterError && wasRecentlyAllowed(entry)) return "allowed";
        throw error;
      }
    },
    async refresh() {
      const nowMs = clockMs();
      for (const entry of entries)
        if (nowMs - entry.signInMs > forgetAfterMs) entries.delete(entry);
      const isDue = ({ known }: Entry) =>
        known?.status === "allowed" && nowMs - known.startedMs >= refreshAfterMs;
      // A read that fails is repeated at the next tick.
      await Promise.allSettled([...entries].filter(isDue).map(readShared));
    },
  };
}
