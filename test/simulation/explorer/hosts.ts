/**
 * What hosts do to their members: they end and start them, and show them the contract through an endpoint that may
 * lag. Bad hosts also keep copies of disks, run two boots, and lie to their own nodes.
 */
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { isSeated } from "../contract/ledger.ts";
import { fakeSoleColdStart, withOwnBeginning } from "../faults/lies.ts";
import { letterAt, letterOf, memberAt } from "../names.ts";
import { blankDisk, type Disk } from "../world/disk.ts";
import {
  type Cluster,
  currentLedger,
  type Draft,
  formatBootName,
  type Machine,
} from "./cluster.ts";
import { applyInput, getView, readContract, startMachine } from "./machine.ts";
import type { Cost, Option } from "./option.ts";

/** A version of the contract that an endpoint shows to a boot. */
type EndpointView = {
  readonly what: string;
  readonly costs: readonly Cost[];
  readonly tell: (draft: Draft, at: number) => void;
};

export function* endpointOptions(cluster: Cluster, at: number): Generator<Option> {
  const { shown, replica, site, boot, misled } = cluster.machines[at] as Machine;
  const ledger = currentLedger(cluster);
  const { leader, mandate, beginnings } = ledger;
  const { beginning } = replica.membership;
  const isBehind = boot.member === leader && (replica.view?.mandate ?? 0) < mandate;
  for (const { what, costs, tell } of listEndpointViews(cluster, site)) {
    // Only leaders read the contract by themselves; the others when a message makes them.
    if (what === truth && shown === null && !isBehind) continue;
    yield {
      text: `show ${formatBootName(boot.bootKey)} ${what}`,
      costs,
      change: (draft) => tell(draft, at),
    };
  }
  if (!misled || beginnings.includes(beginning)) return;
  yield {
    text: `show ${formatBootName(boot.bootKey)} ${truth} with its own beginning`,
    costs: [],
    change: (draft) => show(draft, at, withOwnBeginning(getView(ledger), { boot, beginning })),
  };
}

export function* hostOptions(cluster: Cluster, site: number): Generator<Option> {
  const last = cluster.machines.findLastIndex((machine) => machine.site === site);
  const { disk } = cluster.machines[last] as Machine;
  const isBad = cluster.badSites.includes(site);
  if (isBad) {
    yield {
      text: `back up ${letterAt(site)}`,
      costs: ["backups"],
      change(draft) {
        draft.copies = new Map(draft.copies).set(site, disk);
      },
    };
  }
  for (const { what, costs, tell } of listEndpointViews(cluster, site)) {
    const seeing = what === truth ? "" : `, shown ${what}`;
    for (const { on, from } of isBad ? disksAt(cluster, site, disk) : [{ on: "", from: disk }]) {
      const start = (draft: Draft) => tell(draft, startAt(draft, site, from));
      const wrong: readonly Cost[] = on === "" ? [] : ["copies"];
      yield {
        text: `restart ${letterAt(site)}${on}${seeing}`,
        costs: ["restarts", ...wrong, ...costs],
        change(draft) {
          draft.machines.splice(last, 1);
          if (on !== "") turnBad(draft, site);
          start(draft);
        },
      };
      if (!isBad) continue;
      yield {
        text: `clone ${letterAt(site)}${on}${seeing}`,
        costs: ["restarts", "copies", ...costs],
        change(draft) {
          turnBad(draft, site);
          start(draft);
        },
      };
    }
  }
}

function turnBad(draft: Draft, site: number): void {
  draft.turnedSites = new Set(draft.turnedSites).add(site);
}

function disksAt({ copies }: Cluster, site: number, present: Disk) {
  const copy = copies.get(site);
  return [
    { on: "", from: present },
    { on: " on a blank disk", from: blankDisk() },
    ...(copy === undefined ? [] : [{ on: " on an old disk", from: copy }]),
  ];
}

function startAt(draft: Draft, site: number, disk: Disk): number {
  const ordinal = (draft.bootCounts[site] ?? 0) + 1;
  draft.bootCounts = draft.bootCounts.with(site, ordinal);
  return draft.machines.push(startMachine(site, ordinal, disk)) - 1;
}

const truth = "the contract";

function listEndpointViews(cluster: Cluster, site: number): readonly EndpointView[] {
  const { ledgers, badSites } = cluster;
  // The contract's state at the end of each mandate.
  const past = ledgers.filter(({ mandate }, at) => (ledgers[at + 1]?.mandate ?? mandate) > mandate);
  const lags = past.map(
    (ledger): EndpointView => ({
      what: `mandate ${ledger.mandate}`,
      costs: ["lags"],
      tell: (draft, at) => show(draft, at, getView(ledger)),
    }),
  );
  const honest: EndpointView = {
    what: truth,
    costs: [],
    tell: (draft, at) => show(draft, at, null),
  };
  return [honest, ...lags, ...(badSites.includes(site) ? lies(cluster, site) : [])];
}

function lies(cluster: Cluster, site: number): readonly EndpointView[] {
  const view = getView(currentLedger(cluster));
  const others = view.roster.members.filter(({ id }) => id !== memberAt(site));
  const departures = others.map(
    ({ id }): EndpointView => ({
      what: `a made-up departure of ${letterOf(id)}`,
      costs: ["lies"],
      tell: (draft, at) => show(draft, at, { ...view, departing: [...view.departing, id] }),
    }),
  );
  const coldStarts = (["its own", "the contract's"] as const).map(
    (names): EndpointView => ({
      what: `a made-up cold start${names === "its own" ? "" : ` under ${names} beginning`}`,
      costs: ["lies"],
      tell: (draft, at) => mislead(draft, at, names),
    }),
  );
  const all = [
    ...coldStarts,
    ...departures,
    ...hideColdStarts(view),
    ...forgePermits(cluster, site),
  ];
  return all.map((lie) => ({
    ...lie,
    tell(draft, at) {
      turnBad(draft, site);
      lie.tell(draft, at);
    },
  }));
}

/** Each hides the beginning of one cold start. */
function hideColdStarts(view: ContractView): readonly EndpointView[] {
  return view.beginnings.slice(1).map((_, position) => ({
    what: `${truth} without cold start ${position + 1}`,
    costs: ["lies"],
    tell(draft, at) {
      const beginnings = view.beginnings.toSpliced(position + 1, 1);
      show(draft, at, { ...view, beginnings });
    },
  }));
}

/** Only a permit for a former member is worth forging, because the contract itself checks the others. */
function forgePermits(cluster: Cluster, site: number): readonly EndpointView[] {
  const ledger = currentLedger(cluster);
  const isFormer = (id: MemberId) =>
    !isSeated(ledger, id) && cluster.ledgers.some((past) => isSeated(past, id));
  return [...cluster.bootCounts.keys()]
    .map(memberAt)
    .filter((id) => id !== memberAt(site) && isFormer(id))
    .map((id) => ({
      what: `a made-up permit for ${letterOf(id)}`,
      costs: ["lies"],
      tell(draft, at) {
        show(draft, at, getView(ledger));
        applyInput(draft, at, { kind: "permit-read", absent: [id] });
      },
    }));
}

function show(draft: Draft, at: number, shown: ContractView | null): void {
  draft.machines[at] = { ...(draft.machines[at] as Machine), shown };
  readContract(draft, at);
}

/** @param names whose beginning the endpoint shows as the newest */
function mislead(draft: Draft, at: number, names: "its own" | "the contract's"): void {
  const machine = draft.machines[at] as Machine;
  const { boot, replica } = machine;
  draft.machines[at] = { ...machine, misled: true };
  const { beginning } = replica.membership;
  show(draft, at, fakeSoleColdStart(getView(currentLedger(draft)), { boot, beginning }, names));
}
