/**
 * Chooses the instances that get an app id's connections, by the rules of dstack's guest agent and gateway.
 *
 * @see https://github.com/Dstack-TEE/dstack, docs/app-health-checks.md
 */
import { readFileSync } from "node:fs";

export type AppInstance = {
  readonly target: number;
  /** The app's `health_status_file`; null if the instance has no health check, and is always eligible. */
  readonly healthFile: string | null;
};

export type HealthWatch = {
  /** The healthy instances as of the last check, or all instances if none was healthy. */
  listTargets(): readonly number[];
  stop(): void;
};

const reportAgeSecondsMax = 60;

export function watchHealth(instances: readonly AppInstance[], everyMs: number): HealthWatch {
  let healthy = instances.filter(isHealthy);
  const timer = setInterval(() => {
    healthy = instances.filter(isHealthy);
  }, everyMs).unref();
  return {
    listTargets: () => (healthy.length > 0 ? healthy : instances).map(({ target }) => target),
    stop: () => clearInterval(timer),
  };
}

function isHealthy({ healthFile }: AppInstance): boolean {
  if (healthFile === null) return true;
  try {
    const [, seconds] = /^healthy\n(\d+)\s*$/i.exec(readFileSync(healthFile, "utf8")) ?? [];
    return seconds !== undefined && Date.now() / 1_000 - Number(seconds) <= reportAgeSecondsMax;
  } catch {
    return false;
  }
}
