/**
 * Chooses the instances that get an app id's connections, by the rules of dstack's guest agent and gateway.
 *
 * @see https://github.com/Dstack-TEE/dstack, docs/app-health-checks.md
 */
import { readFileSync } from "node:fs";

export type AppInstance = {
  /** The app's `health_status_file`; null if the instance has no health check, and is always eligible. */
  readonly healthFile: string | null;
};

export type HealthWatch = {
  /** The instances of one app that were healthy at the last check, or all of them if none was. */
  selectEligible<Instance extends AppInstance>(app: readonly Instance[]): readonly Instance[];
  stop(): void;
};

const reportAgeSecondsMax = 60;

export function watchHealth(
  listInstances: () => readonly AppInstance[],
  everyMs: number,
): HealthWatch {
  const check = () => new Set(listInstances().filter(isHealthy));
  let healthy = check();
  const timer = setInterval(() => {
    healthy = check();
  }, everyMs).unref();
  return {
    selectEligible(app) {
      const eligible = app.filter((each) => each.healthFile === null || healthy.has(each));
      return eligible.length > 0 ? eligible : app;
    },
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
