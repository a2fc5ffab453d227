/**
 * Provides collateral from memory, from the disk, and from the PCCS while it is reachable.
 *
 * Safety assumes: nothing about the PCCS, the network or the disk. Collateral is refused if it is not signed, is for
 * other platforms, or is older than the current collateral. Signed collateral is used until it expires, and during a
 * grace period after that only if no newer collateral is available. A host that cuts off its node can hide a revocation
 * for that long, and no longer. Liveness assumes: the PCCS responds at least once in that time.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { writeDurably } from "../../lib/durableFile.ts";
import { makeFolder } from "../../lib/folder.ts";
import type { Log } from "../../runtime/ports.ts";
import type { Certificate } from "../quote/certificates.ts";
import { formatModel, type Model } from "../quote/pck.ts";
import { QuoteError, unverifiable } from "../quote/quote.ts";
import { type Collateral, collateralSchema, expectCollateralFor } from "./collateral.ts";
import { combineNewest, type KnownCollateral, knownCollateral } from "./knownCollateral.ts";
import { fetchCollateral } from "./pccs.ts";

export type UsableCollateral = KnownCollateral & {
  /** The time for which to verify: now, or the collateral's expiry during the grace period. */
  readonly atMs: number;
};
export type CollateralStore = {
  /**
   * @param nowMs milliseconds since the Unix epoch
   * @throws QuoteError quote.unverifiable
   */
  getUsable(model: Model, nowMs: number): Promise<UsableCollateral>;
};

export type CollateralStoreOptions = {
  readonly pccsUrl: string;
  /** PEM, see `fetchCollateral`. */
  readonly pccsCertificate?: string | null;
  readonly root: Certificate;
  /** Created if it does not exist. */
  readonly directory: string;
  readonly graceMs: number;
  /** Maximum age of the collateral before it is fetched again. */
  readonly refreshAfterMs: number;
  readonly log: Log;
  /** Called after each request to the PCCS, with the reason why it failed, or with null if it succeeded. */
  readonly onAttempt?: (problem: string | null) => void;
  /** Milliseconds of a monotonic clock. */
  readonly clockMs?: () => number;
  readonly fetchMsMax?: number;
};

type CacheEntry = {
  cached: KnownCollateral | null;
  triedMs: number;
  /** The error of the last attempt. */
  failure: string | null;
  /** The number of successive failed attempts. */
  failures: number;
  attempt: Promise<void> | null;
};

const retryAfterMsMin = 1_000;
const retryAfterMsMax = 30_000;
/** Maximum number of cached models. A homogeneous cluster needs only one entry, and there are few certified models. */
const entriesMax = 64;

export function createCollateralStore(options: CollateralStoreOptions): CollateralStore {
  const { root, graceMs, refreshAfterMs, log } = options;
  const { clockMs = () => performance.now(), fetchMsMax = 8_000 } = options;
  const disk = createDisk(options);
  const getEntry = createCache();
  let hasFetched = false;

  async function usable(platform: Model, nowMs: number): Promise<UsableCollateral> {
    // The caller may pass everything known about a platform, but only its model must appear in the log.
    const model: Model = { fmspc: platform.fmspc, authority: platform.authority };
    const entry = getEntry(model);
    const isNew = entry.triedMs === Number.NEGATIVE_INFINITY;
    const isExpired = entry.cached === null || nowMs > entry.cached.checked.validToMs;
    const backoffMs = Math.min(retryAfterMsMin * 2 ** (entry.failures - 1), retryAfterMsMax);
    const fetchIntervalMs = entry.failures > 0 || isExpired ? backoffMs : refreshAfterMs;
    if (clockMs() - entry.triedMs >= fetchIntervalMs) entry.attempt ??= attempt(model, entry);
    // Wait for the fetch only on first use, or if there is no valid collateral. Otherwise it is refreshed in the
    // background.
    if (isNew || isExpired) await entry.attempt;
    const usable = selectUsable(entry, model, { nowMs, graceMs });
    if (usable.atMs < nowMs)
      log.warn({ ...model, failure: entry.failure }, "using expired collateral");
    return usable;
  }

  async function attempt(model: Model, entry: CacheEntry): Promise<void> {
    if (entry.cached === null) entry.cached = await disk.load(model);
    try {
      const { pccsUrl: url, pccsCertificate: certificate = null } = options;
      const source = { url, certificate, timeoutMs: fetchMsMax, root };
      const fetched = checkForModel(model, await fetchCollateral(model, source), root);
      if (entry.failure !== null)
        log.info({ event: "resolved", ...model }, "the PCCS is reachable again");
      hasFetched = true;
      entry.failure = null;
      entry.failures = 0;
      // A PCCS that has lost data, or lies, must not undo known revocations.
      const candidates = entry.cached === null ? [fetched] : [entry.cached, fetched];
      const newest = combineNewest(model, candidates) ?? fetched.collateral;
      entry.cached = checkForModel(model, newest, root);
      await disk.save(model, newest);
    } catch (error) {
      const reason = describeError(error);
      if (entry.failure !== reason)
        log.warn({ ...model, reason }, "collateral could not be fetched");
      entry.failure = reason;
      entry.failures += 1;
    } finally {
      entry.triedMs = clockMs();
      entry.attempt = null;
      // An unknown peer's quote may name a model that the PCCS rightly does not know.
      if (entry.cached !== null || !hasFetched) options.onAttempt?.(entry.failure);
    }
  }

  return { getUsable: usable };
}

function createCache(): (model: Model) => CacheEntry {
  const entries = new Map<string, CacheEntry>();
  return (model) => {
    const name = formatModel(model);
    const existing = entries.get(name);
    if (existing !== undefined) return existing;
    const oldest = entries.keys().next();
    if (entries.size >= entriesMax && oldest.done !== true) entries.delete(oldest.value);
    const triedMs = Number.NEGATIVE_INFINITY;
    const entry: CacheEntry = { cached: null, triedMs, failure: null, failures: 0, attempt: null };
    entries.set(name, entry);
    return entry;
  };
}

/** @throws QuoteError quote.unverifiable */
function checkForModel(model: Model, collateral: Collateral, root: Certificate): KnownCollateral {
  const verified = knownCollateral(collateral, root);
  expectCollateralFor(verified.checked, model);
  return verified;
}

/** @throws QuoteError quote.unverifiable when there is no usable collateral */
function selectUsable(
  { cached, failure }: CacheEntry,
  model: Model,
  { nowMs, graceMs }: { readonly nowMs: number; readonly graceMs: number },
): UsableCollateral {
  if (cached === null) {
    throw unverifiable(`there is no collateral for ${formatModel(model)}: ${failure}`);
  }
  const { validToMs } = cached.checked;
  if (nowMs <= validToMs) return { ...cached, atMs: nowMs };
  if (nowMs <= validToMs + graceMs) return { ...cached, atMs: validToMs };
  const expiredAt = new Date(validToMs).toISOString();
  const reason = failure ?? "the PCCS has no newer collateral";
  throw unverifiable(`the collateral for ${formatModel(model)} expired at ${expiredAt}: ${reason}`);
}

type Disk = {
  load(model: Model): Promise<KnownCollateral | null>;
  save(model: Model, collateral: Collateral): Promise<void>;
};

/** Only a cache: its content is signed, and anything missing is fetched again. */
function createDisk({ directory, root, log }: CollateralStoreOptions): Disk {
  const getPath = (model: Model): string => join(directory, `${formatModel(model)}.json`);
  return {
    load: async (model) => {
      try {
        const text = await readFile(getPath(model), "utf8");
        return checkForModel(model, collateralSchema.parse(JSON.parse(text)), root);
      } catch (error) {
        const isAbsent = error instanceof Error && "code" in error && error.code === "ENOENT";
        if (!isAbsent)
          log.warn(
            { ...model, reason: describeError(error) },
            "the collateral on disk is unusable",
          );
        return null;
      }
    },
    save: async (model, collateral) => {
      try {
        const file = getPath(model);
        await makeFolder(directory);
        await writeDurably(file, JSON.stringify(collateral));
      } catch (error) {
        log.warn({ reason: describeError(error) }, "collateral could not be saved to disk");
      }
    },
  };
}

function describeError(error: unknown): string {
  if (error instanceof QuoteError && error.fault.code === "quote.unverifiable") {
    return error.fault.reason;
  }
  const text = error instanceof Error ? error.message : String(error);
  return text.replaceAll(/\s+/g, " ").slice(0, 200);
}
