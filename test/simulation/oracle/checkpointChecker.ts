/**
 * Checks the members' checkpoints against what was committed (protocol.md, invariants 8 and 9). This is an
 * implementation of RFC 9162, section 2.1, that is independent of the core's frontiers.
 */
import type {
  Anchor,
  Certificate,
  Checkpoint,
} from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import type { TreeHash } from "../../../node/src/consensus/checkpoints/merkle.ts";
import type { Hash, MemberId } from "../../../node/src/consensus/state/ids.ts";
import { verifies } from "../contract/checkpoints.ts";
import type { Ledger } from "../contract/ledger.ts";
import { letterOf } from "../names.ts";
import { Violation } from "./violation.ts";

export type CheckpointChecker = {
  /**
   * A member is about to sign.
   *
   * @param isMadeUp whether its log belongs to a made-up cluster
   */
  signing(member: MemberId, checkpoint: Checkpoint, isMadeUp: boolean): void;
  /** A leader that nobody lied to is about to send it to the contract. */
  anchoring(leader: MemberId, certificate: Certificate): void;
  /** The contract's state at a new block. */
  shows(ledger: Ledger): void;
};

type Committed = readonly { readonly hash: Hash }[];

export function createCheckpointChecker(
  committed: Committed,
  treeHash: TreeHash,
): CheckpointChecker {
  const rootOver = createRoots(committed, treeHash);
  const signed = new Map<string, Hash>();
  /** The states of the contract that changed who may sign. */
  const ledgers: Ledger[] = [];
  let anchor: Anchor | null = null;

  function checkCovers({ index, logRoot }: Anchor, who: string): void {
    if (index >= 1 && index <= committed.length && rootOver(0, index) === logRoot) return;
    throw new Violation(
      "a checkpoint covers what is committed",
      `${who} vouches for index ${index} of ${committed.length} committed, root ${logRoot.slice(0, 8)}`,
    );
  }

  return {
    signing(member, checkpoint, isMadeUp) {
      if (!isMadeUp) checkCovers(checkpoint, letterOf(member));
      // The true cluster reaches that index as well, and two different roots make the contract revoke the member.
      else if (ledgers[0]?.beginnings.includes(checkpoint.beginning)) {
        throw new Violation(
          "a member signs one root for an index",
          `${letterOf(member)} signs a log that was made up at ${checkpoint.index}, under a true beginning`,
        );
      }
      const key = `${member} ${checkpoint.beginning} ${checkpoint.index}`;
      const earlier = signed.get(key) ?? checkpoint.logRoot;
      signed.set(key, earlier);
      if (earlier === checkpoint.logRoot) return;
      throw new Violation("a member signs one root for an index", key);
    },
    anchoring(leader, certificate) {
      const { checkpoint } = certificate;
      // The certificate may fit the state of an earlier block, because members change while signatures are gathered.
      const isCertificate = ledgers.some((ledger) =>
        verifies({ ...ledger, beginnings: [checkpoint.beginning] }, certificate),
      );
      if (isCertificate) return;
      const { index } = checkpoint;
      const signers = certificate.signatures.map(({ member }) => letterOf(member)).join(" ");
      throw new Violation(
        "a certificate verifies from contract state alone",
        `${letterOf(leader)} brings the signatures of ${signers} for index ${index}`,
      );
    },
    shows(ledger) {
      const isKnown =
        ledger.roster === ledgers[0]?.roster && ledger.revoked === ledgers[0]?.revoked;
      if (!isKnown) ledgers.unshift(ledger);
      if (ledger.anchor !== null && ledger.anchor !== anchor)
        checkCovers(ledger.anchor, "the chain");
      anchor = ledger.anchor;
    },
  };
}

/** Caches roots over the committed leaves [start, start + size), which never change. */
function createRoots(
  committed: Committed,
  { leaf, node }: TreeHash,
): (start: number, size: number) => Hash {
  const known = new Map<string, Hash>();

  function rootOver(start: number, size: number): Hash {
    const key = `${start} ${size}`;
    const earlier = known.get(key);
    if (earlier !== undefined) return earlier;
    const root = size === 1 ? leaf(committed[start]?.hash as Hash) : split(start, size);
    known.set(key, root);
    return root;
  }

  /** Splits at the largest power of two smaller than `size`. */
  function split(start: number, size: number): Hash {
    const left = 2 ** Math.floor(Math.log2(size - 1));
    return node(rootOver(start, left), rootOver(start + left, size - left));
  }

  return rootOver;
}
