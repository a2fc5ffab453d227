/**
 * Puts the simulated system under the node's code. The code is not prepared for this: its imports are redirected as
 * Node.js loads it. So call this once, before anything imports from node/src.
 */
import { registerHooks } from "node:module";
import { without } from "../../rules/rule.ts";
import type { Fix } from "../fixes.ts";
import { fail } from "./scheduler.ts";
import { replaceGlobals } from "./timers.ts";

const sources = new URL("../../../../node/src/", import.meta.url).href;

const replacedEverywhere: Readonly<Record<string, string>> = {
  "node:timers/promises": "timers.ts",
};
const replacedInStorage: Readonly<Record<string, string>> = {
  ...replacedEverywhere,
  "node:fs": "fs.ts",
  "node:fs/promises": "fsPromises.ts",
  "node:crypto": "crypto.ts",
  "./lock.ts": "lock.ts",
};

const drawingMaskKeys = new Set(["storage/mask.ts", "storage/digest.ts"]);

/** Cleaning leaves this much alone. */
export const wasteBytesMin = 2_048;

/** Smaller portions of long work, by file and constant. With them a hundred keys take as many steps as 30,000. */
const portions: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  "consensus/state/allocate.ts": { pieceBytesMax: 128 },
  "consensus/state/freeable.ts": { freeableBytesMin: 128 },
  "storage/segments.ts": { largeFrameBytes: 512, countedFrameBytesMin: 128 },
  "store/keyspace.ts": { keysAtOnce: 3, changesInGroup: 4 },
  "store/sortedRuns.ts": { itemsMax: 8 },
  "store/keyCount.ts": { keysAtOnce: 8 },
  "store/changes.ts": { blockLength: 16 },
  "store/compactedDeletions.ts": { rangesMax: 8 },
  "store/steps.ts": { sortedAtOnce: 8 },
  "store/store.ts": { writtenAtOnce: 4, changesAtOnce: 64 },
  "store/snapshot.ts": { recordsAtOnce: 8, visitedAtOnce: 8 },
  "store/stateHash.ts": { notedAtOnce: 8, hashedAtOnce: 4 },
  "store/stateTree.ts": { appliedAtOnce: 4, branchesAtOnce: 8 },
  "storage/storeFiles/storeFiles.ts": { storedBytesMin: 4 },
  "storage/storeFiles/valueFiles.ts": { cacheBytes: 4_096 },
  "storage/storeFiles/valueAppender.ts": {
    fileBytesMax: 4_096,
    blockBytes: 1_024,
    unwrittenBytesMax: 8_192,
  },
  "storage/storeFiles/valueReader.ts": { gapBytesMax: 64, runBytesMax: 512 },
  "storage/storeFiles/cleaning.ts": { wasteBytesMin, batchBytes: 1_024 },
  "storage/storeFiles/writeIndex.ts": { pieceBytes: 2_048, recordsAtOnce: 8 },
  "storage/storeFiles/readIndex.ts": { recordsAtOnce: 8, changesAtOnce: 40 },
  "storage/storeFiles/copyValues.ts": { pieceBytes: 1_024, gapBytesMax: 128 },
  "storage/storeFiles/copyIndex.ts": { recordsAtOnce: 8 },
  "storage/storeFiles/scrubber.ts": {
    betweenRoundsMs: 8_000,
    slowBytesPerMs: 20,
    fastBytesPerMs: 100,
  },
  "storage/storeFiles/maintenance.ts": { retryMs: 1_000 },
  "storage/storeFiles/transfer.ts": { abandonedMs: 4_000 },
  "runtime/state/pieceWindow.ts": { windowBytesMin: 1_024, windowBytesMax: 8_192 },
  "stateMachine/quota.ts": { reclaimedBytesMin: 16_384 },
  "store/storedValues.ts": { loadedBytesMax: 1_024 },
  "runtime/state/replicated.ts": { commitMsMax: 1, gatheredBytesMax: 4_096 },
  "stateMachine/stateMachine.ts": { notedAtOnce: 8 },
  "stateMachine/private/resumeWatch.ts": { versionsPerStep: 2 },
  "stateMachine/etcd/range.ts": { keysAtOnce: 16 },
  "stateMachine/etcd/leases.ts": { revokedAtOnce: 2 },
  // All processes share the count of copies, and one that is killed never subtracts its own.
  "http/etcd/snapshot.ts": { copiesMax: Number.POSITIVE_INFINITY },
  "http/etcd/changeFeed.ts": { pendingChangesMax: 4, workPerStep: 8 },
  "http/etcd/watchEvents.ts": { changesPerStep: 8, eventsMax: 20 },
  "http/etcd/watchProgress.ts": { progressMs: 2_000 },
};

/** @param removed a fix to take out of the code */
export function installSimulatedSystem(removed: Fix | null): void {
  replaceGlobals();
  process.on("unhandledRejection", fail);
  process.on("uncaughtException", fail);
  registerHooks({
    resolve(specifier, context, next) {
      const file = pathInSources(context.parentURL ?? "");
      if (file === null) return next(specifier, context);
      if (drawingMaskKeys.has(file) && specifier === "node:crypto")
        return next(new URL("maskCrypto.ts", import.meta.url).href, context);
      const isStorage = file.startsWith("storage/") || file === "lib/folder.ts";
      const replacement = (isStorage ? replacedInStorage : replacedEverywhere)[specifier];
      return next(replacement ? new URL(replacement, import.meta.url).href : specifier, context);
    },
    load(url, context, next) {
      const loaded = next(url, context);
      const file = pathInSources(url);
      if (file === null) return loaded;
      const source = withSmallPortions(file, new TextDecoder().decode(loaded.source as Uint8Array));
      return { ...loaded, source: removed === null ? source : without(removed, file, source) };
    },
  });
}

function pathInSources(url: string): string | null {
  return url.startsWith(sources) ? url.slice(sources.length) : null;
}

/** @throws Error if a constant is no longer in its file */
function withSmallPortions(file: string, source: string): string {
  let changed = source;
  for (const [name, value] of Object.entries(portions[file] ?? {})) {
    const declaration = new RegExp(`const ${name} = \\w+;`);
    if (!declaration.test(changed)) throw new Error(`expected the constant ${name} in ${file}`);
    changed = changed.replace(declaration, `const ${name} = ${value};`);
  }
  return changed;
}
