/**
 * Checks that a minority of bad hosts cannot stop the cluster for good with an anchor (protocol.md, 17.2 and 17.3). Anyone may
 * submit a certificate, so it is enough that the signatures exist.
 */
import type { Checkpoint } from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import {
  type Digest,
  type Hash,
  type MemberId,
  noHash,
} from "../../../node/src/consensus/state/ids.ts";
import { anchor, signCheckpoint } from "../contract/checkpoints.ts";
import { isInGoodStanding, type Ledger } from "../contract/ledger.ts";
import { Violation } from "./violation.ts";

export type OvertakingChecker = {
  signing(member: MemberId, checkpoint: Checkpoint): void;
  shows(ledger: Ledger): void;
  committed(entry: Entry): void;
};

type Signed = { readonly checkpoint: Checkpoint; readonly signers: Set<MemberId> };

export function createOvertakingChecker(digest: Digest): OvertakingChecker {
  /** By name, and then by root. */
  const signed = new Map<Hash, Map<Hash, Signed>>();
  let ledger: Ledger | null = null;
  let ownBeginning = noHash;
  let rivalNames: readonly Hash[] = [];

  function check(): void {
    for (const name of rivalNames) {
      for (const one of signed.get(name)?.values() ?? []) {
        if (ledger === null || (ledger.anchor?.beginning !== name && !canAnchor(ledger, one)))
          continue;
        throw new Violation(
          "no certificate overtakes the committed log",
          `a quorum has signed index ${one.checkpoint.index} for a log with another beginning`,
        );
      }
    }
  }

  return {
    signing(member, checkpoint) {
      const { beginning: name, logRoot } = checkpoint;
      const byRoot = signed.get(name) ?? new Map<Hash, Signed>();
      const signers = new Set(byRoot.get(logRoot)?.signers).add(member);
      signed.set(name, byRoot.set(logRoot, { checkpoint, signers }));
      check();
    },
    shows(next) {
      if (next.beginnings !== ledger?.beginnings)
        rivalNames = listRivalNames(next.beginnings, ownBeginning, digest);
      ledger = next;
      check();
    },
    committed({ index, body }) {
      if (body.kind !== "term-start" || (!body.cold && index > 1)) return;
      ownBeginning = body.beginning;
      rivalNames = listRivalNames(ledger?.beginnings ?? [], ownBeginning, digest);
      check();
    },
  };
}

/** The names that logs with other beginnings have had since `own` is on the contract. */
function listRivalNames(beginnings: readonly Hash[], own: Hash, digest: Digest): readonly Hash[] {
  if (!beginnings.includes(own)) return [];
  const others = beginnings.filter((other) => other !== own);
  return beginnings
    .slice(beginnings.indexOf(own))
    .flatMap((newest) =>
      others.map((other) =>
        other === newest ? newest : digest(newest, Buffer.from(other, "hex")),
      ),
    );
}

function canAnchor(ledger: Ledger, { checkpoint, signers }: Signed): boolean {
  const signatures = [...signers]
    .filter((member) => isInGoodStanding(ledger, member))
    .map((member) => ({ member, signature: signCheckpoint(member, checkpoint) }));
  return anchor({ checkpoint, signatures })(ledger, 0) !== null;
}
