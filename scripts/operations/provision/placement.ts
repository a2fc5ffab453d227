/** Chooses a machine and an OS image for each member. This file does no I/O. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { UsageError } from "../../lib/command.ts";
import type { Bytes32, Deployment, Hosting } from "../deploy/deployment.ts";
import { findProductionImageName, productionImages } from "../release/osImages.ts";
import type { Cvm, Image, Machine, Placement } from "./provider.ts";

export type PlacementRequest = {
  readonly members: readonly string[];
  /** Where earlier runs have placed members. */
  readonly placed: Hosting["members"];
  readonly machines: readonly Machine[];
  /** The images that the operator has named or pinned, oldest first. If there are none, the known ones count. */
  readonly osImages: readonly Bytes32[];
  readonly shareMachines: boolean;
};

/**
 * Spreads the members that have no CVM over machines, and then over regions.
 *
 * @throws UsageError if there are too few suitable machines
 */
export function placeMembers(request: PlacementRequest): readonly Placement[] {
  const { members, placed, machines, osImages, shareMachines } = request;
  const hasCvm = (member: string) => (placed[member]?.cvm ?? null) !== null;
  const newcomers = members.filter((member) => !hasCvm(member));
  if (newcomers.length === 0) return [];
  const options = machines.flatMap((machine) => {
    const image = machine.hasRoom ? chooseImage(machine, osImages) : null;
    return image === null ? [] : [{ machine, image }];
  });
  const used = members.filter(hasCvm).map((member): Pick<Machine, "name" | "region" | "device"> => {
    const name = placed[member]?.machine ?? "";
    return (
      machines.find((machine) => machine.name === name) ?? { name, region: null, device: null }
    );
  });
  const countOn = ({ name, device }: (typeof used)[number]) =>
    used.filter((other) => other.name === name || (device !== null && other.device === device))
      .length;
  const countIn = ({ region }: Machine) => used.filter((other) => other.region === region).length;
  // A member is mostly replaced because something is wrong with its machine.
  const countLostOn = ({ name }: Machine) =>
    Object.entries(placed).filter(
      ([member, { machine }]) => machine === name && !members.includes(member),
    ).length;
  const hasCvms = used.length > 0;
  const placements = newcomers.map((member) => {
    const isPlanned = ({ name }: Machine) => Number(name === placed[member]?.machine);
    const [best] = options.toSorted(
      ({ machine: a }, { machine: b }) =>
        isPlanned(b) - isPlanned(a) ||
        countOn(a) - countOn(b) ||
        countLostOn(a) - countLostOn(b) ||
        countIn(a) - countIn(b),
    );
    if (best === undefined)
      throw new UsageError(describeLackOfMachines(machines, osImages, hasCvms));
    used.push(best.machine);
    return { member, ...best };
  });
  const crowded = used.find((machine) => isCrowded(countOn(machine), members.length));
  if (crowded === undefined || shareMachines) return placements;
  throw new UsageError(
    `${countOn(crowded)} of ${members.length} members would run on ${crowded.name}, and the cluster would stop with that machine: ` +
      `expected more machines with room and with the OS image, of which there are ${options.length}, or --share-machines`,
  );
}

/** Whether the cluster would stop with a machine that has `count` of its members. One member on each is the best there is. */
export function isCrowded(count: number, memberCount: number): boolean {
  return count > Math.max(1, memberCount - quorumSize(memberCount));
}

/** The machines whose loss would stop the cluster, each with its members. */
export function findCrowdedMachines(
  members: readonly string[],
  placed: Hosting["members"],
): readonly { readonly machine: string; readonly members: readonly string[] }[] {
  return [...Map.groupBy(members, (member) => placed[member]?.machine)].flatMap(
    ([machine, group]) =>
      machine !== undefined && isCrowded(group.length, members.length)
        ? { machine, members: group }
        : [],
  );
}

/**
 * Whether an earlier run had `--share-machines`. Releases before 0.6.0 did not record that, but a crowded machine shows
 * it, unless removals may have crowded a cluster that was spread over more machines.
 */
export function hasAcceptedSharing(saved: Pick<Deployment, "members" | "hosting"> | null): boolean {
  if (saved?.hosting === undefined) return false;
  const { members: placed, sharesMachines } = saved.hosting;
  if (sharesMachines) return true;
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
  machines: readonly Machine[],
  osImages: readonly Bytes32[],
  hasCvms: boolean,
): string {
  const withRoom = machines.filter(({ hasRoom }) => hasRoom);
  if (withRoom.length === 0) return "no machine has room for another CVM: try again later";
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
      (/^cluster-\w+-node\d+$/.test(name)
        ? name.endsWith(`-${member}`)
        : machine === record.machine) &&
      !claimed.has(id);
    const cvm = cvms.find(record.cvm === null ? isFree : ({ id }) => id === record.cvm);
    if (cvm === undefined) return [member, record];
    claimed.add(cvm.id);
    // The URL of a host may change.
    return [member, { machine: cvm.machine, cvm: cvm.id }];
  });
  return Object.fromEntries(entries);
}
