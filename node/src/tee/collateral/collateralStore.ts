/**
 * Provides collateral from memory, from the disk, and from the PCCS while it is reachable.
 *
 * Safety assumes: nothing about the PCCS, the network or the disk. Collateral is refused if it is not signed, is for
 * other platforms, or is older than the current collateral. Signed collateral is used until it expires, and during a
 * grace period after that only if no newer collateral is available. A host that cuts off its node can hide a revocation
 * for that long, and no longer. Liveness assumes: the PCCS responds at least once in that time.
 */
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { writeDurably } from "../../lib/durableFile.ts";
import type { Log } from "../../runtime/ports.ts";
import type { Deadline } from "../../runtime/report/deadlines.ts";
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
  /** One for each model in use whose collateral is not being renewed. @param nowMs as for `getUsable` */
  listDeadlines(nowMs: number): readonly Deadline[];
  /** Repeats the failed fetches of models in use, so that a short outage is not reported until their next quote. */
  retryFailed(): void;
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
  /** A model counts as in use for this long after its last quote. */
  readonly inUseMs?: number;
  readonly log: Log;
  /** Called after each request to the PCCS, with the reason why it failed, or with null if it succeeded. */
  readonly onAttempt?: (problem: string | null) => void;
  /** Milliseconds of a monotonic clock. */
  readonly clockMs?: () => number;
  readonly fetchMsMax?: number;
};

type CacheEntry = {
  readonly model: Model;
  cached: KnownCollateral | null;
  usedMs: number;
  /** Whether the collateral had expired at its last use. */
  wasExpired: boolean;
  triedMs: number;
  /** The error of the last attempt. */
  failure: string | null;
  /** The number of successive failed attempts. */
  failures: number;
  attempt: Promise<void> | null;
};

const retryAfterMsMin = 1_000;
export const retryAfterMsMax = 30_000;
/** A PCCS may respond with collateral that it no longer renews. That is reported at least this long before the end. */
const noticeMsMin = 3 * 86_400_000;
/** Maximum number of cached models. A homogeneous cluster needs only one entry, and there are few certified models. */
const entriesMax = 64;

export function createCollateralStore(options: CollateralStoreOptions): CollateralStore {
  const { root, graceMs, refreshAfterMs, log } = options;
  const { clockMs = () => performance.now(), fetchMsMax = 8_000, inUseMs = 3_600_000 } = options;
  const disk = createDisk(options);
  const entries = new Map<string, CacheEntry>();
  const listInUse = () =>
    [...entries.values()].filter(({ usedMs }) => clockMs() - usedMs <= inUseMs);
  let hasFetched = false;

  async function usable(platform: Model, nowMs: number): Promise<UsableCollateral> {
    // The caller may pass everything known about a platform, but only its model must appear in the log.
    const model: Model = { fmspc: platform.fmspc, authority: platform.authority };
    const entry = getEntry(entries, model);
    entry.usedMs = clockMs();
    const isNew = entry.triedMs === Number.NEGATIVE_INFINITY;
    const isExpired = entry.cached === null || nowMs > entry.cached.checked.validToMs;
    const backoffMs = Math.min(retryAfterMsMin * 2 ** (entry.failures - 1), retryAfterMsMax);
    const fetchIntervalMs = entry.failures > 0 || isExpired ? backoffMs : refreshAfterMs;
    if (clockMs() - entry.triedMs >= fetchIntervalMs) entry.attempt ??= attempt(entry);
    // During a known outage, a PCCS that hangs must not hold up the callers whom the grace period covers.
    const isInGrace = entry.cached !== null && nowMs <= entry.cached.checked.validToMs + graceMs;
    if (isNew || (isExpired && !(isInGrace && entry.failures > 0))) await entry.attempt;
    const usable = selectUsable(entry, model, { nowMs, graceMs });
    if (usable.atMs < nowMs && !entry.wasExpired)
      log.warn({ ...model, failure: entry.failure }, "using expired collateral");
    entry.wasExpired = usable.atMs < nowMs;
    return usable;
  }

  async function attempt(entry: CacheEntry): Promise<void> {
    const { model } = entry;
    if (entry.cached === null) entry.cached = await disk.load(model);
    try {
      const { pccsUrl: url, pccsCertificate: certificate = null } = options;
      const source = { url, certificate, timeoutMs: fetchMsMax, root };
      const fetched = checkForModel(model, await fetchCollateral(model, source), root);
      entry.cached = mergeFetched(entry, fetched, root);
      if (entry.failure !== null)
        log.info({ event: "resolved", ...model }, "the PCCS is reachable again");
      hasFetched = true;
      entry.failure = null;
      entry.failures = 0;
      await disk.save(model, entry.cached.collateral);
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

  return {
    getUsable: usable,
    listDeadlines: (nowMs) =>
      listInUse().flatMap((entry) => findDeadline(entry, nowMs, graceMs) ?? []),
    retryFailed() {
      for (const entry of listInUse())
        if (entry.cached !== null && entry.failures > 0) entry.attempt ??= attempt(entry);
    },
  };
}

function getEntry(entries: Map<string, CacheEntry>, model: Model): CacheEntry {
  const name = formatModel(model);
  const existing = entries.get(name);
  if (existing !== undefined) return existing;
  const oldest = entries.keys().next();
  if (entries.size >= entriesMax && oldest.done !== true) entries.delete(oldest.value);
  const entry: CacheEntry = {
    model,
    cached: null,
    usedMs: Number.NEGATIVE_INFINITY,
    wasExpired: false,
    triedMs: Number.NEGATIVE_INFINITY,
    failure: null,
    failures: 0,
    attempt: null,
  };
  entries.set(name, entry);
  return entry;
}

/**
 * A PCCS that has lost data, or lies, must not undo known revocations.
 *
 * @throws QuoteError quote.unverifiable
 */
function mergeFetched(
  { model, cached }: CacheEntry,
  fetched: KnownCollateral,
  root: Certificate,
): KnownCollateral {
  if (cached === null) return fetched;
  const merged = checkForModel(
    model,
    combineNewest(model, [cached, fetched]) ?? fetched.collateral,
    root,
  );
  // Such parts are never valid together, so keeping them would end the grace period at once.
  if (merged.checked.validFromMs > merged.checked.validToMs)
    throw unverifiable("the PCCS has renewed only some parts of the expired collateral");
  return merged;
}

function findDeadline(
  { model, cached, failure }: CacheEntry,
  nowMs: number,
  graceMs: number,
): Deadline | null {
  if (cached === null) return null;
  const remainingMs = cached.checked.validToMs + graceMs - nowMs;
  if (failure === null && remainingMs >= Math.max(graceMs, noticeMsMin)) return null;
  return { cause: "collateral", subject: formatModel(model), remainingMs };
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
        await mkdir(directory, { recursive: true });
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
