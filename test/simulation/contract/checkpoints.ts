/** The members' checkpoints: models Checkpoints.sol. */
import type {
  Certificate,
  Checkpoint,
} from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import { isNewestLog } from "../../../node/src/consensus/state/beginning.ts";
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { fastDigest } from "../digest.ts";
import type { Call, Ledger } from "./ledger.ts";
import { holdsCertificate } from "./mandates.ts";

/** Replaces the EIP-712 signature. Only the member's own code calls this in its name. */
export function signCheckpoint(member: MemberId, checkpoint: Checkpoint): string {
  const { beginning, index, logRoot, stateHash } = checkpoint;
  return `${member} vouches for ${beginning} ${index} ${logRoot} ${stateHash}`;
}

/** From this revision on, only the log that anchors first between two cold starts may anchor again. */
export const oneLogRevision = 4;

export function anchor(certificate: Certificate, revision = oneLogRevision): Call {
  return (before) => {
    const { checkpoint } = certificate;
    if (!verifies(before, certificate)) return null;
    if (checkpoint.index <= (before.anchor?.index ?? 0)) return null;
    const { beginning, index, logRoot } = checkpoint;
    const changesLog = before.anchor !== null && before.anchor.beginning !== beginning;
    if (revision >= oneLogRevision && changesLog && !before.mayChangeLog) return null;
    return { ...before, anchor: { beginning, index, logRoot }, mayChangeLog: false };
  };
}

/** Whether the contract accepts the certificate, judged only by its own state. */
export function verifies(ledger: Ledger, { checkpoint, signatures }: Certificate): boolean {
  if (ledger.beginnings.length === 0 || !isNewestLog(ledger, checkpoint.beginning, fastDigest)) {
    return false;
  }
  return holdsCertificate(ledger, signatures, (member) => signCheckpoint(member, checkpoint));
}
