/**
 * Decides what a node may believe without the chain (protocol.md, section 14).
 *
 * A host can start its node from any view that the node ever stored, so a stored view proves nothing. It only names the
 * members to ask. The node believes the parts that a quorum of running members holds too, and takes the view's age from
 * them. A node is a witness only of what it has read itself or had confirmed, so no restart makes a view any younger.
 *
 * These functions are pure. viewStatements.ts fetches their input.
 */
import { hash } from "node:crypto";
import type { MemberId } from "../../consensus/state/ids.ts";
import { quorumSize } from "../../consensus/state/quorum.ts";
import type { Block, ChainView, MemberRecord } from "../ports.ts";
import { type MachineAdmission, toMachineKey } from "./admissionCache.ts";

/** What a node knows of the contract. */
export type ContractKnowledge = {
  readonly view: ChainView;
  readonly admissions: readonly MachineAdmission[];
};

/** What a running member says about its knowledge of the contract. Hashes are SHA-256, in hex. */
export type ViewStatement = {
  readonly viewHash: string;
  readonly admissionHashes: readonly string[];
  /** The time since the view was read from the chain. */
  readonly ageMs: number;
  /** The age of the oldest admission, which may exceed the view's. */
  readonly admissionsAgeMs: number;
  /** The time since the member's grace period began. */
  readonly graceAgeMs: number;
  /** The block at which the view was read. */
  readonly block: Block;
};

/** By the wallet that signed each of them. */
export type ViewStatements = ReadonlyMap<MemberId, ViewStatement>;

export type ConfirmedKnowledge = ContractKnowledge & {
  /** As of when the statements were requested. */
  readonly ageMs: number;
  readonly admissionsAgeMs: number;
  /** The time since any witness last read this view (14.6). */
  readonly graceAgeMs: number;
  /** The block that was read `ageMs` ago. The stored view's own block may be a later one. */
  readonly block: Block;
  /** The time is at least this, in milliseconds since the Unix epoch, whatever the host's clock says. */
  readonly timeMsMin: number;
};

export type Unconfirmed = { readonly problem: string };

/** The admissions and the grace period are stated as old as the view. */
export function createViewStatement(
  { view, admissions }: ContractKnowledge,
  ageMs: number,
  block = view.block,
): ViewStatement {
  const admissionHashes = admissions.map(hashAdmission);
  return {
    viewHash: hashView(view),
    admissionHashes,
    ageMs,
    admissionsAgeMs: ageMs,
    graceAgeMs: ageMs,
    block,
  };
}

/** The part of a stored view that a node may start from (14.3). */
export function confirmStoredView(
  self: MemberId,
  { view, admissions }: ContractKnowledge,
  statements: ViewStatements,
): ConfirmedKnowledge | Unconfirmed {
  const quorum = quorumSize(view.members.length);
  const witnesses = listWitnesses(view, statements, self);
  if (witnesses.length < quorum) {
    const responses = `${statements.size} responded, ${witnesses.length} with the same view`;
    return { problem: `${quorum} other members must confirm it, and ${responses}` };
  }
  const confirmed = admissions.filter((entry) => countHolders(witnesses, entry) >= quorum);
  if (confirmed.length === 0) {
    const informed = witnesses.filter(({ admissionHashes }) => admissionHashes.length > 0).length;
    if (informed >= quorum) return { problem: "the other members have read other allow-lists" };
    return {
      problem: `${quorum} other members must know the allow-lists, and ${informed} could read them`,
    };
  }
  const oldest = witnesses.reduce((a, b) => (b.ageMs > a.ageMs ? b : a));
  return {
    view,
    admissions: confirmed,
    ageMs: oldest.ageMs,
    block: oldest.block,
    admissionsAgeMs: Math.max(
      oldest.ageMs,
      ...witnesses.map(({ admissionsAgeMs }) => admissionsAgeMs),
    ),
    graceAgeMs: Math.min(...witnesses.map(({ graceAgeMs }) => graceAgeMs)),
    timeMsMin: Math.max(...witnesses.map(({ block, ageMs }) => block.timestampMs + ageMs)),
  };
}

/**
 * Whether a new boot of `member` may be judged by `entry` (14.4).
 *
 * @param statements including the verifier's own
 * @returns null if it may
 */
export function findUnconfirmedBoot(
  view: ChainView,
  { member, entry }: { readonly member: MemberId; readonly entry: MachineAdmission },
  statements: ViewStatements,
): Unconfirmed | null {
  // Otherwise a node with an outdated view could pass the state of today's members on to those of that view.
  if (statements.get(member)?.viewHash !== hashView(view))
    return { problem: "its member does not confirm this node's view of the contract" };
  const quorum = quorumSize(view.members.length);
  const count = countHolders(listWitnesses(view, statements, member), entry);
  if (count >= quorum) return null;
  return { problem: `${quorum} other members must confirm its admission, and ${count} did` };
}

/**
 * The blocks for a proof that is made without the chain, newest first (14.5). A member with another view counts too,
 * because it may have read a change that this node has missed.
 */
export function listStatedBlocks(
  { block, members }: ChainView,
  statements: ViewStatements,
): readonly Block[] {
  const stated = members
    .filter(({ revoked }) => !revoked)
    .flatMap(({ id }) => statements.get(id)?.block ?? [])
    .filter(({ number, hash }) => number !== block.number || hash !== block.hash);
  return [block, ...stated].sort((a, b) => Number(b.number - a.number));
}

function listWitnesses(
  view: ChainView,
  statements: ViewStatements,
  except: MemberId,
): readonly ViewStatement[] {
  const viewHash = hashView(view);
  return view.members
    .filter(({ id, revoked }) => id !== except && !revoked)
    .flatMap(({ id }) => statements.get(id) ?? [])
    .filter((statement) => statement.viewHash === viewHash);
}

function countHolders(witnesses: readonly ViewStatement[], entry: MachineAdmission): number {
  const admissionHash = hashAdmission(entry);
  return witnesses.filter(({ admissionHashes }) => admissionHashes.includes(admissionHash)).length;
}

/**
 * Covers whom a node trusts, and which logs count. It leaves out what members read at different times, and safety does
 * not depend on: the mandate, the leader, the addresses and the anchor, which may be of any age (protocol.md, section 17).
 */
function hashView({ view, members, pending, owner, workloads, recovery }: ChainView): string {
  const describe = ({ slot, id, instanceId, bootKey, revoked }: MemberRecord) => [
    slot,
    id,
    instanceId,
    bootKey,
    revoked,
  ];
  const roles = workloads.map(({ user, role }) => [user, role]);
  const parts = [members.map(describe), pending.map(describe), view.beginnings, owner, roles];
  if (recovery !== undefined) parts.push(JSON.stringify(recovery, sortKeys));
  return hash("sha256", JSON.stringify(parts));
}

function hashAdmission({ machine, admission }: MachineAdmission): string {
  return hash("sha256", `${toMachineKey(machine)} ${JSON.stringify(admission, sortKeys)}`);
}

/** An admission from the disk may have its fields in another order than one from the chain. */
function sortKeys(_key: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}
