/** The evidence that a member presents, and the policy that it is checked against. */
import type { ReadAdmission } from "../../node/src/runtime/attestation.ts";
import type { Block, MemberRecord } from "../../node/src/runtime/ports.ts";
import type { Policy } from "../../node/src/tee/appraise.ts";
import type { Collateral } from "../../node/src/tee/collateral/collateral.ts";
import type { Certificate } from "../../node/src/tee/quote/certificates.ts";
import type { Pck } from "../../node/src/tee/quote/pck.ts";

/** The policy that a member's evidence is checked against. */
export type AttestationPolicy = {
  readonly cluster: { readonly chainId: number; readonly contract: string };
  /** The newest block, as the verifier's endpoints show it; null if they cannot be reached. */
  readonly head: Block | null;
  readonly blockAt: (number: bigint, expectedHash?: string) => Promise<Block | null>;
  /** Leaves out the requests whose results cannot change a verdict. */
  readonly isLean?: boolean;
  /** Whether the verifier has accepted this cluster before. */
  readonly isRecheck?: boolean;
  /** How long expired collateral still counts; by default not at all. */
  readonly collateralGraceMs?: number;
  readonly readAdmission: ReadAdmission;
  readonly root: Certificate;
  readonly policy: Policy;
  /** Lower-case hex; empty: any hash that the contract allows. */
  readonly composeHashes: readonly string[];
  /** Maximum time since the block in a quote was the newest block; null for no limit. */
  readonly maxAgeMs: number | null;
  /** The time at which certificates and collateral must be valid, in milliseconds since the Unix epoch. */
  readonly nowMs: number;
  /** @throws QuoteError quote.unverifiable if there is none for that platform */
  readonly collateralFor: (pck: Pck) => Promise<Collateral>;
};

export type PresentedEvidence = {
  /** The member's record in the contract. */
  readonly member: Pick<MemberRecord, "id" | "instanceId">;
  /** 32 bytes, hex: the value that the member was asked to put into its quote. */
  readonly nonce: string;
  readonly response: unknown;
};
