/** What the hosts can do. A walk is a list of these actions, and `replay.ts` gives each the same meaning for the real core. */
import { bitsMax, compact, noView, startBoot } from "./boot.ts";
import type { Clause } from "./clauses.ts";
import {
  addBlock,
  hasActiveLeader,
  recordColdStart,
  startMandate,
  submitAnchor,
  submitConflicting,
} from "./contract.ts";
import { emptyLog, noRoster } from "./log.ts";
import { certify, rejoin, replicate, respond, suspend, write } from "./replication.ts";
import type { Boot, Disk, Label, Member, Model, Settings } from "./state.ts";
import { ask, read } from "./takeover.ts";

/** These have a boot as their subject. */
export type BootAction = { readonly boot: Label } & (
  | { readonly kind: "read"; readonly block: Label }
  | { readonly kind: "ask" | "rejoin"; readonly peer: Label }
  | { readonly kind: "replicate"; readonly peer: Label; readonly withheld: number }
  | { readonly kind: "write" | "backup" | "anchor"; readonly label: Label }
  | { readonly kind: "certify" }
  | { readonly kind: "suspend"; readonly member: Member }
  | { readonly kind: "respond"; readonly write: Label }
  /** The snapshot ends `kept` entries before the commit index. */
  | { readonly kind: "compact"; readonly kept: number }
);

/** These make a boot or a block. `admit` makes both. */
export type HostAction = { readonly label: Label } & (
  | { readonly kind: "start"; readonly backup: Label }
  | { readonly kind: "elect" | "admit" | "remove"; readonly member: Member }
  | { readonly kind: "cold-start"; readonly boots: readonly Label[] }
);

export type Action = BootAction | HostAction;
export type Walk = { readonly settings: Settings; readonly actions: readonly Action[] };

/** The founders' labels are their members, and the genesis has the label 0. */
export function createModel(settings: Settings, without: Clause | null): Model {
  const model: Model = {
    settings,
    without,
    boots: new Map(),
    blocks: new Map(),
    backups: new Map(),
    writes: new Map(),
    head: noView,
    beginnings: [],
    certificates: [],
    tips: [],
    harm: null,
  };
  const roster = noRoster.map((_, member) =>
    member < settings.memberCount ? register(model, member, member) : undefined,
  );
  model.beginnings.push({ roster, former: -1 });
  addBlock(model, { ...noView, label: 0, mandate: 1, leader: 0, roster, newest: 0 });
  return model;
}

function register(model: Model, label: Label, member: Member): Boot {
  const disk = { member, log: emptyLog, snapshot: emptyLog, term: 0, leader: null, omissions: [] };
  return startBoot(model, label, disk, true);
}

/** @returns false, and changes nothing, if the action is not possible or is outside the model */
export function apply(model: Model, action: Action): boolean {
  const isPossible = "boot" in action ? applyToBoot(model, action) : applyToHosts(model, action);
  if (isPossible) submitConflicting(model);
  return isPossible;
}

function applyToBoot(model: Model, action: BootAction): boolean {
  const boot = model.boots.get(action.boot);
  if (boot === undefined || (!boot.isAlive && action.kind !== "backup")) return false;
  const peer = "peer" in action ? model.boots.get(action.peer) : boot;
  if (peer?.isAlive !== true && action.kind !== "backup") return false;
  switch (action.kind) {
    case "read": {
      const block = model.blocks.get(action.block);
      return block !== undefined && read(model, boot, block);
    }
    case "ask":
      return peer !== undefined && ask(model, boot, peer);
    case "replicate":
      return peer !== undefined && replicate(model, boot, peer, action.withheld);
    case "rejoin":
      return peer !== undefined && rejoin(model, boot, peer);
    case "write":
      return write(model, action.label, boot);
    case "certify":
      return certify(model, boot);
    case "suspend":
      return suspend(model, boot, action.member);
    case "respond": {
      const forwarded = model.writes.get(action.write);
      return forwarded !== undefined && respond(model, boot, forwarded);
    }
    case "compact":
      return compact(model, boot, boot.commitIndex - action.kept);
    case "backup":
      model.backups.set(action.label, copyDisk(boot));
      return true;
    case "anchor":
      return boot.lastSigned !== null && submitAnchor(model, action.label, boot.lastSigned);
  }
}

function copyDisk({ member, log, snapshot, term, leader, omissions }: Disk): Disk {
  return { member, log, snapshot, term, leader, omissions };
}

function applyToHosts(model: Model, action: HostAction): boolean {
  const { label } = action;
  const { roster, leader } = model.head;
  const hasRoom = model.boots.size < bitsMax;
  switch (action.kind) {
    case "start": {
      const disk = model.backups.get(action.backup);
      if (disk === undefined || !hasRoom) return false;
      startBoot(model, label, disk);
      return true;
    }
    case "cold-start": {
      const boots = action.boots.flatMap((named) => model.boots.get(named) ?? []);
      return model.beginnings.length < bitsMax && recordColdStart(model, label, boots);
    }
    case "elect":
      if (roster[action.member] === undefined || action.member === leader) return false;
      startMandate(model, label, { leader: action.member });
      return true;
    case "admit": {
      const { member } = action;
      if (roster[member] !== undefined || !hasRoom || !hasActiveLeader(model)) return false;
      startMandate(model, label, { roster: roster.with(member, register(model, label, member)) });
      return true;
    }
    case "remove": {
      const { member } = action;
      if (roster[member] === undefined || member === leader || !hasActiveLeader(model))
        return false;
      startMandate(model, label, { roster: roster.with(member, undefined) });
      return true;
    }
  }
}

/** Plays a walk until it does harm. The result has only the actions that were possible. */
export function play({ settings, actions }: Walk, without: Clause | null) {
  const model = createModel(settings, without);
  const played = actions.filter((action) => model.harm === null && apply(model, action));
  return { model, walk: { settings, actions: played } };
}
