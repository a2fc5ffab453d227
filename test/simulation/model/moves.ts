/** The hosts' random moves. Each is a few actions that often lead somewhere, and none knows which clause is missing. */
import { entryAt, holds, listAfter, listLiving, listMembers } from "./log.ts";
import { type Block, type Boot, membersMax } from "./state.ts";
import {
  act,
  backUp,
  campaign,
  feed,
  findBackup,
  nextLabel,
  pickBoot,
  pickPeers,
  pickRecent,
  show,
  spread,
  startClone,
  type Walker,
} from "./walker.ts";

export type Move = (walker: Walker) => void;

/** Each walk draws one of the weights of each move, so that some walks repeat a few moves very often. */
export const weights: readonly (readonly [Move, readonly number[]])[] = [
  [fork, [1, 2, 4]],
  [elect, [1, 2]],
  [resumeMandate, [1, 3, 6]],
  [outvote, [1, 3]],
  [repeatColdStart, [0, 1, 2]],
  [write, [1, 3]],
  [anchor, [0, 1, 3]],
  [resume, [1, 2]],
  [visit, [1, 3, 6]],
  [replaceBoot, [0, 1, 3]],
  [compact, [0, 1, 3]],
  [respond, [0, 1, 3]],
  [changeMembers, [0, 1, 3]],
  [suspend, [0, 1]],
];

const isActive = ({ leadership }: Boot) => leadership?.stage === "active";
const isLeading = ({ leadership }: Boot) => leadership !== null && leadership.stage !== "gathering";

/** The first term, which every walk begins with. */
export function found(walker: Walker): void {
  const { boots, head } = walker.model;
  const [leader, ...others] = [...boots.values()] as [Boot, ...Boot[]];
  for (const boot of boots.values()) show(walker, boot, head);
  campaign(walker, leader, head, () => others);
  spread(walker, leader, others, 2);
  for (const boot of boots.values()) backUp(walker, boot);
}

/** Cold-starts clones: one on the disk of any boot, and the others on old disks or on those of its group. Some members may keep a boot. */
function fork(walker: Walker): void {
  const { model, random } = walker;
  const source = pickBoot(walker, () => true);
  if (source === undefined) return;
  const { valid } = source.log.membership;
  const moment = random.pick([0, random.integer(0, walker.lastLabel), null]);
  const keeping = random.pick([0, 0, 0.4]);
  const absent = random.chance(0.2) ? random.integer(0, membersMax - 1) : null;
  const usesSource = moment === null || random.chance(0.7);
  const named = listMembers(model.head.roster).flatMap((member) => {
    const seat = valid[member];
    const isOmitted =
      model.settings.coldStart === "majority" ? member === absent : seat === "suspended";
    if (isOmitted && member !== model.head.leader) return [];
    const any = pickBoot(walker, (boot) => boot.member === member);
    if (random.chance(keeping)) return any ?? [];
    if (usesSource && member === source.member)
      return startClone(walker, backUp(walker, source)) ?? [];
    const old = moment === null ? undefined : findBackup(walker, member, moment);
    const running = typeof seat === "object" ? seat : any;
    return startClone(walker, old ?? (running && backUp(walker, running))) ?? [];
  });
  const boots = named.map(({ label }) => label);
  if (!act(walker, { kind: "cold-start", label: nextLabel(walker), boots })) return;
  const leader = named.find(({ member }) => member === model.head.leader);
  if (leader !== undefined) lead(walker, leader, model.head);
}

/** The boots that get the `term-start` may be others than those that have promised. */
function lead(walker: Walker, leader: Boot, block: Block, guests: readonly Boot[] = []): void {
  const { random } = walker;
  const asked = campaign(walker, leader, block, () => [...guests, ...pickPeers(walker, leader)]);
  const peers = random.chance(0.25) ? pickPeers(walker, leader) : asked.slice(guests.length);
  spread(walker, leader, peers, random.pick([0, 1, 1, 2, 2]));
}

function elect(walker: Walker): void {
  const { model } = walker;
  const leader = pickBoot(walker, ({ isNormal }) => isNormal);
  if (leader === undefined) return;
  act(walker, { kind: "elect", label: nextLabel(walker), member: leader.member });
  lead(walker, leader, model.head);
}

/** Shows a boot any mandate of its member. Boots of other forks may promise too. */
function resumeMandate(walker: Walker): void {
  const { random } = walker;
  const leader = pickBoot(walker, ({ log }) => log.index > 0);
  if (leader === undefined) return;
  const block = pickMandate(walker, leader);
  if (block !== undefined)
    lead(walker, leader, block, pickGuests(walker, leader, random.pick([0, 1, 2])));
}

function pickMandate({ model, random }: Walker, { member }: Boot): Block | undefined {
  return pickRecent(
    random,
    [...model.blocks.values()].filter(({ leader }) => leader === member),
  );
}

/** The boots that lack a certain entry try to go on without it, whether or not it is committed. */
function outvote(walker: Walker): void {
  const { model, random } = walker;
  const boot = pickBoot(walker, ({ log }) => log.index > 0);
  if (boot === undefined) return;
  const { log, leftAt, commitIndex } = boot;
  const held = random.pick([log, entryAt(log, commitIndex), leftAt.index > 0 ? leftAt : log]);
  const tip = model.tips[held.membership.beginning];
  if (tip === undefined) return;
  const entry = random.chance(0.5) ? tip : held;
  // The members may have changed since.
  const { valid } = entryAt(entry, entry.index - random.pick([0, 0, 2, 4])).membership;
  const group = listLiving(valid).filter((one) => !holds(one.log, entry));
  if (group.length === 0) return;
  const leader = random.pick(group);
  const peers = group.filter((one) => one !== leader);
  const earlier = random.chance(0.5) ? pickMandate(walker, leader) : undefined;
  if (earlier === undefined)
    act(walker, { kind: "elect", label: nextLabel(walker), member: leader.member });
  campaign(walker, leader, earlier ?? model.head, () => peers);
  spread(walker, leader, peers, 1);
  if (random.chance(0.5)) spread(walker, leader, pickPeers(walker, leader), 1);
}

/** Shows the leader of a cold start that mandate once more, whatever has happened since. */
function repeatColdStart(walker: Walker): void {
  const { beginnings, blocks } = walker.model;
  const leader = pickBoot(walker, (boot) => beginnings.some((one) => one.leader === boot));
  const block = [...blocks.values()].findLast(
    ({ isCold, newest }) => isCold && beginnings[newest]?.leader === leader,
  );
  if (leader !== undefined && block !== undefined) lead(walker, leader, block);
}

function pickGuests(walker: Walker, { member, log }: Boot, count: number): Boot[] {
  const isStranger = (boot: Boot) =>
    boot.isNormal && boot.member !== member && log.membership.valid[boot.member] !== boot;
  return Array.from({ length: count }).flatMap(() => pickBoot(walker, isStranger) ?? []);
}

/** The boot gets all the entries that it lacks, only a heartbeat, some entries, or those before the cold start. */
function feedPart(walker: Walker, leader: Boot, boot: Boot): void {
  const { random } = walker;
  const lacking = listAfter(leader.log, 0).filter((entry) => !holds(boot.log, entry)).length;
  const { index, membership } = leader.log;
  const sinceColdStart = index + 1 - membership.coldIndex;
  feed(
    walker,
    leader,
    boot,
    random.pick([0, lacking, random.integer(0, lacking), Math.min(sinceColdStart, lacking)]),
  );
}

/** The entries may reach no quorum. */
function write(walker: Walker): void {
  const { random } = walker;
  const leader = pickBoot(walker, isActive);
  if (leader === undefined) return;
  append(walker, leader, random.pick([1, 1, 3, 6]));
  const peers = pickPeers(walker, leader);
  spread(walker, leader, peers, random.integer(0, 2));
  if (random.chance(0.3)) for (const boot of [leader, ...peers]) backUp(walker, boot);
}

function append(walker: Walker, leader: Boot, count: number): void {
  for (let left = count; left > 0; left -= 1)
    act(walker, { kind: "write", boot: leader.label, label: nextLabel(walker) });
}

function makeCheckpoint(walker: Walker, leader: Boot, peers: readonly Boot[]): void {
  for (let left = 2; left > 0; left -= 1) {
    act(walker, { kind: "certify", boot: leader.label });
    spread(walker, leader, peers, 1);
  }
  spread(walker, leader, peers, 1);
}

function anchor(walker: Walker): void {
  const leader = pickBoot(walker, isActive);
  if (leader === undefined) return;
  append(walker, leader, 1);
  makeCheckpoint(walker, leader, pickPeers(walker, leader));
  act(walker, { kind: "anchor", boot: leader.label, label: nextLabel(walker) });
}

function resume(walker: Walker): void {
  const leader = pickBoot(walker, isLeading);
  if (leader !== undefined)
    spread(walker, leader, pickPeers(walker, leader), walker.random.integer(1, 2));
}

/** A boot hears the leader of another fork, which may have to take a higher term for that. It may get a snapshot. */
function visit(walker: Walker): void {
  const { random } = walker;
  const leader = pickBoot(walker, isLeading);
  if (leader?.leadership == null) return;
  const { block, term } = leader.leadership;
  const guest = pickBoot(
    walker,
    ({ member, leader: followed }) => member !== leader.member && followed !== leader,
  );
  if (guest === undefined) return;
  const peers = () => pickPeers(walker, leader).filter(({ member }) => member !== guest.member);
  if (guest.term >= term || guest.log.membership.beginning > block.newest) {
    campaign(walker, leader, block, () => [guest, ...peers()]);
    spread(walker, leader, peers(), random.pick([0, 1, 1]));
  }
  if (isActive(leader) && random.chance(0.3)) {
    append(walker, leader, Math.max(1, guest.log.index + 1 - leader.log.index));
    spread(walker, leader, peers(), 1);
    act(walker, { kind: "compact", boot: leader.label, kept: 0 });
  }
  feedPart(walker, leader, guest);
}

/** A clone or a recovering boot rejoins, and the hosts keep the boot that it replaces. */
function replaceBoot(walker: Walker): void {
  const { random } = walker;
  const leader = pickBoot(walker, isActive);
  const old = pickBoot(walker, ({ member }) => member !== leader?.member);
  if (leader === undefined || old === undefined) return;
  const boot = !old.isNormal && random.chance(0.5) ? old : startClone(walker, backUp(walker, old));
  if (boot === undefined) return;
  const peers = pickPeers(walker, leader).filter(({ member }) => member !== boot.member);
  feed(walker, leader, boot);
  act(walker, { kind: "rejoin", boot: leader.label, peer: boot.label });
  if (random.chance(0.4)) feed(walker, leader, old);
  spread(walker, leader, [...peers, boot], random.pick([0, 1, 2, 2]));
}

function compact(walker: Walker): void {
  const { random } = walker;
  const boot = pickBoot(walker, ({ commitIndex, snapshot }) => commitIndex > snapshot.index + 1);
  if (boot === undefined) return;
  const kept = random.chance(0.5)
    ? 0
    : random.integer(0, boot.commitIndex - boot.snapshot.index - 1);
  act(walker, { kind: "compact", boot: boot.label, kept });
}

/** A boot gets late responses to the writes that it has forwarded. */
function respond(walker: Walker): void {
  const boot = pickBoot(walker, ({ log, commitIndex }) => log.index > commitIndex);
  if (boot === undefined) return;
  for (const { label, entry, followers } of walker.model.writes.values())
    if (
      (followers & boot.bit) !== 0 &&
      entry.index > boot.commitIndex &&
      entry.index <= boot.log.index
    )
      act(walker, { kind: "respond", boot: boot.label, write: label });
}

/** One fork may change several members, while the others stand still. */
function changeMembers(walker: Walker): void {
  const { model, random } = walker;
  const leader = pickBoot(walker, isActive);
  if (leader === undefined) return;
  act(walker, { kind: "elect", label: nextLabel(walker), member: leader.member });
  const kind = random.pick(["admit", "remove", "remove"] as const);
  for (let left = random.pick([1, 2, 2]); left > 0; left -= 1) {
    const { mandate, roster } = model.head;
    if (leader.leadership?.block.mandate !== mandate)
      spread(walker, leader, campaign(walker, leader, model.head), 2);
    const others = listMembers(roster).filter((member) => member !== leader.member);
    const member =
      kind === "admit" ? roster.indexOf(undefined) : others[random.integer(0, others.length - 1)];
    if (member !== undefined && member >= 0)
      act(walker, { kind, label: nextLabel(walker), member });
  }
  const next = pickBoot(walker, (boot) => boot.member === leader.member && boot !== leader);
  lead(walker, random.chance(0.5) ? (next ?? leader) : leader, model.head);
}

/** First the suspension, and then its proof. */
function suspend(walker: Walker): void {
  const leader = pickBoot(walker, isActive);
  if (leader === undefined || walker.model.settings.coldStart !== "all") return;
  const others = listLiving(leader.log.membership.valid).filter((boot) => boot !== leader);
  if (others.length < 2) return;
  const silent = walker.random.pick(others);
  const peers = others.filter((boot) => boot !== silent);
  spread(walker, leader, peers, 1);
  makeCheckpoint(walker, leader, peers);
  for (let left = 2; left > 0; left -= 1) {
    act(walker, { kind: "suspend", boot: leader.label, member: silent.member });
    spread(walker, leader, peers, 2);
  }
}
