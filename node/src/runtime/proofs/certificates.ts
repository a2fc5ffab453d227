/**
 * The newest checkpoint that a quorum of the current roster signed (protocol.md, "Checkpoints"). Receipts and proofs
 * are based on it.
 *
 * Safety does not depend on this file, because clients check every proof. This code only prevents a member that sends
 * invalid signatures from making this node return invalid proofs.
 */
import {
  type Certificate,
  isSameCheckpoint,
  type SignedCheckpoint,
} from "../../consensus/checkpoints/checkpoint.ts";
import { isNewestLog } from "../../consensus/state/beginning.ts";
import type { MemberId } from "../../consensus/state/ids.ts";
import { isQuorumOfEach } from "../../consensus/state/quorum.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import type { RecoverCheckpointSigner } from "../ports.ts";
import type { Certified } from "./certified.ts";

export type CertificatesOptions = {
  readonly replica: () => Replica;
  readonly recoverCheckpointSigner: RecoverCheckpointSigner;
  readonly cluster: { readonly chainId: number; readonly contract: string };
};

export type Certificates = {
  /** null if there is no certificate that the contract would accept now. */
  newest(): Promise<Certificate | null>;
  /** The certificate in the form that clients verify. */
  format(certificate: Certificate): Certified;
};

export function createCertificates({
  replica,
  recoverCheckpointSigner,
  cluster,
}: CertificatesOptions): Certificates {
  let newest: { readonly received: Certificate; readonly verified: Promise<Certificate> } | null =
    null;
  /** The last valid certificate. A newer certificate may lack a quorum once its invalid signatures are dropped. */
  let lastValid: Certificate | null = null;

  return {
    async newest() {
      const { certification, setup } = replica();
      const { certificate: received, ownSigned } = certification;
      if (received !== null && received !== newest?.received) {
        const recover = skipOwnSignature(recoverCheckpointSigner, setup.self.member, ownSigned);
        newest = { received, verified: dropInvalidSignatures(received, recover) };
      }
      const verified = newest === null ? null : await newest.verified;
      if (verified !== null && isAcceptable(replica(), verified)) lastValid = verified;
      return lastValid !== null && isAcceptable(replica(), lastValid) ? lastValid : null;
    },
    format(certificate) {
      const { beginning, index, logRoot, stateHash } = certificate.checkpoint;
      return {
        chainId: cluster.chainId,
        contract: toPrefixedHex(cluster.contract.slice(2)),
        checkpoint: {
          beginning: toPrefixedHex(beginning),
          index,
          logRoot: toPrefixedHex(logRoot),
          stateHash: toPrefixedHex(stateHash),
        },
        signatures: formatSignatures(certificate, replica()),
      };
    },
  };
}

/** A recovery blocks the thread for milliseconds, and this node knows the signer of what it has signed itself. */
function skipOwnSignature(
  recover: RecoverCheckpointSigner,
  self: MemberId,
  own: SignedCheckpoint | null,
): RecoverCheckpointSigner {
  return async (checkpoint, signature) =>
    own?.signature === signature && isSameCheckpoint(own.checkpoint, checkpoint)
      ? self
      : recover(checkpoint, signature);
}

/** Removes signatures that are not the member's own, as the core does not check them. */
async function dropInvalidSignatures(
  { checkpoint, signatures }: Certificate,
  recoverCheckpointSigner: RecoverCheckpointSigner,
): Promise<Certificate> {
  const recovered = await Promise.all(
    signatures.map(async ({ member, signature }) => {
      const signer = await recoverCheckpointSigner(checkpoint, signature);
      return signer === member ? [{ member, signature }] : [];
    }),
  );
  return { checkpoint, signatures: recovered.flat() };
}

/**
 * Whether the contract, as this node sees it, would accept the certificate, and this log is committed up to its
 * checkpoint.
 */
function isAcceptable(
  { view, commitIndex, setup }: Replica,
  { checkpoint, signatures }: Certificate,
): boolean {
  if (view === null || checkpoint.index > commitIndex) return false;
  if (!isNewestLog(view, checkpoint.beginning, setup.digest)) return false;
  const signers = signatures.map(({ member }) => member);
  const validSigners = new Set<MemberId>(
    signers.filter((member) => !view.revoked.includes(member)),
  );
  return isQuorumOfEach([view.roster], validSigners);
}

function formatSignatures({ signatures }: Certificate, { view }: Replica): Certified["signatures"] {
  return (view?.roster.members ?? []).flatMap(({ slot, id }) => {
    const memberSignature = signatures.find(({ member }) => member === id);
    if (memberSignature === undefined || view?.revoked.includes(id)) return [];
    return [
      {
        slot,
        wallet: toPrefixedHex(id.slice(2)),
        signature: toPrefixedHex(memberSignature.signature.slice(2)),
      },
    ];
  });
}

export function toPrefixedHex(digits: string): `0x${string}` {
  return `0x${digits.toLowerCase()}`;
}
