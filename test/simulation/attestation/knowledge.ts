/**
 * What one boot knows of the contract: its view, and the admissions that it has read, stored or had confirmed
 * (protocol.md, 14.1 to 14.3). The node's own functions decide. This file replaces only their I/O.
 */
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import type { BootKey, MemberId } from "../../../node/src/consensus/state/ids.ts";
import type { Member } from "../../../node/src/consensus/state/roster.ts";
import type { Admission, Machine } from "../../../node/src/runtime/attestation.ts";
import { type EndpointHead, recordHead } from "../../../node/src/runtime/contract/chainProgress.ts";
import type { LatestView } from "../../../node/src/runtime/contract/contractStatus.ts";
import {
  type KnownAdmission,
  recordAdmission,
} from "../../../node/src/runtime/contract/knownAdmissions.ts";
import {
  type ConfirmedKnowledge,
  type ContractKnowledge,
  confirmStoredView,
  createViewStatement,
  type ViewStatement,
  type ViewStatements,
} from "../../../node/src/runtime/contract/witnesses.ts";
import type { Block, ChainView, MemberRecord } from "../../../node/src/runtime/ports.ts";
import { memberAt, siteOf } from "../names.ts";
import type { Process } from "../process/process.ts";
import type { World } from "../world/world.ts";

/** The state of attestation in one process. All times are by `readClock`. */
export type Attester = {
  readonly world: World;
  readonly process: Process;
  readonly machine: Machine;
  /** What was on the disk at the start. */
  readonly stored: ContractKnowledge | null;
  latest: LatestView | null;
  /** How old the endpoint's newest block was at the last read of the view. */
  lagMs: number;
  /** The block that belongs to the age of a stored view. */
  inheritedBlock: Block | undefined;
  head: EndpointHead | undefined;
  admissions: readonly KnownAdmission[];
  proof: {
    readonly block: Block;
    readonly createdMs: number;
    /** Which block the next proof names, if this one is refused. */
    readonly nextTurn: number;
    isRefused: boolean;
  } | null;
  readonly verified: Set<BootKey>;
  /** The last attempt to verify each boot that has no verdict. */
  readonly failures: Map<BootKey, { readonly problem: string; readonly atMs: number }>;
  /**
   * For the liveness check, which must not rely on `admissions`: when each device's admission was last read, less
   * the lag. Minus infinity if it was only confirmed.
   */
  readonly learnedAtMs: Map<string, number>;
};

/** A process has none in a run without attestation. */
export const attesters = new WeakMap<Process, Attester>();

/** The allow-lists never change here. process/attestation.ts refuses boots. */
const admission: Admission = {
  appId: "app",
  kmsRoot: memberAt(800),
  laterKmsRoots: [],
  kmsGeneration: 0,
  composeHashAllowed: true,
  deviceAllowed: true,
  osImageAllowed: true,
  osImagesRestricted: false,
  tcbUpToDateRequired: false,
};

export function createAttester(world: World, process: Process, deviceCount: number): Attester {
  return {
    world,
    process,
    machine: { composeHash: "app", deviceId: `${process.site % deviceCount}`, osImageHash: null },
    stored: process.disk.knowledge,
    latest: null,
    lagMs: 0,
    inheritedBlock: undefined,
    head: undefined,
    admissions: [],
    proof: null,
    verified: new Set(),
    failures: new Map(),
    learnedAtMs: new Map(),
  };
}

export function readClock({ queue, scenario }: World): number {
  return queue.nowMs() * (scenario.attestation?.clockRate ?? 1);
}

/** Call this after each read of the contract. The admissions are further requests, which may fail. */
export function recordView(attester: Attester, view: ContractView): void {
  const { world, process, machine } = attester;
  const nowMs = readClock(world);
  const { head } = world.chain.showBlocks(process.site);
  attester.head = recordHead(attester.head, head, nowMs);
  attester.latest = { view: toChainView(view, head), readAtMs: nowMs };
  attester.lagMs = nowMs - head.timestampMs;
  attester.inheritedBlock = undefined;
  for (const known of attester.admissions) readAdmission(attester, known.machine);
  // A node verifies its own proof too.
  if (findAdmission(attester, machine) === undefined) readAdmission(attester, machine);
  save(attester);
}

/** @returns false if the endpoint fails */
export function readAdmission(attester: Attester, machine: Machine): boolean {
  const { world, process, lagMs } = attester;
  if (!world.chain.request(process.site)) return false;
  const readAtMs = readClock(world);
  attester.admissions = recordAdmission(attester.admissions, {
    machine,
    admission,
    readAtMs,
    lagMs,
  });
  attester.learnedAtMs.set(machine.deviceId, readAtMs - lagMs);
  save(attester);
  return true;
}

export function findAdmission(
  attester: Attester,
  { deviceId }: Machine,
): KnownAdmission | undefined {
  return listAdmissions(attester).find(({ machine }) => machine.deviceId === deviceId);
}

function listAdmissions({ admissions }: Attester): readonly KnownAdmission[] {
  return admissions.filter(({ isOutdated }) => !isOutdated);
}

function save(attester: Attester): void {
  const { latest, stored, process } = attester;
  if (latest === null || latest.isStored) return;
  const unread = (stored?.admissions ?? []).filter(
    ({ machine }) => findAdmission(attester, machine) === undefined,
  );
  process.disk.knowledge = {
    view: latest.view,
    admissions: [...listAdmissions(attester), ...unread],
  };
}

/** @returns whether the witnesses have confirmed the view on the disk */
export function startFromWitnesses(attester: Attester): boolean {
  const view = attester.stored?.view;
  if (view === undefined) return false;
  const confirmed = adoptStoredAdmissions(attester, view);
  if (confirmed === null) return false;
  attester.latest = { view, readAtMs: readClock(attester.world) - confirmed.ageMs, isStored: true };
  attester.inheritedBlock = confirmed.block;
  return true;
}

/** @returns null if the witnesses confirm nothing */
export function adoptStoredAdmissions(
  attester: Attester,
  view: ChainView,
): ConfirmedKnowledge | null {
  const { world, process, stored, learnedAtMs } = attester;
  if (stored === null) return null;
  const statements = fetchStatements(attester, view);
  const confirmed = confirmStoredView(process.boot.member, { ...stored, view }, statements);
  if ("problem" in confirmed) return null;
  const readAtMs = readClock(world) - confirmed.admissionsAgeMs;
  for (const entry of confirmed.admissions) {
    attester.admissions = recordAdmission(attester.admissions, {
      ...entry,
      readAtMs,
      isStored: true,
    });
    const { deviceId } = entry.machine;
    if (!learnedAtMs.has(deviceId)) learnedAtMs.set(deviceId, Number.NEGATIVE_INFINITY);
  }
  return confirmed;
}

export function fetchStatements(attester: Attester, view: ChainView): ViewStatements {
  const statements = new Map<MemberId, ViewStatement>();
  for (const other of listResponding(attester, view)) {
    const { latest, process, world } = other;
    if (latest === null) continue;
    const knowledge = { view: latest.view, admissions: listAdmissions(other) };
    statements.set(
      process.boot.member,
      createViewStatement(knowledge, readClock(world) - latest.readAtMs, other.inheritedBlock),
    );
  }
  return statements;
}

/** The nodes of this view whose responses reach the asking process, which is one of them. */
export function listResponding(
  asking: Attester,
  { members, pending }: ChainView,
): readonly Attester[] {
  const { hosts, routes } = asking.world;
  return [...members, ...pending].flatMap(({ id }) => {
    const site = siteOf(id);
    if (site === asking.process.site) return [asking];
    const routed = routes.get(`${asking.process.name}>${site}`);
    const process = routed?.alive() ? routed : hosts[site]?.processes.at(-1);
    const other = process && attesters.get(process);
    return other !== undefined && canTalk(asking, other) ? [other] : [];
  });
}

export function canTalk(
  { world: { network }, process: one }: Attester,
  { process: other }: Attester,
): boolean {
  if (one.paused() || other.paused()) return false;
  return !network.isCut(one.site, other.site) && !network.isCut(other.site, one.site);
}

function toChainView(view: ContractView, block: Block): ChainView {
  const toRecord = ({ slot, id, bootKey }: Member): MemberRecord => ({
    slot,
    id,
    bootKey,
    tokenId: 0n,
    instanceId: id,
    endpoint: id,
    peerEndpoint: id,
    revoked: view.revoked.includes(id),
    departing: view.departing.includes(id),
  });
  const [members, pending] = [view.roster.members.map(toRecord), view.pending.map(toRecord)];
  return { view, members, pending, owner: "owner", workloads: [], block };
}
