/** Joins what root's watches and the app's watches received into the store's one history. */
import { privatePrefix } from "../../../../node/src/store/privateKeys.ts";
import type { Changes, SeenChanges } from "./changes.ts";

type Received = Pick<Changes, "observed" | "violations">;

/** Each revision must reach one of the two, up to the last revision that both have passed. */
export function mergeChanges(
  ofRoot: Received,
  ofApp: Received,
): Received & { readonly exposedKeys: readonly string[] } {
  const all = [...ofRoot.observed, ...ofApp.observed].sort(([a], [b]) => a - b);
  const observed = new Map<number, SeenChanges>();
  const missed: string[] = [];
  const passedByBoth = Math.min(findLastRevision(ofRoot), findLastRevision(ofApp));
  let previous: number | null = null;
  for (const [revision, { changes, at }] of all) {
    if (previous !== null && revision > previous + 1 && revision <= passedByBoth)
      missed.push(`no watch received the revisions between ${previous} and ${revision}`);
    const other = observed.get(revision) ?? { changes: [], at };
    observed.set(revision, { changes: [...other.changes, ...changes], at: Math.min(at, other.at) });
    previous = revision;
  }
  const appKeys = listKeys(ofApp);
  return {
    observed,
    violations: [...ofRoot.violations, ...ofApp.violations, ...missed],
    // Root and the app write keys of different names.
    exposedKeys: [...listKeys(ofRoot)].filter(
      (key) => appKeys.has(key) || key.startsWith(privatePrefix),
    ),
  };
}

function findLastRevision({ observed }: Received): number {
  return [...observed.keys()].reduce((last, revision) => Math.max(last, revision), 0);
}

function listKeys({ observed }: Received): ReadonlySet<string> {
  return new Set([...observed.values()].flatMap(({ changes }) => changes.map(({ key }) => key)));
}
