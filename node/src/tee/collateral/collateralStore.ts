/**
 * Provides collateral: from memory, from the disk, and from the PCCS while that answers.
 *
 * Safety assumes: nothing of PCCS, network or disk. Collateral is refused if it is not signed, is for other platforms,
 * or was signed before the present one. Signed collateral is used until it expires, and during a grace period after
 * that only if there is no newer one. A host that cuts off its node can hide a revocation for that long, and no longer.
 * Liveness assumes: the PCCS answers now and then, at least once in that time.
 */
import { readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { makeFolder } from "../../folder.ts";
import type { Log } from "../../runtime/ports.ts";
import type { Certificate } from "../quote/certificates.ts";
import { type Model, nameOfModel } from "../quote/pck.ts";
import { QuoteError, unverifiable } from "../quote/quote.ts";
import { type Collateral, collateralSchema, expectCollateralFor } from "./collateral.ts";
import { type KnownCollateral, knownCollateral, newestFor } from "./knownCollateral.ts";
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
  usable(model: Model, nowMs: number): Promise<UsableCollateral>;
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
  /** Called after each request to the PCCS: with why it failed, or with null. */
  readonly onAttempt?: (problem: string | null) => void;
  /** Milliseconds of a monotonic clock. */
  readonly clockMs?: () => number;
  readonly fetchMsMax?: number;
};

type Shelf = {
  kept: KnownCollateral | null;
  triedMs: number;
  /** The error of the last attempt. */
  failure: string | null;
  /** The number of successive failed attempts. */
  failures: number;
  attempt: Promise<void> | null;
};

const retryAfterMsMin = 1_000;
const retryAfterMsMax = 30_000;
/** A homogeneous cluster needs only one, and there are few certified models. */
const shelvesMax = 64;

export function createCollateralStore(options: CollateralStoreOptions): CollateralStore {
  const { root, graceMs, refreshAfterMs, log } = options;
  const { clockMs = () => performance.now(), fetchMsMax = 8_000 } = options;
  const disk = createDisk(options);
  const shelfOf = createShelves();
  let hasFetched = false;

  async function usable(wanted: Model, nowMs: number): Promise<UsableCollateral> {
    // The caller may pass everything known about a platform, but only its model must appear in the log.
    const model: Model = { fmspc: wanted.fmspc, authority: wanted.authority };
    const shelf = shelfOf(model);
    const isNew = shelf.triedMs === Number.NEGATIVE_INFINITY;
    const isOver = shelf.kept === null || nowMs > shelf.kept.checked.validToMs;
    const waitMs = Math.min(retryAfterMsMin * 2 ** (shelf.failures - 1), retryAfterMsMax);
    const dueMs = shelf.failures > 0 || isOver ? waitMs : refreshAfterMs;
    if (clockMs() - shelf.triedMs >= dueMs) shelf.attempt ??= attempt(model, shelf);
    // If this process fetched the present collateral itself, do not wait for the update.
    if (isNew || isOver) await shelf.attempt;
    const usable = chosen(shelf, model, { nowMs, graceMs });
    if (usable.atMs < nowMs)
      log.warn({ ...model, failure: shelf.failure }, "old collateral is used");
    return usable;
  }

  async function attempt(model: Model, shelf: Shelf): Promise<void> {
    if (shelf.kept === null) shelf.kept = await disk.load(model);
    try {
      const { pccsUrl: url, pccsCertificate: certificate = null } = options;
      const source = { url, certificate, timeoutMs: fetchMsMax, root };
      const fetched = knownFor(model, await fetchCollateral(model, source), root);
      if (shelf.failure !== null) log.info({ ...model }, "the PCCS answers again");
      hasFetched = true;
      shelf.failure = null;
      shelf.failures = 0;
      // A PCCS that has lost data, or lies, must not undo known revocations.
      const known = shelf.kept === null ? [fetched] : [shelf.kept, fetched];
      const newest = newestFor(model, known) ?? fetched.collateral;
      shelf.kept = knownFor(model, newest, root);
      await disk.save(model, newest);
    } catch (error) {
      const reason = reasonOf(error);
      if (shelf.failure !== reason) log.warn({ ...model, reason }, "collateral could not be had");
      shelf.failure = reason;
      shelf.failures += 1;
    } finally {
      shelf.triedMs = clockMs();
      shelf.attempt = null;
      // A stranger's quote may name a model that the PCCS rightly does not know.
      if (shelf.kept !== null || !hasFetched) options.onAttempt?.(shelf.failure);
    }
  }

  return { usable };
}

function createShelves(): (model: Model) => Shelf {
  const shelves = new Map<string, Shelf>();
  return (model) => {
    const name = nameOfModel(model);
    const known = shelves.get(name);
    if (known !== undefined) return known;
    const oldest = shelves.keys().next();
    if (shelves.size >= shelvesMax && oldest.done !== true) shelves.delete(oldest.value);
    const triedMs = Number.NEGATIVE_INFINITY;
    const shelf: Shelf = { kept: null, triedMs, failure: null, failures: 0, attempt: null };
    shelves.set(name, shelf);
    return shelf;
  };
}

/** @throws QuoteError quote.unverifiable */
function knownFor(model: Model, collateral: Collateral, root: Certificate): KnownCollateral {
  const known = knownCollateral(collateral, root);
  expectCollateralFor(known.checked, model);
  return known;
}

/** @throws QuoteError quote.unverifiable when there is no usable collateral */
function chosen(
  { kept, failure }: Shelf,
  model: Model,
  { nowMs, graceMs }: { readonly nowMs: number; readonly graceMs: number },
): UsableCollateral {
  if (kept === null) {
    throw unverifiable(`there is no collateral for ${nameOfModel(model)}: ${failure}`);
  }
  const { validToMs } = kept.checked;
  if (nowMs <= validToMs) return { ...kept, atMs: nowMs };
  if (nowMs <= validToMs + graceMs) return { ...kept, atMs: validToMs };
  const endedAt = new Date(validToMs).toISOString();
  const why = failure ?? "the PCCS has none that is newer";
  throw unverifiable(`the collateral for ${nameOfModel(model)} ended at ${endedAt}: ${why}`);
}

type Disk = {
  load(model: Model): Promise<KnownCollateral | null>;
  save(model: Model, collateral: Collateral): Promise<void>;
};

/** Only a cache: its content is signed, and anything missing is fetched again. */
function createDisk({ directory, root, log }: CollateralStoreOptions): Disk {
  const fileOf = (model: Model): string => join(directory, `${nameOfModel(model)}.json`);
  return {
    load: async (model) => {
      try {
        const text = await readFile(fileOf(model), "utf8");
        return knownFor(model, collateralSchema.parse(JSON.parse(text)), root);
      } catch (error) {
        const isAbsent = error instanceof Error && "code" in error && error.code === "ENOENT";
        if (!isAbsent) log.warn({ ...model, reason: reasonOf(error) }, "kept collateral is no use");
        return null;
      }
    },
    save: async (model, collateral) => {
      try {
        const file = fileOf(model);
        await makeFolder(directory);
        await writeFile(`${file}.new`, JSON.stringify(collateral));
        await rename(`${file}.new`, file);
      } catch (error) {
        log.warn({ reason: reasonOf(error) }, "collateral could not be kept on disk");
      }
    },
  };
}

function reasonOf(error: unknown): string {
  if (error instanceof QuoteError && error.fault.code === "quote.unverifiable") {
    return error.fault.reason;
  }
  const text = error instanceof Error ? error.message : String(error);
  return text.replaceAll(/\s+/g, " ").slice(0, 200);
}
