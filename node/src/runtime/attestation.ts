/** The identity of a boot, and its proof: the interface of the TEE adapter. */
import type { BootKey, MemberId } from "../consensus/state/ids.ts";

/**
 * The node's secp256k1 key. Only the TEE adapter holds the key itself; other parts of the node only request signatures.
 */
export type Wallet = {
  readonly address: MemberId;
  /** Signs 32 bytes without hashing them: r ‖ s ‖ v, 65 bytes, s low, v 0 or 1. */
  sign(hash: Uint8Array): Uint8Array;
};

/** dstack's proof that the wallet belongs to the app, in the form that the contract accepts. All fields are 0x-hex. */
export type KeyProof = {
  /** 64 bytes, uncompressed without the leading 04. */
  readonly derivedPublicKey: string;
  /** 64 bytes, uncompressed without the leading 04. */
  readonly appPublicKey: string;
  /** The app key's signature over the derived key, 65 bytes, v 0 or 1. */
  readonly appSignature: string;
  /** The KMS root key's signature over the app key, 65 bytes, v 0 or 1. */
  readonly kmsSignature: string;
};

export type EnclaveFault =
  | { readonly code: "enclave.unreachable"; readonly reason: string }
  /** The agent works, but the app-compose.json turns off something that is needed. */
  | { readonly code: "enclave.misconfigured"; readonly reason: string }
  /** The guest agent's response is not valid. */
  | { readonly code: "enclave.malformed"; readonly reason: string };

/** The `tlsKey` of a boot that serves plain HTTP, or TLS with a key that it did not generate. */
export const noTlsKey = "00".repeat(32);

/** A boot presents this so that its keys are accepted: the quote binds wallet, keys, cluster and block. */
export type BootProof = {
  readonly wallet: MemberId;
  readonly bootKey: BootKey;
  /**
   * SHA-256 of the boot's TLS key for clients (DER, SubjectPublicKeyInfo), 32 bytes of hex; `noTlsKey` if the boot did
   * not generate a TLS key itself.
   */
  readonly tlsKey: string;
  /** Decimal, because JSON has no large integers. */
  readonly blockNumber: string;
  readonly blockHash: string;
  /** Raw TDX quote, lower-case hex. */
  readonly quote: string;
  /** The guest agent's event log, JSON text. */
  readonly eventLog: string;
  /** The wallet's signature over the report data, 65 bytes, 0x-hex. */
  readonly signature: string;
  /** Proves that dstack gave this wallet to the app and the instance that the quote measured. */
  readonly keyProof: KeyProof;
};

/** A workload presents this so that its key is accepted. Nothing in it is verified yet. */
export type WorkloadProof = Pick<BootProof, "quote" | "eventLog" | "keyProof"> & {
  /** DER, SubjectPublicKeyInfo; lower-case hex. */
  readonly publicKey: string;
  /** 32 bytes, hex: the nonce of the node that received the request. */
  readonly nonce: string;
  /** Signature of the derived key in `keyProof` over the report data: 65 bytes, 0x-hex, v 0 or 1. */
  readonly signature: string;
  /**
   * Present if the workload asks to authenticate as the members' own app, instead of as the user for its compose hash.
   */
  readonly user?: string | undefined;
};

/** Lower-case hex without 0x. */
export type AppVersion = { readonly appId: string; readonly composeHash: string };

/** `noContract`: there is no code at the app id, or the code reverts, runs out of gas, or returns no boolean. */
export type VersionStatus = "allowed" | "notAllowed" | "noContract";

/** Asks the app's own contract. Throws ChainError when it cannot be read. */
export type ReadVersionStatus = (version: AppVersion) => Promise<VersionStatus>;

/** A user of the store that is identified by its code: `appId/composeHash` in hex, `appId/00…0`, or the members' own app. */
export type AdmittedWorkload = {
  readonly user: string;
  readonly publicKey: string;
  /** As in `Appraisal`. */
  readonly tcbGraceEndsMs?: number;
};

/**
 * Throws QuoteError when the proof is not valid or `isUser` returns false, and ChainError
 * when the contract cannot be read.
 */
export type VerifyWorkload = (
  proof: unknown,
  isUser: (user: string) => Promise<boolean>,
) => Promise<AdmittedWorkload>;

export type QuoteFault =
  | { readonly code: "quote.malformed"; readonly reason: string }
  | {
      readonly code: "quote.reportDataMismatch";
      readonly expected: string;
      readonly actual: string;
    }
  | { readonly code: "quote.walletMismatch"; readonly expected: string; readonly actual: string }
  | {
      readonly code: "quote.blockUnknown";
      readonly blockNumber: string;
      readonly blockHash: string;
    }
  | { readonly code: "quote.stale"; readonly ageMs: number; readonly ageMsMax: number }
  /** The cluster does not accept the content of the quote, or its signer. */
  | {
      readonly code: "quote.rejected";
      /** For example "compose hash". */
      readonly check: string;
      readonly expected: string;
      readonly actual: string;
    }
  /** The quote could not be verified: there is no fresh collateral, and no older collateral that may still be used. */
  | { readonly code: "quote.unverifiable"; readonly reason: string };

/** A machine as an accepted quote describes it. Hex is lower-case without 0x. */
export type Appraisal = {
  /** 32 bytes. */
  readonly composeHash: string;
  /** 20 bytes each. */
  readonly appId: string;
  readonly instanceId: string;
  /** 32 bytes; null if the machine did not measure it, as without a KMS. */
  readonly osImageHash: string | null;
  /** SHA-256 of the platform's PPID, 32 bytes. */
  readonly deviceId: string;
  /** Intel's status for the platform's security updates. */
  readonly tcbStatus: string;
  readonly advisoryIds: readonly string[];
  /** Present if the platform lacks updates, and is accepted only until this time, in milliseconds since the Unix epoch. */
  readonly tcbGraceEndsMs?: number;
};

/** The app epochs whose keys the contract accepts, both included. dstack derives the app's keys anew for each epoch. */
export type AppEpochs = { readonly oldest: number; readonly current: number };

/** The contract's decisions about one quote. Hex is lower-case without 0x. */
export type Admission = {
  /** 20 bytes. */
  readonly appId: string;
  /** The oldest KMS root that is allowed. The members' shared secrets come from it. */
  readonly kmsRoot: MemberId;
  /** The other allowed roots, oldest first. */
  readonly laterKmsRoots: readonly MemberId[];
  /** How often `kmsRoot` or the oldest app epoch has been replaced since the cluster started. */
  readonly kmsGeneration: number;
  /** Absent if only epoch 0 is allowed. */
  readonly appEpochs?: AppEpochs | undefined;
  readonly composeHashAllowed: boolean;
  /** The device is listed, or any device is allowed. */
  readonly deviceAllowed: boolean;
  /** The OS image is listed, or OS images are not restricted. */
  readonly osImageAllowed: boolean;
  readonly osImagesRestricted: boolean;
  readonly tcbUpToDateRequired: boolean;
};

/** The parts of a quote that the contract's allow-lists name: 32 bytes each. */
export type Machine = {
  readonly composeHash: string;
  readonly deviceId: string;
  readonly osImageHash: string | null;
};

/** Throws ChainError when the contract cannot be read. */
export type ReadAdmission = (
  machine: Machine,
  /** The result of a read that is at most this old is enough. */
  ageMsMax?: number,
  /** Called if the result comes from an earlier read, with the `performance.now()` at which that read began. */
  onReuse?: (startedMs: number) => void,
) => Promise<Admission>;

/** The result of verifying one boot. */
export type Verdict =
  | {
      readonly kind: "verified";
      readonly proof: BootProof;
      readonly appraisal: Appraisal;
      /** When it was last verified, by `performance.now()`. */
      readonly atMs: number;
    }
  | {
      readonly kind: "refused";
      readonly proof: BootProof;
      readonly fault: QuoteFault;
      /** One line with the check, the expected value and the actual one. */
      readonly reason: string;
      readonly atMs: number;
    };

/**
 * Throws QuoteError when the proof is not valid for `bootKey`, and ChainError when the contract's
 * admission rules cannot be read.
 */
export type VerifyBoot = (proof: BootProof) => Promise<Appraisal>;

/**
 * The verdicts of this process, one per boot key. Before a boot is passed in, it must
 * have proved that it holds the key.
 */
export type Verdicts = {
  /**
   * Returns the earlier result if this boot was verified before. Otherwise verifies it now and remembers the result.
   */
  readonly verify: VerifyBoot;
  get(bootKey: BootKey): Verdict | null;
  /** Boots that attestation has refused, except those that were refused only because their proof was too old. */
  refused(): readonly BootKey[];
  /**
   * Verifies all boots that `keep` selects again, with the current contract and collateral, and forgets all other
   * boots. If a boot cannot be verified now, it keeps its previous verdict.
   */
  renew(keep: (bootKey: BootKey) => boolean): Promise<void>;
};
/**
 * Returns this boot's proof. A new proof is created when the previous proof is getting old.
 *
 * @param wasRefused whether a peer has closed the connection because of the previous proof
 */
export type ProveBoot = (wasRefused?: boolean) => Promise<BootProof>;

/** Intel's names for the status of a platform's security updates, from best to worst. "Revoked" is never allowed. */
export const tcbStatuses = [
  "UpToDate",
  "SWHardeningNeeded",
  "ConfigurationNeeded",
  "ConfigurationAndSWHardeningNeeded",
  "OutOfDate",
  "OutOfDateConfigurationNeeded",
] as const;
export type TcbStatus = (typeof tcbStatuses)[number];

/** The grace period after Intel raises a TCB level. Nodes and commands share the default, so that they agree. */
export const tcbGrace = { daysDefault: 15, daysMax: 90, dayMs: 86_400_000 } as const;

/** The default and the limit of `COLLATERAL_GRACE_MS`. */
export const collateralGrace = { msDefault: 3 * 86_400_000, msMax: 30 * 86_400_000 } as const;

/** A member's `CHAIN_GRACE_MS` and `COLLATERAL_GRACE_MS`. */
export type GracePeriods = { readonly chainMs: number; readonly collateralMs: number };
