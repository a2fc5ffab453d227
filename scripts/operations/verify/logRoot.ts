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
} from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import { positionOfLog } from "../../../node/src/consensus/state/beginning.ts";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import { type Hash, type MemberId, noHash } from "../../../node/src/consensus/state/ids.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { RecoverCheckpointSigner } from "../../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../../node/src/storage/digest.ts";
import { type Finding, failed, ok, skipped } from "./finding.ts";

/** One member's signed checkpoint. The signature was recovered to the member's wallet. */
export type Word = SignedCheckpoint & { readonly wallet: MemberId };

/** Checkpoints that cannot be of the same log. They convict a member, or the cluster. */
export type Fork = {
  readonly beginning: Hash;
  readonly index: number;
  readonly words: readonly Word[];
};

export type LogComparison = {
  readonly findings: ReadonlyMap<MemberId, readonly Finding[]>;
  readonly forks: readonly Fork[];
  /** The latest checkpoint that all members signed alike; null: there is none. */
  readonly common: Checkpoint | null;
  /** Members whose newest checkpoint is older than another's, or than the anchor. */
  readonly laggards: readonly MemberId[];
};

/** Keeps the checkpoints that the member signed, and reports the others. */
export async function wordsOf(
  wallet: MemberId,
  signed: readonly { readonly checkpoint: unknown; readonly signature: string }[],
  recover: RecoverCheckpointSigner,
): Promise<{ readonly words: readonly Word[]; readonly foreign: readonly string[] }> {
  const words: Word[] = [];
  const foreign: string[] = [];
  for (const { checkpoint: given, signature } of signed) {
    const checkpoint = given as Checkpoint;
    const signer = await recover(checkpoint, signature);
    if (signer === wallet) words.push({ wallet, checkpoint, signature });
    else foreign.push(`index ${checkpoint.index}, signed by ${signer ?? "nobody"}`);
  }
  return { words, foreign };
}

/**
 * @param roster.members the members that answered, of `rosterSize`
 * @param words the members' statements, in any order; repeated ones are looked at once
 */
export function compareLogs(
  roster: { readonly members: readonly MemberId[]; readonly rosterSize: number },
  words: readonly Word[],
  { anchor, beginnings }: Pick<ContractView, "anchor" | "beginnings">,
): LogComparison {
  const { members } = roster;
  const isLater = laterIn(beginnings);
  const newest = newestBy(isLater);
  const places = placesOf(words);
  const forks = [...places.values()].filter(isFork).map(forkOf);
  const common = newest(
    [...places.values()].filter(
      (there) => !isFork(there) && members.every((id) => signedBy(there, id)),
    ),
  );
  const newestOf = (id: MemberId) => newest([...places.values()].filter((at) => signedBy(at, id)));
  const latest = newest([...places.values()]);
  const anchored =
    anchor !== null && (latest === null || isLater(anchor, latest)) ? anchor : latest;
  const laggards = members.filter((id) => {
    const own = newestOf(id);
    return own !== null && anchored !== null && isLater(anchored, own);
  });
  const findings = members.map((id) => {
    const own = newestOf(id);
    const all = { ...roster, places, anchor, common, own, newest };
    return [id, [rootFinding(id, all), ...anchorFinding(id, all)]] as const;
  });
  return { findings: new Map(findings), forks, common, laggards };
}

type Place = readonly Word[];
type Places = ReadonlyMap<string, Place>;
type Compared = {
  readonly members: readonly MemberId[];
  readonly rosterSize: number;
  readonly places: Places;
  readonly anchor: Anchor | null;
  readonly common: Checkpoint | null;
  readonly own: Checkpoint | null;
  readonly newest: Newest;
};
type Newest = (places: readonly Place[]) => Checkpoint | null;

const check = "log root";

function rootFinding(id: MemberId, compared: Compared): Finding {
  const { members, rosterSize, places, common, own, newest } = compared;
  const fork = [...places.values()].find(
    (there) => isFork(there) && dissents(there, id, rosterSize),
  );
  if (fork !== undefined) return forked(fork, id);
  if (own === null) return uncompared(id, compared, "no checkpoint that it signed");
  if (common !== null && members.length > 1) {
    return same(`${describe(common)}, as all ${members.length} that answered signed it`);
  }
  const shared = [...places.values()].filter((there) => agreeing(there, id).length > 1);
  const best = newest(shared.map((there) => there.filter(({ wallet }) => wallet === id)));
  if (best === null) return uncompared(id, compared, `its newest is at index ${own.index}`);
  const others = agreeing(places.get(keyOf(best)) ?? [], id).length - 1;
  return same(`${describe(best)}, as ${others} other of ${members.length} that answered signed it`);
}

/** The member cannot be compared, so finding no fault does not mean that there is none. */
function uncompared(id: MemberId, { rosterSize, places, anchor, own }: Compared, actual: string) {
  if (rosterSize === 1) return skipped("same log root", check, "there is no other member");
  const isAnchored =
    own !== null &&
    anchor !== null &&
    keyOf(own) === keyOf(anchor) &&
    own.logRoot === anchor.logRoot;
  if (isAnchored) return same(`${describe(own)}, as the contract's anchor has it`);
  const others = [...places.values()].flat().filter(({ wallet }) => wallet !== id);
  const indexes = others.map(({ checkpoint }) => checkpoint.index);
  const span =
    indexes.length === 0 ? "none yet" : `from ${Math.min(...indexes)} to ${Math.max(...indexes)}`;
  const expected = `a signed checkpoint at an index that another member signed (${span})`;
  return failed("same log root", check, { expected, actual });
}

function forked(there: Place, id: MemberId): Finding {
  const [own] = there.filter(({ wallet }) => wallet === id);
  const other = there.find((word) => own !== undefined && differ(word, own));
  if (own === undefined || other === undefined) throw new Error("a fork has two sides");
  const { index } = own.checkpoint;
  return failed("same log root", check, {
    expected: `at index ${index}: ${sums(other)}, signed by ${other.wallet}`,
    actual: `${sums(own)}, signed by ${own.wallet}`,
  });
}

function anchorFinding(id: MemberId, { places, anchor }: Compared): readonly Finding[] {
  if (anchor === null) return [];
  const name = "contract's anchor";
  const [own] = (places.get(keyOf(anchor)) ?? []).filter(({ wallet }) => wallet === id);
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

/**
 * Whether a member's checkpoints at a fork do not count: it contradicts itself, or no quorum says
 * the same as it does.
 */
function dissents(there: Place, id: MemberId, rosterSize: number): boolean {
  const own = there.filter(({ wallet }) => wallet === id);
  const [first] = own;
  if (first === undefined) return false;
  if (own.some((word) => differ(word, first))) return true;
  return agreeing(there, id).length < quorumSize(rosterSize);
}

function placesOf(words: readonly Word[]): Places {
  const places = new Map<string, Word[]>();
  for (const word of words) {
    const there = places.get(keyOf(word.checkpoint)) ?? [];
    const isKnown = there.some((known) => known.wallet === word.wallet && !differ(known, word));
    if (!isKnown) places.set(keyOf(word.checkpoint), [...there, word]);
  }
  return places;
}

/** Includes the beginning: after a cold start, other entries may stand at an index. */
const keyOf = ({ beginning, index }: Position) => `${beginning} ${index}`;

/** The members that agree with this member's first checkpoint there, itself included. */
function agreeing(there: Place, id: MemberId): readonly MemberId[] {
  const own = there.find(({ wallet }) => wallet === id);
  return own === undefined ? [] : signersOf(there.filter((word) => !differ(word, own)));
}

const differ = (a: Word, b: Word): boolean => sums(a) !== sums(b);
const isFork = (there: Place): boolean =>
  there.some((word) => there[0] !== undefined && differ(word, there[0]));
const signedBy = (there: Place, id: MemberId): boolean => there.some(({ wallet }) => wallet === id);
const signersOf = (there: Place) => [...new Set(there.map(({ wallet }) => wallet))];

function forkOf(words: Place): Fork {
  const { beginning = noHash, index = 0 } = words[0]?.checkpoint ?? {};
  return { beginning, index, words };
}

function newestBy(isLater: Later): Newest {
  return (places) => {
    const checkpoints = places.flatMap(([word]) => (word === undefined ? [] : [word.checkpoint]));
    return checkpoints.reduce<Checkpoint | null>(
      (best, one) => (best === null || isLater(one, best) ? one : best),
      null,
    );
  };
}

type Position = Pick<Checkpoint, "beginning" | "index">;
type Later = (a: Position, b: Position) => boolean;

/** Orders by the beginnings on the contract, then by index. */
function laterIn(beginnings: readonly Hash[]): Later {
  const positionOf = ({ beginning }: Position) => positionOfLog(beginnings, beginning, sha256Chain);
  return (a, b) =>
    a.beginning === b.beginning ? a.index > b.index : positionOf(a) > positionOf(b);
}

function sums({ checkpoint: { logRoot, stateHash } }: Word): string {
  return `root ${logRoot}, state ${stateHash}`;
}

const describe = ({ index, logRoot }: Checkpoint): string => `root ${logRoot} at index ${index}`;
const same = (actual: string): Finding => ok("same log root", check, actual);
