/** Connects the rules for members without the chain (protocol.md, section 14) to the disk, the wallet and the peer port. */
import type { ClusterChain } from "../chain/chain.ts";
import { recoverSigner, signHash } from "../chain/signed/signatures.ts";
import { fillPlaceholders } from "../config/placeholders.ts";
import { type AdmissionCache, createAdmissionCache } from "../runtime/contract/admissionCache.ts";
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

/** What this node knows of the contract, for its disk, for other members, and for attestation without the chain. */
export type Knowledge = {
  /** null if the node has started with the chain. */
  readonly confirmed: ConfirmedView | null;
  readonly admissions: AdmissionCache;
  /** Call this after each read of the contract. */
  save(): void;
  readonly respond: RespondWithView;
  /** The statements of the other members, and this node's own. */
  fetchStatements(view: ChainView): Promise<ViewStatements>;
};

/** A member that hangs delays each request for this long. It must leave time within the transport's `verifyMs`. */
const queryMsMax = 3_000;

/** Asks the members to confirm the view on this disk. Call this before the journal's recovered state is released. */
export async function confirmViewOnDisk(
  context: NodeContext,
  enclave: Enclave,
): Promise<ConfirmedView | Unconfirmed> {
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
  if (mismatch !== null) return mismatch;
  const askedMs = performance.now();
  const options = { cluster: stored, signer: createSigner(enclave) };
  const statements = await askMembers(context, options, stored.view);
  const confirmed = confirmStoredView(wallet, stored, statements);
  if ("problem" in confirmed) return confirmed;
  return { ...stored, ...confirmed, readAtMs: askedMs - confirmed.ageMs };
}

export function trackKnowledge(
  context: NodeContext,
  enclave: Enclave,
  { chainId, contract, contractVersion }: ClusterChain,
  { chainView }: Pick<Member, "chainView">,
  confirmed: ConfirmedView | null,
): Knowledge {
  const { signal } = context;
  const file = openFile(context, enclave);
  const options = { cluster: { chainId, contract }, signer: createSigner(enclave) };
  const admissions = createAdmissionCache(confirmed?.admissions, save);

  function save(): void {
    const latest = chainView();
    const entries = admissions.list();
    if (latest === null || latest.isStored || entries.length === 0 || signal.aborted) return;
    const { composeHash } = enclave;
    const identity = { chainId, contract, contractVersion, composeHash };
    void file.save({ ...identity, view: latest.view, admissions: entries });
  }

  function createOwnStatement(): ViewStatement | null {
    const latest = chainView();
    if (latest === null) return null;
    const ageMs = Math.ceil(performance.now() - latest.readAtMs);
    return createViewStatement({ view: latest.view, admissions: admissions.list() }, ageMs);
  }

  return {
    confirmed,
    admissions,
    save,
    respond(nonce) {
      const own = createOwnStatement();
      return own === null ? null : signViewStatement(options, nonce, own);
    },
    async fetchStatements(view) {
      const statements = new Map(await askMembers(context, options, view));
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
