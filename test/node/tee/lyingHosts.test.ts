/**
 * Random histories for protocol.md, section 14. Every host may block the chain, keep old processes, choose which of them
 * responds, and start its node from any view that it ever stored, or from a false one. Fewer than a quorum of each
 * roster have lost their keys, and confirm whatever they are asked about. The protocol's simulation has no quotes.
 */
import { expect, test } from "vitest";
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { createAdmissionCache } from "../../../node/src/runtime/contract/admissionCache.ts";
import {
  type ContractKnowledge,
  confirmStoredView,
  createViewStatement,
  type ViewStatement,
} from "../../../node/src/runtime/contract/witnesses.ts";
import type { ChainView } from "../../../node/src/runtime/ports.ts";
import { createWitnesses } from "../../../node/src/tee/withoutChain.ts";
import { createRandom, type Random } from "../../../scripts/lib/random.ts";
import { createChainView, walletForToken } from "../../support/chainViews.ts";
import { seed } from "../../support/seed.ts";
import { createEntry, createMachine } from "../runtime/contract/knowledge.ts";

const hourMs = 3_600_000;
const images = [0, 1, 2, 3];
/** The contract never allows it, but a lying endpoint does. */
const falseImage = 3;

type Process = ContractKnowledge & {
  readonly member: MemberId;
  readonly readAtMs: number;
  readonly isStored: boolean;
};

type World = {
  readonly random: Random;
  nowMs: number;
  view: ChainView;
  /** When each view of the contract ceased to be true. */
  readonly replacedMs: Map<ChainView, number>;
  readonly revokedMs: Map<number, number>;
  readonly leaked: Set<MemberId>;
  readonly disks: Map<MemberId, ContractKnowledge[]>;
  processes: Process[];
  readonly seen: Set<string>;
};

test("14.3 and 14.4 hold against lying hosts, old disks and leaked keys", async () => {
  const seen = new Set<string>();
  for (let run = 0; run < 150; run += 1) {
    const world = createWorld(createRandom(seed).fork(run), seen);
    for (let step = 0; step < 120; step += 1) await world.random.pick(moves)(world);
  }
  expect([...seen].sort()).toEqual([
    "a revoked image is accepted by a quorum that is cut off",
    "a start from a stored view",
    "a start from an outdated view",
    "a witness on a stored view",
    "an allowed image is accepted after the hour",
  ]);
});

const moves: readonly ((world: World) => void | Promise<void>)[] = [
  passTime,
  passTime,
  changeContract,
  readChain,
  readChain,
  endProcess,
  startWithoutChain,
  startWithoutChain,
  presentBoot,
  presentBoot,
];

function createWorld(random: Random, seen: Set<string>): World {
  const tokens = Array.from({ length: random.pick([3, 3, 4, 5]) }, (_, at) => at + 1);
  const view = createChainView({ tokens });
  const leakedTokens = tokens.slice(0, random.integer(0, quorumSize(tokens.length) - 1));
  const lie = {
    view: { ...view, owner: "0xbad" },
    admissions: images.map((at) => createEntry(at)),
  };
  const world: World = {
    random,
    nowMs: 0,
    view,
    replacedMs: new Map([[lie.view, Number.NEGATIVE_INFINITY]]),
    revokedMs: new Map([[falseImage, Number.NEGATIVE_INFINITY]]),
    leaked: new Set(leakedTokens.map(walletForToken)),
    disks: new Map(view.members.map(({ id }) => [id, [lie, { ...lie, view }]])),
    processes: [],
    seen,
  };
  for (const { id } of view.members) startWithChain(world, id);
  return world;
}

function passTime(world: World): void {
  world.nowMs += world.random.pick([1_000, hourMs / 3, 5 * hourMs]);
}

/** Revokes an image, changes the owner, or replaces a member. */
function changeContract(world: World): void {
  const { random, view, nowMs } = world;
  if (random.chance(0.7)) return;
  if (random.chance(0.5)) {
    const image = random.pick(images.slice(1));
    if (!world.revokedMs.has(image)) world.revokedMs.set(image, nowMs);
    return;
  }
  const tokens = view.members.map(({ tokenId }) => Number(tokenId));
  const replaced = random.chance(0.5) ? [...tokens.slice(1), Math.max(...tokens) + 1] : tokens;
  world.replacedMs.set(view, nowMs);
  world.view = { ...createChainView({ tokens: replaced }), owner: `0x${world.replacedMs.size}` };
}

/** A process reads the chain, or a further one starts with it. */
function readChain(world: World): void {
  const { id } = world.random.pick(world.view.members);
  const replaced = world.random.chance(0.8) ? pickProcess(world, id) : null;
  world.processes = world.processes.filter((process) => process !== replaced);
  startWithChain(world, id);
}

function startWithChain(world: World, member: MemberId): void {
  const admissions = images.map((image) => createEntry(image, !world.revokedMs.has(image)));
  const knowledge = { view: world.view, admissions };
  world.disks.set(member, [...(world.disks.get(member) ?? []), knowledge]);
  world.processes.push({ ...knowledge, member, readAtMs: world.nowMs, isStored: false });
}

function endProcess(world: World): void {
  const ended = pickProcess(world, world.random.pick([...world.disks.keys()]));
  world.processes = world.processes.filter((process) => process !== ended);
}

function startWithoutChain(world: World): void {
  const [member, disks] = world.random.pick([...world.disks]);
  const stored = world.random.pick(world.random.chance(0.5) ? disks : disks.slice(-1));
  const confirmed = confirmStoredView(member, stored, collectStatements(world, stored));
  if ("problem" in confirmed) return;
  const readAtMs = world.nowMs - confirmed.ageMs;
  const process = { ...confirmed, member, readAtMs, isStored: true };
  world.seen.add("a start from a stored view");

  // A view is never taken for younger than it is, and a false one has no age at all.
  expect(readAtMs).toBeLessThanOrEqual(world.replacedMs.get(stored.view) ?? world.nowMs);
  if (stored.view !== world.view) world.seen.add("a start from an outdated view");
  expectQuorum(world, process, member, ({ view }) => view === stored.view);
  for (const [image, revokedMs] of world.revokedMs) {
    if (!allows(process, image)) continue;
    expect(readAtMs).toBeLessThanOrEqual(revokedMs);
    expectQuorum(world, process, member, (other) => allows(other, image));
  }
  world.processes.push(process);
}

async function presentBoot(world: World): Promise<void> {
  const { random, nowMs } = world;
  const verifier = pickProcess(world, random.pick([...world.disks.keys()]));
  if (verifier === null) return;
  const [{ id: member }, image] = [random.pick(verifier.view.members), random.pick(images)];
  const admission = await judgeBoot(world, verifier, member, image);
  if (admission?.composeHashAllowed !== true) return;
  const isWithinHour = !verifier.isStored && nowMs - verifier.readAtMs <= hourMs;
  const revokedMs = world.revokedMs.get(image);
  if (revokedMs !== undefined) expect(verifier.readAtMs).toBeLessThanOrEqual(revokedMs);
  if (isWithinHour) return;

  const hasSameView = ({ view }: Process) => view === verifier.view;
  expect(isLeakedOrRuns(world, member, hasSameView)).toBe(true);
  expectQuorum(world, verifier, member, (other) => hasSameView(other) && allows(other, image));
  world.seen.add(
    revokedMs === undefined
      ? "an allowed image is accepted after the hour"
      : "a revoked image is accepted by a quorum that is cut off",
  );
}

/** The admission by which verifyBoot.ts would judge the boot while the chain is unreachable. */
async function judgeBoot(world: World, verifier: Process, member: MemberId, image: number) {
  const { view, readAtMs, isStored } = verifier;
  const admissions = createAdmissionCache();
  admissions.adopt(verifier.admissions, readAtMs);
  const witnesses = createWitnesses({
    latestView: () => ({ view, readAtMs, ...(isStored && { isStored }) }),
    admissions,
    fetchStatements: async () =>
      collectStatements(world, verifier).set(verifier.member, toStatement(world, verifier)),
    clockMs: () => world.nowMs,
  });
  if (!witnesses.areNeeded()) return admissions.get(createMachine(image))?.admission ?? null;
  return await witnesses.confirmAdmission(member, createMachine(image)).catch(() => null);
}

/** Every wallet responds if it can, even the caller's own and those that its view does not list. */
function collectStatements(world: World, asked: ContractKnowledge): Map<MemberId, ViewStatement> {
  const statements = new Map<MemberId, ViewStatement>();
  for (const member of world.disks.keys()) {
    const process = pickProcess(world, member);
    if (world.leaked.has(member)) statements.set(member, createViewStatement(asked, 0));
    else if (process !== null) statements.set(member, toStatement(world, process));
    if (process?.isStored) world.seen.add("a witness on a stored view");
  }
  return statements;
}

function toStatement({ nowMs }: World, process: Process): ViewStatement {
  return createViewStatement(process, nowMs - process.readAtMs);
}

function pickProcess({ processes, random }: World, member: MemberId): Process | null {
  const own = processes.filter((process) => process.member === member);
  return own.length === 0 ? null : random.pick(own);
}

function allows({ admissions }: Process, image: number): boolean {
  const { composeHash } = createMachine(image);
  return admissions.some(
    ({ machine, admission }) => machine.composeHash === composeHash && admission.composeHashAllowed,
  );
}

/** Expects that a quorum of the believer's roster, without `except`, has leaked its keys or shares the belief. */
function expectQuorum(
  world: World,
  { view }: Process,
  except: MemberId,
  believes: (process: Process) => boolean,
): void {
  const others = view.members.filter(({ id }) => id !== except);
  const { length } = others.filter(({ id }) => isLeakedOrRuns(world, id, believes));
  expect(length).toBeGreaterThanOrEqual(quorumSize(view.members.length));
}

function isLeakedOrRuns(
  { leaked, processes }: World,
  member: MemberId,
  believes: (process: Process) => boolean,
): boolean {
  return leaked.has(member) || processes.some((each) => each.member === member && believes(each));
}
