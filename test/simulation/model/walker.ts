/** A walk that is being made, and the steps that its random moves share. */
import type { Random } from "../../../scripts/lib/random.ts";
import { type Action, apply } from "./actions.ts";
import { listMembers } from "./log.ts";
import { type Block, type Boot, type Label, type Member, type Model, membersMax } from "./state.ts";

export type Walker = {
  readonly model: Model;
  readonly random: Random;
  readonly actions: Action[];
  /** The hosts interrupt the present move after this many further actions. */
  actionsLeft: number;
  lastLabel: Label;
  /** The boot whose situation the walk continues from. */
  readonly focus: Boot | undefined;
  readonly onAction: (action: Action) => void;
};

export function act(walker: Walker, action: Action): boolean {
  const { model, actions } = walker;
  if (walker.actionsLeft <= 0 || model.harm !== null || !apply(model, action)) return false;
  actions.push(action);
  walker.actionsLeft -= 1;
  walker.onAction(action);
  return true;
}

export function nextLabel(walker: Walker): Label {
  walker.lastLabel += 1;
  return walker.lastLabel;
}

/** Prefers the end of the list, so that moves build on one another. */
export function pickRecent<T>(random: Random, list: readonly T[]): T | undefined {
  const count = Math.min(list.length, random.pick([1, 2, 4, list.length]));
  return list[list.length - random.integer(1, count)];
}

/** Picks a living boot, often one that has just acted. */
export function pickBoot(walker: Walker, accepts: (boot: Boot) => boolean): Boot | undefined {
  const { model, random, actions, focus } = walker;
  if (focus?.isAlive && random.chance(0.3) && accepts(focus)) return focus;
  for (let tries = random.pick([0, 2, 6]); tries > 0; tries -= 1) {
    const action = actions[actions.length - random.integer(1, 4 + 12 / tries)];
    if (action === undefined || !("boot" in action)) continue;
    const boot = model.boots.get(
      "peer" in action && random.chance(0.5) ? action.peer : action.boot,
    );
    if (boot?.isAlive && accepts(boot)) return boot;
  }
  const boots = [];
  for (const boot of model.boots.values()) if (boot.isAlive && accepts(boot)) boots.push(boot);
  return boots[random.integer(0, boots.length - 1)];
}

/** Mostly the boots that count for this leader, or a bare quorum of them. Some may be of another fork. */
export function pickPeers(walker: Walker, leader: Boot): Boot[] {
  const { random } = walker;
  const { block, isCold, stage } = leader.leadership ?? { block: leader.view };
  const { known } = leader.log.membership;
  const isNamedByContract = isCold && stage !== "active";
  const strangers = random.pick([0, 0, 0, 0.4]);
  const peers: Boot[] = [];
  for (let member = 0; member < membersMax; member += 1) {
    const listed = block.roster[member];
    const seat = isNamedByContract ? (listed ?? known[member]) : (known[member] ?? listed);
    if (member === leader.member || seat === undefined) continue;
    const isUsual = typeof seat === "object" && seat.isAlive && !random.chance(strangers);
    const peer = isUsual ? seat : pickBoot(walker, (boot) => boot.member === member);
    if (peer !== undefined) peers.splice(random.integer(0, peers.length), 0, peer);
  }
  const bareQuorum = Math.floor(listMembers(block.roster).length / 2);
  return random.chance(isNamedByContract ? 0.15 : 0.4) ? peers.slice(0, bareQuorum) : peers;
}

export function show(walker: Walker, boot: Boot, block: Block): void {
  if (boot.view !== block) act(walker, { kind: "read", boot: boot.label, block: block.label });
}

/** Makes the leader take a new term in this block's mandate. @returns the boots that it has asked */
export function campaign(
  walker: Walker,
  leader: Boot,
  block: Block,
  choosePeers = () => pickPeers(walker, leader),
): readonly Boot[] {
  // A leader takes a new term when it returns to its mandate from a later one.
  const { model, random } = walker;
  const mandate = leader.leadership?.block.mandate ?? 0;
  if (mandate === model.head.mandate && leader.leadership?.stage !== "gathering")
    act(walker, {
      kind: "elect",
      label: nextLabel(walker),
      member: random.pick(listMembers(model.head.roster)),
    });
  if (mandate >= block.mandate) show(walker, leader, model.head);
  show(walker, leader, block);
  const peers = choosePeers();
  // The first round may only show how high the term must be.
  for (let round = 0; round < 3; round += 1) {
    for (const peer of peers) {
      const { leadership, term } = leader;
      if (
        leadership === null ||
        (leadership.stage !== "gathering" && leadership.blockedBy === null)
      )
        return peers;
      if (peer.leader === leader && peer.term === term && leadership.blockedBy === null) continue;
      if (peer.view.mandate !== block.mandate) show(walker, peer, block);
      act(walker, { kind: "ask", boot: leader.label, peer: peer.label });
    }
  }
  return peers;
}

/** Shows the boot whichever block it needs to hear the leader. */
export function feed(walker: Walker, leader: Boot, boot: Boot, withheld = 0): void {
  const { leadership } = leader;
  if (leadership === null || leadership.stage === "gathering") return;
  const action = { kind: "replicate", boot: leader.label, peer: boot.label, withheld } as const;
  if (act(walker, action)) return;
  show(
    walker,
    boot,
    boot.leader === leader && boot.term === leader.term ? walker.model.head : leadership.block,
  );
  act(walker, action);
}

/** An entry is committed in one round, and the followers learn of that in the next. */
export function spread(walker: Walker, leader: Boot, peers: readonly Boot[], rounds: number): void {
  for (let round = 0; round < rounds; round += 1)
    for (const peer of peers) {
      const isCurrent = peer.log === leader.log && peer.commitIndex === leader.commitIndex;
      if (!isCurrent || leader.leadership?.acks[peer.member]?.boot !== peer)
        feed(walker, leader, peer);
    }
}

export function backUp(walker: Walker, boot: Boot): Label {
  const label = nextLabel(walker);
  act(walker, { kind: "backup", boot: boot.label, label });
  return label;
}

export function startClone(walker: Walker, backup: Label | undefined): Boot | undefined {
  if (backup === undefined) return undefined;
  const label = nextLabel(walker);
  act(walker, { kind: "start", label, backup });
  return walker.model.boots.get(label);
}

/** The member's last backup up to this label, or else its first. */
export function findBackup({ model }: Walker, member: Member, upTo: Label): Label | undefined {
  let found: Label | undefined;
  for (const [label, disk] of model.backups)
    if (disk.member === member && (found === undefined || label <= upTo)) found = label;
  return found;
}
