/**
 * Checks whether the members hold the same log, by the checkpoints that each of them signed.
 *
 * Safety assumes: a member's wallet signs only what its enclave found in its own log. Equal roots
 * at one index mean equal logs up to there, and say nothing about later entries.
 *
 * @see protocol.md, "Checkpoints"
 */
import type {
  Anchor,
  Checkpoint,
  SignedCheckpoint,
} from "../../node/src/consensus/checkpoints/checkpoint.ts";
import { positionOfLog } from "../../node/src/consensus/state/beginning.ts";
import type { ContractView } from "../../node/src/consensus/state/contractView.ts";
import { type Hash, type MemberId, noHash } from "../../node/src/consensus/state/ids.ts";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import type { RecoverCheckpointSigner } from "../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../node/src/storage/digest.ts";
import { asUnjudged, type Finding, failed, ok, skipped } from "./finding.ts";

/** One member's signed checkpoint. The signature was recovered to the member's wallet. */
export type MemberCheckpoint = SignedCheckpoint & { readonly wallet: MemberId };

/** Checkpoints that cannot belong to the same log. They prove that a member, or the cluster, is faulty. */
export type Fork = {
  readonly beginning: Hash;
  readonly index: number;
  /** The conflicting signed checkpoints. */
  readonly words: readonly MemberCheckpoint[];
};

export type LogComparison = {
  readonly findings: ReadonlyMap<MemberId, readonly Finding[]>;
  readonly forks: readonly Fork[];
  /** The latest checkpoint that all members signed with the same hashes; null if there is none. */
  readonly common: Checkpoint | null;
  /** Members whose newest checkpoint is older than another member's newest checkpoint, or older than the anchor. */
  readonly laggards: readonly MemberId[];
};

/**
 * Returns the checkpoints that the member signed (`checkpoints`), and a description of each checkpoint with another signer
 * (`foreign`).
 */
export async function verifyCheckpointSignatures(
  wallet: MemberId,
  signed: readonly { readonly checkpoint: unknown; readonly signature: string }[],
  recover: RecoverCheckpointSigner,
): Promise<{ readonly words: readonly MemberCheckpoint[]; readonly foreign: readonly string[] }> {
  const words: MemberCheckpoint[] = [];
  const foreign: string[] = [];
  for (const { checkpoint: claimed, signature } of signed) {
    const checkpoint = claimed as Checkpoint;
    const signer = await recover(checkpoint, signature);
    if (signer === wallet) words.push({ wallet, checkpoint, signature });
    else foreign.push(`index ${checkpoint.index}, signed by ${signer ?? "nobody"}`);
  }
  return { words, foreign };
}

/**
 * @param roster.members the members that responded, out of `rosterSize`
 * @param checkpoints the members' signed checkpoints, in any order; duplicates are ignored
 */
export function compareLogs(
  roster: { readonly members: readonly MemberId[]; readonly rosterSize: number },
  checkpoints: readonly MemberCheckpoint[],
  { anchor, beginnings }: Pick<ContractView, "anchor" | "beginnings">,
): LogComparison {
  const { members } = roster;
  const isLater = createIsLater(beginnings);
  const findNewest = createFindNewest(isLater);
  const groupsByPosition = groupByPosition(checkpoints);
  const forks = [...groupsByPosition.values()].filter(isFork).map(toFork);
  const common = findNewest(
    [...groupsByPosition.values()].filter(
      (group) => !isFork(group) && members.every((id) => signedBy(group, id)),
    ),
  );
  const findNewestSigned = (id: MemberId) =>
    findNewest([...groupsByPosition.values()].filter((group) => signedBy(group, id)));
  const latest = findNewest([...groupsByPosition.values()]);
  const newestKnown =
    anchor !== null && (latest === null || isLater(anchor, latest)) ? anchor : latest;
  const laggards = members.filter((id) => {
    const newestSigned = findNewestSigned(id);
    return newestSigned !== null && newestKnown !== null && isLater(newestKnown, newestSigned);
  });
  const findings = members.map((id) => {
    const newestSigned = findNewestSigned(id);
    const context = {
      ...roster,
      groups: groupsByPosition,
      anchor,
      common,
      newestSigned,
      findNewest,
    };
    return [id, [checkLogRoot(id, context), ...checkAnchor(id, context)]] as const;
  });
  return { findings: new Map(findings), forks, common, laggards };
}

type CheckpointGroup = readonly MemberCheckpoint[];
type CheckpointGroups = ReadonlyMap<string, CheckpointGroup>;
type ComparisonContext = {
  readonly members: readonly MemberId[];
  readonly rosterSize: number;
  /** All signed checkpoints, grouped by their beginning and log index. */
  readonly groups: CheckpointGroups;
  readonly anchor: Anchor | null;
  readonly common: Checkpoint | null;
  /** The newest checkpoint that this member signed. */
  readonly newestSigned: Checkpoint | null;
  readonly findNewest: FindNewest;
};
type FindNewest = (groups: readonly CheckpointGroup[]) => Checkpoint | null;

const check = "log root";

function checkLogRoot(id: MemberId, context: ComparisonContext): Finding {
  const { members, rosterSize, groups, common, newestSigned, findNewest } = context;
  const fork = [...groups.values()].find(
    (group) => isFork(group) && isOutvoted(group, id, rosterSize),
  );
  if (fork !== undefined) return forkFinding(fork, id);
  if (newestSigned === null) return uncomparedFinding(id, context, "no checkpoint that it signed");
  if (common !== null && members.length > 1) {
    return sameRootFinding(
      `${describeCheckpoint(common)}, signed by all ${members.length} responding members`,
    );
  }
  const shared = [...groups.values()].filter((group) => findAgreeing(group, id).length > 1);
  const newestSoFar = findNewest(
    shared.map((group) => group.filter(({ wallet }) => wallet === id)),
  );
  if (newestSoFar === null)
    return uncomparedFinding(id, context, `its newest is at index ${newestSigned.index}`);
  const otherSignerCount = findAgreeing(groups.get(positionKey(newestSoFar)) ?? [], id).length - 1;
  return sameRootFinding(
    `${describeCheckpoint(newestSoFar)}, also signed by ${otherSignerCount} of ${members.length} responding members`,
  );
}

/** The finding for a member whose log cannot be compared with any other. The absence of a fork proves nothing then. */
function uncomparedFinding(
  id: MemberId,
  { rosterSize, groups, anchor, newestSigned }: ComparisonContext,
  actual: string,
) {
  if (rosterSize === 1) return skipped("same log root", check, "there is no other member");
  const isAnchored =
    newestSigned !== null &&
    anchor !== null &&
    positionKey(newestSigned) === positionKey(anchor) &&
    newestSigned.logRoot === anchor.logRoot;
  if (isAnchored)
    return sameRootFinding(`${describeCheckpoint(newestSigned)}, matching the contract's anchor`);
  const otherMembersCheckpoints = [...groups.values()].flat().filter(({ wallet }) => wallet !== id);
  const indexes = otherMembersCheckpoints.map(({ checkpoint }) => checkpoint.index);
  const indexRange =
    indexes.length === 0 ? "none yet" : `from ${Math.min(...indexes)} to ${Math.max(...indexes)}`;
  const expected = `a signed checkpoint at an index that another member signed (${indexRange})`;
  return asUnjudged("members", failed("same log root", check, { expected, actual }));
}

function forkFinding(group: CheckpointGroup, id: MemberId): Finding {
  const [own] = group.filter(({ wallet }) => wallet === id);
  const other = group.find((entry) => own !== undefined && differ(entry, own));
  if (own === undefined || other === undefined) throw new Error("a fork has two sides");
  const { index } = own.checkpoint;
  return failed("same log root", check, {
    expected: `at index ${index}: ${formatHashes(other)}, signed by ${other.wallet}`,
    actual: `${formatHashes(own)}, signed by ${own.wallet}`,
  });
}

function checkAnchor(id: MemberId, { groups, anchor }: ComparisonContext): readonly Finding[] {
  if (anchor === null) return [];
  const name = "contract's anchor";
  const [own] = (groups.get(positionKey(anchor)) ?? []).filter(({ wallet }) => wallet === id);
  if (own === undefined) {
    const actual = `it showed no checkpoint of its own at index ${anchor.index}`;
    return [skipped("same log root", name, actual)];
  }
  const [expected, actual] = [anchor.logRoot, own.checkpoint.logRoot].map(
    (root) => `root ${root} at index ${anchor.index}`,
  );
  if (expected === actual) return [ok("same log root", name, actual ?? "")];
  return [failed("same log root", name, { expected: expected ?? "", actual: actual ?? "" })];
}

/** Whether a member is on the losing side of a fork: it signed conflicting checkpoints, or no quorum agrees with it. */
function isOutvoted(group: CheckpointGroup, id: MemberId, rosterSize: number): boolean {
  const own = group.filter(({ wallet }) => wallet === id);
  const [first] = own;
  if (first === undefined) return false;
  if (own.some((entry) => differ(entry, first))) return true;
  return findAgreeing(group, id).length < quorumSize(rosterSize);
}

function groupByPosition(checkpoints: readonly MemberCheckpoint[]): CheckpointGroups {
  const groupsByPosition = new Map<string, MemberCheckpoint[]>();
  for (const entry of checkpoints) {
    const group = groupsByPosition.get(positionKey(entry.checkpoint)) ?? [];
    const isKnown = group.some((known) => known.wallet === entry.wallet && !differ(known, entry));
    if (!isKnown) groupsByPosition.set(positionKey(entry.checkpoint), [...group, entry]);
  }
  return groupsByPosition;
}

/** The key includes the beginning, because after a cold start the same index may hold another entry. */
const positionKey = ({ beginning, index }: Position) => `${beginning} ${index}`;

/** The members that agree with this member's first checkpoint in the group, including the member itself. */
function findAgreeing(group: CheckpointGroup, id: MemberId): readonly MemberId[] {
  const own = group.find(({ wallet }) => wallet === id);
  return own === undefined ? [] : listSigners(group.filter((entry) => !differ(entry, own)));
}

const differ = (a: MemberCheckpoint, b: MemberCheckpoint): boolean =>
  formatHashes(a) !== formatHashes(b);
const isFork = (group: CheckpointGroup): boolean =>
  group.some((entry) => group[0] !== undefined && differ(entry, group[0]));
const signedBy = (group: CheckpointGroup, id: MemberId): boolean =>
  group.some(({ wallet }) => wallet === id);
const listSigners = (group: CheckpointGroup) => [...new Set(group.map(({ wallet }) => wallet))];

function toFork(words: CheckpointGroup): Fork {
  const { beginning = noHash, index = 0 } = words[0]?.checkpoint ?? {};
  return { beginning, index, words };
}

function createFindNewest(isLater: IsLater): FindNewest {
  return (groups) => {
    const checkpoints = groups.flatMap(([entry]) =>
      entry === undefined ? [] : [entry.checkpoint],
    );
    return checkpoints.reduce<Checkpoint | null>(
      (newestSoFar, candidate) =>
        newestSoFar === null || isLater(candidate, newestSoFar) ? candidate : newestSoFar,
      null,
    );
  };
}

type Position = Pick<Checkpoint, "beginning" | "index">;
type IsLater = (a: Position, b: Position) => boolean;

/** Orders by the beginnings on the contract, then by index. */
function createIsLater(beginnings: readonly Hash[]): IsLater {
  const positionOf = ({ beginning }: Position) => positionOfLog(beginnings, beginning, sha256Chain);
  return (a, b) =>
    a.beginning === b.beginning ? a.index > b.index : positionOf(a) > positionOf(b);
}

function formatHashes({ checkpoint: { logRoot, stateHash } }: MemberCheckpoint): string {
  return `root ${logRoot}, state ${stateHash}`;
}

const describeCheckpoint = ({ index, logRoot }: Checkpoint): string =>
  `root ${logRoot} at index ${index}`;
const sameRootFinding = (actual: string): Finding => ok("same log root", check, actual);
