/**
 * Remembers the apps that have signed in here from machines that lack Intel's updates.
 *
 * A member sees an app's machine only at a sign-in. So an instance counts until it signs in from an updated machine, or
 * has not tried for as long as a certificate lasts. By then it has stopped, or another member reports it.
 */
import type { Appraisal } from "../runtime/attestation.ts";
import type { Log } from "../runtime/ports.ts";
import type { Deadline } from "../runtime/report/deadlines.ts";

type SignIn = Pick<Appraisal, "appId" | "instanceId" | "deviceId" | "tcbGraceEndsMs">;
type Instance = { readonly deviceId: string; readonly endsMs: number; seenMs: number };

export type OutdatedApps = {
  noteAccepted(signIn: SignIn): void;
  /** Keeps a known instance listed while it is refused for its TCB status. */
  noteRefused(signIn: SignIn): void;
  /** One for each app, with its earliest date. @param dateMs milliseconds since the Unix epoch */
  listDeadlines(dateMs: number): readonly Deadline[];
};

const rememberMs = 3_600_000;
/** Each app is a series of a metric. The contract has room for 64 grants, and root can create further users. */
const appsMax = 128;
/** An app keeps the instances with the earliest dates. */
const instancesMax = 16;

/** @param clockMs a monotonic clock */
export function createOutdatedApps(log: Log, clockMs: () => number): OutdatedApps {
  const apps = new Map<string, Map<string, Instance>>();

  function forgetDeparted(): void {
    const oldestMs = clockMs() - rememberMs;
    for (const [appId, instances] of apps) {
      for (const [id, { seenMs }] of instances) if (seenMs < oldestMs) instances.delete(id);
      if (instances.size === 0) apps.delete(appId);
    }
  }

  function noteAccepted({ appId, instanceId, deviceId, tcbGraceEndsMs: endsMs }: SignIn): void {
    if (endsMs === undefined) {
      apps.get(appId)?.delete(instanceId);
      return;
    }
    forgetDeparted();
    if (!apps.has(appId) && apps.size >= appsMax) return;
    const instances = apps.get(appId) ?? new Map<string, Instance>();
    const isKnown = instances.get(instanceId)?.endsMs === endsMs;
    instances.set(instanceId, { deviceId, endsMs, seenMs: clockMs() });
    const sorted = [...instances].sort(([, a], [, b]) => a.endsMs - b.endsMs);
    const kept = new Map(sorted.slice(0, instancesMax));
    apps.set(appId, kept);
    if (isKnown || !kept.has(instanceId)) return;
    log.warn(
      { appId, instanceId, deviceId, refusedFrom: new Date(endsMs).toISOString() },
      "an app's machine lacks Intel's security updates, and will be refused after the grace period",
    );
  }

  return {
    noteAccepted,
    noteRefused({ appId, instanceId, deviceId }) {
      const instance = apps.get(appId)?.get(instanceId);
      if (instance?.deviceId === deviceId) instance.seenMs = clockMs();
    },
    listDeadlines(dateMs) {
      forgetDeparted();
      return [...apps].map(([appId, instances]) => ({
        cause: "tcb",
        subject: appId,
        remainingMs: Math.min(...[...instances.values()].map(({ endsMs }) => endsMs)) - dateMs,
        deviceIds: [...new Set([...instances.values()].map(({ deviceId }) => deviceId))],
      }));
    },
  };
}
