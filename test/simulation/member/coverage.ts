/** The rare events that the simulation is there for. Each run reports which of them it had, so none can quietly stop. */

export const events = [
  "whole index",
  "incremental index",
  "files cleaned",
  "files fetched",
  "files fetched after damage",
  "fetch resumed",
  "fetch resumed after a restart",
  "cold read",
  "failed read",
  "torn values",
  "torn index",
  "value repaired",
  "value unavailable",
  "disk quota reached",
  "disks nearly full",
  "state 2 restored",
  "state 2 converted",
  "lease in an outage",
  "timer sealed without its service",
  "guarded without the service",
  "app at its share",
  "service at its share",
  "store full of ordinary keys",
  "guess evaluated again",
  "vault locked",
  "app's watch resumed",
  "app's watch compacted",
] as const;

export type CoveredEvent = (typeof events)[number];

/** More than one run in seven has each of these, so a hundred runs cannot miss one by chance. */
export const commonEvents: readonly CoveredEvent[] = [
  "whole index",
  "incremental index",
  "files cleaned",
  "files fetched",
  "files fetched after damage",
  "cold read",
  "value repaired",
  "lease in an outage",
];

const seen = new Set<CoveredEvent>();

export function cover(event: CoveredEvent): void {
  seen.add(event);
}

/** @returns the events since the last call */
export function takeCovered(): CoveredEvent[] {
  return events.filter((event) => seen.delete(event));
}
