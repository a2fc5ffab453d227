/** Chooses a machine and an OS image for each member. This file does no I/O. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Bytes32, Deployment, Hosting } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";
import { findProductionImageName, productionImages } from "../../release/osImages.ts";
import type { Cvm, Image, Machine, Placement } from "./provider.ts";

export type PlacementRequest = {
  readonly members: readonly string[];
  /** The seats of other holders, whose machines are elsewhere. */
  readonly invitedCount?: number;
  /** Where earlier runs have placed members. */
  readonly placed: Hosting["members"];
  readonly machines: readonly Machine[];
  /** The images that the operator has named or pinned, oldest first. If there are none, the known ones count. */
  readonly osImages: readonly Bytes32[];
  readonly shareMachines: boolean;
  /** By name. They get a member only if no other machine has room. */
  readonly deadMachines?: readonly string[];
  /** The operator's own choice, which goes before all other preferences. */
  readonly chosenDevices?: readonly Bytes32[];
  /** The owner has removed them from the contract, so they get no member. */
  readonly removedDevices?: readonly Bytes32[];
  readonly delayedOwner?: DelayedOwner | null;
};

/** Such an owner needs days to allow a machine. */
export type DelayedOwner = {
  readonly allowed: readonly Bytes32[];
  /** The folder's devices, some of which may be scheduled. */
  readonly requested: readonly Bytes32[];
  /** A new recovery waits anyway. For one that is planned, another machine would mean a second delay. */
  readonly otherMachines: "welcome" | "avoided" | "refused";
};

type Candidate = Omit<Placement, "member">;
type Site = Pick<Machine, "name" | "region" | "device">;

/**
 * Places the members that have no CVM. Each stays where an earlier run has planned it, if it can. The others follow in the
 * order of `rankMachine`.
 *
 * @throws UsageError if there are too few suitable machines
 */
export function placeMembers(request: PlacementRequest): readonly Placement[] {
  const { members, placed, machines, shareMachines } = request;
  const hasCvm = (member: string) => (placed[member]?.cvm ?? null) !== null;
  const newcomers = members.filter((member) => !hasCvm(member));
  if (newcomers.length === 0) return [];
  const candidates = listCandidates(request);
  const used = members.filter(hasCvm).map((member): Site => {
    const name = placed[member]?.machine ?? "";
    return (
      machines.find((machine) => machine.name === name) ?? { name, region: null, device: null }
    );
  });
  const placements: Placement[] = [];
  const hasPlace = ({ machine }: Candidate) =>
    placements.filter((other) => other.machine === machine).length <
    (machine.freePlaces ?? Infinity);
  function place(member: string, candidate: Candidate): void {
    placements.push({ member, ...candidate });
    used.push(candidate.machine);
  }

  const hasChoice = candidates.some(({ machine }) => isChosen(request, machine));
  const open: string[] = [];
  for (const member of newcomers) {
    const planned = candidates.find(({ machine }) => machine.name === placed[member]?.machine);
    if (planned && hasPlace(planned) && !hasChoice && !isAvoided(request, planned.machine))
      place(member, planned);
    else open.push(member);
  }
  for (const member of open) {
    const rank = ({ machine }: Candidate) => rankMachine(request, machine, used, member);
    const [best] = candidates.filter(hasPlace).toSorted((a, b) => compareRanks(rank(a), rank(b)));
    if (best === undefined) throw new UsageError(describeLackOfMachines(request, candidates));
    place(member, best);
  }
  const seatCount = members.length + (request.invitedCount ?? 0);
  const crowded = used.find((site) => isCrowded(countOn(site, used), seatCount));
  if (crowded === undefined || shareMachines)
    return newcomers.flatMap((name) => placements.filter(({ member }) => member === name));
  throw new UsageError(
    `${countOn(crowded, used)} of ${seatCount} members would run on ${crowded.name}, and the cluster would stop with that machine: ` +
      `expected more machines with room and with the OS image, of which there are ${candidates.length}, or --share-machines${describeLeftOut(request, candidates)}`,
  );
}

/** The lowest rank wins, and its first entry that differs decides. */
function rankMachine(
  request: PlacementRequest,
  machine: Machine,
  used: readonly Site[],
  member: string,
): readonly number[] {
  const { members, placed, shareMachines, invitedCount = 0 } = request;
  const count = countOn(machine, used);
  const former = Object.keys(placed).filter((name) => !members.includes(name));
  return [
    Number(!shareMachines && isCrowded(count + 1, members.length + invitedCount)),
    Number(!isChosen(request, machine)),
    Number(isAvoided(request, machine)),
    count,
    // On an allowed machine, a recovery can try its backup before it is declared.
    countDelays(request, machine),
    Number(machine.name !== placed[member]?.machine),
    // A member is mostly replaced because something is wrong with its machine.
    former.filter((name) => placed[name]?.machine === machine.name).length,
    used.filter(({ region }) => region === machine.region).length,
  ];
}

function compareRanks(first: readonly number[], second: readonly number[]): number {
  return first.map((value, at) => value - (second[at] ?? 0)).find((gap) => gap !== 0) ?? 0;
}

function countOn({ name, device }: Site, used: readonly Site[]): number {
  return used.filter((other) => other.name === name || (device !== null && other.device === device))
    .length;
}

function isChosen({ chosenDevices = [] }: PlacementRequest, { device }: Machine): boolean {
  return device !== null && chosenDevices.includes(device);
}

export function isRemoved(
  { removedDevices = [] }: PlacementRequest,
  { device }: Pick<Machine, "device">,
): boolean {
  return device !== null && removedDevices.includes(device);
}

function isAvoided(request: PlacementRequest, machine: Machine): boolean {
  return request.delayedOwner?.otherMachines === "avoided" && countDelays(request, machine) > 0;
}

/** @returns 0 for an allowed machine, 1 for a requested one, and 2 for one that needs an operation of its own */
function countDelays(
  { delayedOwner, placed }: PlacementRequest,
  { name, device }: Machine,
): number {
  if (!delayedOwner) return 0;
  // A VMM does not report its device.
  if (device === null)
    return Object.values(placed).some(({ machine, cvm }) => machine === name && cvm !== null)
      ? 0
      : 1;
  if (delayedOwner.allowed.includes(device)) return 0;
  return delayedOwner.requested.includes(device) ? 1 : 2;
}

function listSuitable({ machines, osImages }: PlacementRequest): readonly Candidate[] {
  return machines.flatMap((machine) => {
    const image = machine.hasRoom ? chooseImage(machine, osImages) : null;
    return image === null ? [] : [{ machine, image }];
  });
}

function listCandidates(request: PlacementRequest): readonly Candidate[] {
  const { deadMachines = [], delayedOwner } = request;
  const inTime = listSuitable(request)
    .filter(({ machine }) => !isRemoved(request, machine))
    .filter(
      ({ machine }) =>
        delayedOwner?.otherMachines !== "refused" || countDelays(request, machine) < 2,
    );
  const alive = inTime.filter(
    ({ machine }) => !deadMachines.includes(machine.name) || isChosen(request, machine),
  );
  return alive.length > 0 ? alive : inTime;
}

/** @returns a sentence to append for each suitable machine that is not a candidate */
function describeLeftOut(request: PlacementRequest, candidates: readonly Candidate[]): string {
  return listSuitable(request)
    .filter(({ machine }) => candidates.every((candidate) => candidate.machine !== machine))
    .map(({ machine: { name, device } }) => {
      if (isRemoved(request, { device }))
        return `. ${name} was removed from the contract; if you trust it again, pass --device ${device}`;
      const reason = request.deadMachines?.includes(name)
        ? "seems to be dead"
        : "would cost a second delay of the timelock";
      return `. ${name} ${reason}${device === null ? "" : `; --device ${device} uses it anyway`}`;
    })
    .join("");
}

/** Whether the cluster would stop with a machine that has `count` of its members. One member on each is the best there is. */
export function isCrowded(count: number, memberCount: number): boolean {
  return count > Math.max(1, memberCount - quorumSize(memberCount));
}

/** The machines whose loss would stop the cluster, each with its members. */
export function findCrowdedMachines(
  members: readonly string[],
  placed: Hosting["members"],
  invitedCount = 0,
): readonly { readonly machine: string; readonly members: readonly string[] }[] {
  return [...Map.groupBy(members, (member) => placed[member]?.machine)].flatMap(
    ([machine, group]) =>
      machine !== undefined && isCrowded(group.length, members.length + invitedCount)
        ? { machine, members: group }
        : [],
  );
}

/**
 * Whether an earlier run had `--share-machines`. Releases before 0.6.0 did not record that, but a crowded machine shows
 * it, unless removals may have crowded a cluster that was spread over more machines.
 */
export function hasAcceptedSharing(
  saved: Pick<Deployment, "members" | "hosting" | "invited"> | null,
): boolean {
  if (saved?.hosting === undefined) return false;
  const { members: placed, sharesMachines } = saved.hosting;
  if (sharesMachines || saved.invited) return sharesMachines === true;
  const members = Object.keys(saved.members);
  const machines = new Set(Object.values(placed).map(({ machine }) => machine));
  const hasRemovals = Object.keys(placed).some((name) => !members.includes(name));
  return findCrowdedMachines(members, placed).length > 0 && (machines.size < 3 || !hasRemovals);
}

/** A VMM does not report the hashes of its images. If a name leads to another image, the contract refuses the boot. */
export function chooseImage(
  { images }: Pick<Machine, "images">,
  osImages: readonly Bytes32[],
): Image | null {
  for (const hash of listWanted(osImages).toReversed()) {
    const knownName = findProductionImageName(hash);
    const unhashed = images.filter((image) => image.hash === null);
    const image =
      images.find((one) => one.hash === hash) ??
      (knownName === null ? findNewest(unhashed) : unhashed.find(({ name }) => name === knownName));
    if (image !== undefined) return { name: image.name, hash };
  }
  return null;
}

function listWanted(osImages: readonly Bytes32[]): readonly Bytes32[] {
  return osImages.length > 0 ? osImages : productionImages.map(({ hash }) => hash);
}

/** @returns undefined if the newest is a known image, whose hash is another one */
function findNewest(images: Machine["images"]): Machine["images"][number] | undefined {
  const newest = images
    .filter(({ name }) => /^dstack-[\d.]+$/.test(name))
    .toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }))
    .at(-1);
  return productionImages.some(({ name }) => name === newest?.name) ? undefined : newest;
}

function describeLackOfMachines(
  request: PlacementRequest,
  candidates: readonly Candidate[],
): string {
  const { machines, osImages, placed } = request;
  const hasCvms = Object.values(placed).some(({ cvm }) => cvm !== null);
  const withRoom = machines.filter(({ hasRoom }) => hasRoom);
  const leftOut = describeLeftOut(request, candidates);
  if (leftOut !== "")
    return `no suitable machine has room for another CVM: try again later${leftOut}`;
  if (withRoom.length === 0 || candidates.length > 0)
    return "no machine has room for another CVM: try again later";
  const wanted = listWanted(osImages).map((hash) => findProductionImageName(hash) ?? hash);
  const offered = new Set(withRoom.flatMap(({ images }) => images.map(({ name }) => name)));
  return (
    `no machine offers the production image ${wanted.join(" or ")} with its published hash; offered are: ${[...offered].join(", ") || "none"}. ` +
    `For a newer image, pass ${hasCvms ? "--move-to-os-image" : "--os-image"} with the os_image_hash from dstack's release notes, and not from the provider`
  );
}

/**
 * A run may have been stopped after it created a CVM, and before it recorded that. So a member without a CVM takes one
 * of the app's that no other member, present or former, has: by its name, or by its machine if the provider chose the name.
 */
export function claimCvms(
  placed: Hosting["members"],
  cvms: readonly Cvm[],
  members: readonly string[],
): Hosting["members"] {
  const claimed = new Set(Object.values(placed).map(({ cvm }) => cvm));
  const entries = Object.entries(placed).map(([member, record]) => {
    const isFree = ({ id, name = "", machine }: Cvm) =>
      members.includes(member) &&
      // A VMM keeps the name that it is given, and may also run another holder's member.
      ((URL.canParse(machine) ? /^cluster-\w+-/ : /^cluster-\w+-node\d+$/).test(name)
        ? name.replace(/^cluster-\w+-/, "") === member
        : machine === record.machine) &&
      !claimed.has(id);
    const cvm = cvms.find(record.cvm === null ? isFree : ({ id }) => id === record.cvm);
    if (cvm === undefined) return [member, record];
    claimed.add(cvm.id);
    // The URL of a host may change. Phala Cloud reports another name for a machine that it no longer offers.
    const machine = record.cvm === null || URL.canParse(cvm.machine) ? cvm.machine : record.machine;
    return [member, { machine, cvm: cvm.id }];
  });
  return Object.fromEntries(entries);
}
