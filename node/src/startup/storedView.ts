/** Connects the rules for members without the chain (protocol.md, section 14) to the disk, the wallet and the peer port. */
import type { ClusterChain } from "../chain/chain.ts";
import { recoverSigner, signHash } from "../chain/signed/signatures.ts";
import { fillPlaceholders } from "../config/placeholders.ts";
import {
  type AdmissionCache,
  admissionsMax,
  createAdmissionCache,
} from "../runtime/contract/admissionCache.ts";
import { findGraceStartMs } from "../runtime/contract/chainGrace.ts";
import type { ChainProgress } from "../runtime/contract/chainProgress.ts";
import type { Signer } from "../runtime/contract/signedJson.ts";
import { findStoredViewMismatch, type StoredView } from "../runtime/contract/storedView.ts";
import {
  fetchViewStatements,
  type StatementOptions,
  signViewStatement,
} from "../runtime/contract/viewStatements.ts";
import {
  type ConfirmedKnowledge,
  confirmStoredView,
  createViewStatement,
  type Unconfirmed,
  type ViewStatement,
  type ViewStatements,
} from "../runtime/contract/witnesses.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { ChainView } from "../runtime/ports.ts";
import { openStoredViewFile } from "../storage/storedViewFile.ts";
import type { Enclave } from "../tee/own/enclave.ts";
import { queryView, type RespondWithView } from "../transport/viewQuery.ts";
import type { NodeContext } from "./nodeContext.ts";

/** A stored view that the members have confirmed. `readAtMs` is by `performance.now()`, and may be negative. */
export type ConfirmedView = StoredView & ConfirmedKnowledge & { readonly readAtMs: number };

export type ViewOnDisk = {
  readonly stored: StoredView | Unconfirmed;
  /** null if the endpoints have responded. */
  readonly confirmed: ConfirmedView | null;
};

/** What this node knows of the contract, for its disk, for other members, and for attestation without the chain. */
export type Knowledge = {
  readonly admissions: AdmissionCache;
  /** While the node runs on a stored view, the time is at least this. Otherwise it is 0. */
  timeMsMin(): number;
  /** Call this after each read of the view. */
  recordLag(progress: ChainProgress | null): void;
  /** How old the endpoints' newest block was at the last read of the view. */
  viewLagMs(): number;
  /** Starts from the stored view after all, if the node still has no view and the members confirm it. */
  fallBackToDisk(): Promise<void>;
  readonly respond: RespondWithView;
  /** The statements of the other members, and this node's own. */
  fetchStatements(view: ChainView): Promise<ViewStatements>;
};

/** A member that hangs delays each request for this long. It must leave time within the transport's `verifyMs`. */
const queryMsMax = 3_000;

/** The view on this disk, if it fits this node. Call this before the journal's recovered state is released. */
export async function readViewOnDisk(
  context: NodeContext,
  enclave: Enclave,
): Promise<StoredView | Unconfirmed> {
  const { config, journal } = context;
  const stored = await openFile(context, enclave).read();
  if ("problem" in stored) return stored;
  const wallet = enclave.wallet.address;
  const mismatch = findStoredViewMismatch(stored, {
    wallet,
    contract: config.contractAddress.toLowerCase(),
    composeHash: enclave.composeHash,
    endpoint: fillPlaceholders(config.endpoint, enclave),
    peerEndpoint: fillPlaceholders(config.peerEndpoint, enclave),
    recovered: journal.recovered,
  });
  return mismatch ?? stored;
}

export async function confirmViewOnDisk(
  context: NodeContext,
  enclave: Enclave,
  stored: StoredView | Unconfirmed,
): Promise<ConfirmedView | Unconfirmed> {
  if ("problem" in stored) return stored;
  const askedMs = performance.now();
  const options = { cluster: stored, signer: createSigner(enclave) };
  const statements = await askMembers(context, options, stored.view);
  const confirmed = confirmStoredView(enclave.wallet.address, stored, statements);
  if ("problem" in confirmed) return confirmed;
  return { ...stored, ...confirmed, readAtMs: askedMs - confirmed.ageMs };
}

/** Gives the member the view from the disk, if that is confirmed. Call this before attestation starts. */
export function trackKnowledge(
  context: NodeContext,
  enclave: Enclave,
  { chainId, contract, contractVersion }: ClusterChain,
  { chainView, onView }: Pick<Member, "chainView" | "onView">,
  { stored, confirmed }: ViewOnDisk,
): Knowledge {
  const { log, signal } = context;
  const file = openFile(context, enclave);
  const options = { cluster: { chainId, contract }, signer: createSigner(enclave) };
  let lagMs = 0;
  const admissions = createAdmissionCache(save, undefined, () => lagMs);
  const onDisk = "problem" in stored ? [] : stored.admissions;
  /** These stay on the disk until they are read again. They count only once the members confirm them. */
  const listUnread = () => onDisk.filter(({ machine }) => admissions.get(machine) === null);
  let startedFrom: ConfirmedView | null = null;
  const findInherited = () => (chainView()?.isStored ? startedFrom : null);
  if (confirmed !== null) startFrom(confirmed);

  function startFrom(start: ConfirmedView): void {
    const { view, readAtMs, ageMs } = start;
    startedFrom = start;
    admissions.adopt(start.admissions, readAtMs + ageMs - start.admissionsAgeMs);
    onView(view, { readAtMs, lastReadAtMs: readAtMs + ageMs - start.graceAgeMs });
    log.warn(
      { part: "chain", block: Number(view.block.number), ageMs },
      `the chain cannot be read, so this node starts from its stored view, which the members confirm and last read ${Math.round(ageMs / 1_000)} s ago`,
    );
  }

  function save(): void {
    const latest = chainView();
    const entries = [...admissions.list(), ...listUnread()].slice(0, admissionsMax);
    if (latest === null || latest.isStored || entries.length === 0 || signal.aborted) return;
    const { composeHash } = enclave;
    const identity = { chainId, contract, contractVersion, composeHash };
    void file.save({ ...identity, view: latest.view, admissions: entries });
  }

  function createOwnStatement(): ViewStatement | null {
    const latest = chainView();
    if (latest === null) return null;
    const ageMs = Math.ceil(performance.now() - latest.readAtMs);
    const known = { view: latest.view, admissions: admissions.list() };
    const own = createViewStatement(known, ageMs, findInherited()?.block);
    const graceAgeMs = Math.ceil(performance.now() - findGraceStartMs(latest));
    return { ...own, graceAgeMs, admissionsAgeMs: Math.ceil(admissions.ageMs()) };
  }

  return {
    admissions,
    timeMsMin: () => findInherited()?.timeMsMin ?? 0,
    recordLag(progress) {
      lagMs = progress?.lagMs ?? lagMs;
    },
    viewLagMs: () => lagMs,
    async fallBackToDisk() {
      const outcome = await confirmViewOnDisk(context, enclave, stored);
      if (!("problem" in outcome) && chainView() === null && !signal.aborted) startFrom(outcome);
    },
    respond(nonce) {
      const own = createOwnStatement();
      return own === null ? null : signViewStatement(options, nonce, own);
    },
    async fetchStatements(view) {
      const askedMs = performance.now();
      const statements = new Map(await askMembers(context, options, view));
      const unread = { view, admissions: listUnread() };
      const outcome = confirmStoredView(enclave.wallet.address, unread, statements);
      if (!("problem" in outcome))
        admissions.adopt(outcome.admissions, askedMs - outcome.admissionsAgeMs);
      const own = createOwnStatement();
      return own === null ? statements : statements.set(enclave.wallet.address, own);
    },
  };
}

function askMembers(
  { identity }: NodeContext,
  options: StatementOptions,
  view: ChainView,
): Promise<ViewStatements> {
  const query = (peerEndpoint: string, nonce: Uint8Array) =>
    queryView({ identity, timeoutMs: queryMsMax }, peerEndpoint, nonce);
  return fetchViewStatements({ ...options, query }, view);
}

function openFile({ config, log }: NodeContext, enclave: Enclave) {
  const signer = createSigner(enclave);
  return openStoredViewFile({
    directory: config.dataDir,
    signer,
    log: log.child({ part: "chain" }),
  });
}

function createSigner({ wallet }: Enclave): Signer {
  return {
    self: wallet.address,
    sign: (digest) => signHash(wallet, digest),
    recover: recoverSigner,
  };
}
