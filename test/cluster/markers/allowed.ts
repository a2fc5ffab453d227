/** Where a marker may appear. Every other sighting is a leak, and an entry that no sighting needs is a failure too. */
import type { MarkerName, Sighting } from "./markers.ts";

type Allowance = {
  readonly markers: readonly MarkerName[];
  /** By default, everyone. */
  readonly callers?: readonly string[];
  readonly places: RegExp;
  readonly reason: string;
};

const allowances: readonly Allowance[] = [
  {
    markers: ["publicRowId", "publicRow"],
    places: /^GET \/seats\b/,
    reason: "The route is in PUBLIC_ROUTES.",
  },
  {
    markers: ["rowId", "row", "queryString"],
    callers: ["clerk"],
    places: /^GET \/customers\b/,
    reason: "The service returns these rows, and this user has the service's permission.",
  },
  {
    markers: ["provableRow"],
    places: /^GET \/prices\//,
    reason: "A table is declared provable so that anyone can prove its rows.",
  },
  {
    markers: ["provableRowId"],
    places: /^GET \/receipts\//,
    reason: "The same holds for the entries that write only such rows.",
  },
  {
    markers: ["leaseId"],
    callers: ["neighbour", "clerk", "other app"],
    places: /\/LeaseLeases\b|^GET \/(log|receipts)\b/,
    reason: "As in etcd, whoever has signed in may know which leases exist, but not their keys.",
  },
  {
    markers: ["jobCommand"],
    places: /^(GET|POST) \/api(\/v1|\/scheduler)?\/jobs\b/,
    reason: "Jobs are offered on an open market. Only their variables are secret.",
  },
  {
    markers: ["upload"],
    places: /^GET \/ipfs\//,
    reason: "A file is served to anyone who has its hash, which the test gives to every caller.",
  },
];

/** @returns one line for each marker and place that no entry allows */
export function listLeaks(sightings: readonly Sighting[]): readonly string[] {
  const leaks = sightings.filter((each) => !allowances.some((entry) => allows(entry, each)));
  return [...Map.groupBy(leaks, ({ marker, place }) => `${marker} in ${place}`)]
    .map(
      ([leak, all]) => `${leak}, for ${[...new Set(all.map(({ caller }) => caller))].join(", ")}`,
    )
    .toSorted();
}

/** @returns the markers and callers of entries that no sighting needs */
export function listUnused(sightings: readonly Sighting[]): readonly string[] {
  return allowances.flatMap((entry) => {
    const used = sightings
      .filter((each) => allows(entry, each))
      .flatMap(({ marker, caller }) => [marker, caller]);
    return [...entry.markers, ...(entry.callers ?? [])]
      .filter((name) => !used.includes(name))
      .map((name) => `${name}: ${entry.reason}`);
  });
}

function allows({ markers, callers, places }: Allowance, sighting: Sighting): boolean {
  return (
    markers.includes(sighting.marker) &&
    places.test(sighting.place) &&
    (callers?.includes(sighting.caller) ?? true)
  );
}
