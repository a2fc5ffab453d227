/**
 * Judges today whether the provider could replace a member, or run a recovery. `doctor` and the plan of `deploy` share
 * these rules. This file does no I/O.
 */

import type { Bytes32, Deployment } from "../../deploymentState/deployment.ts";
import type { Allowlists } from "../../deploymentState/membership.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { findProductionImageName } from "../../release/osImages.ts";
import { chooseImage, hasAcceptedSharing, isCrowded } from "./placement.ts";
import type { Machine } from "./provider.ts";

export type Readiness =
  | { readonly result: "passed"; readonly found: string }
  | { readonly result: "refused" | "unjudged"; readonly found: string; readonly remedy: string };

export type ReadinessQuery = {
  readonly deployment: Pick<Deployment, "members" | "hosting" | "osImages" | "devices" | "invited">;
  readonly machines: readonly Machine[];
  readonly allowed: Pick<Allowlists, "allowAnyDevice" | "devices">;
  /** The `deploy` command of this folder, to which a remedy adds its options. */
  readonly command: string;
  /** The number of the contract's members, including other holders'. By default, the folder's. */
  readonly memberCount?: number;
};

const meaningOfAllowing =
  "an allowed machine can get the cluster's keys for the allowed code even while it has no member, so allow only those that you would trust with one";

export function judgeImage({ deployment, machines, command }: ReadinessQuery): Readiness {
  const { osImages } = deployment;
  // A cloud does not list a machine that is full.
  if (machines.length === 0)
    return {
      result: "unjudged",
      found: "the provider lists no machine",
      remedy: "try again later",
    };
  const [image] = machines.flatMap((machine) => chooseImage(machine, osImages) ?? []);
  if (image !== undefined) return { result: "passed", found: `a new CVM can get ${image.name}` };
  const wanted = osImages.map((hash) => findProductionImageName(hash) ?? hash).join(" or ");
  const offered = new Set(machines.flatMap(({ images }) => images.map(({ name }) => name)));
  return {
    result: "refused",
    found: `no machine offers the members' OS image ${wanted}, so a replacement or a recovery needs one that the contract and the apps may not accept yet (offered: ${[...offered].join(", ") || "none"})`,
    remedy: `move now with \`${command} --move-to-os-image "$NEW_HASH"\`, as docs/operate/routine-tasks.md#change-the-os-image describes`,
  };
}

/**
 * The old CVMs are kept during a recovery, because their disks may be newer than the backup.
 *
 * @param limitProblems why the account cannot have one more CVM for each member
 */
export function judgeRecoveryRoom(
  { deployment, machines }: ReadinessQuery,
  limitProblems: readonly string[],
): Readiness {
  const count = Object.keys(deployment.members).length;
  const cvms = `${count} more ${count === 1 ? "CVM" : "CVMs"}`;
  const found = `a recovery needs ${cvms} beside the old ones`;
  if (limitProblems.length > 0)
    return { result: "refused", found, remedy: limitProblems.join("; ") };
  const places = machines
    .filter(({ hasRoom }) => hasRoom)
    .reduce((sum, { freePlaces = Infinity }) => sum + freePlaces, 0);
  if (places >= count) return { result: "passed", found: `the provider's limits allow ${cvms}` };
  return {
    result: "refused",
    found: `${found}, but the machines have room for ${places}`,
    remedy: "if that lasts, ask the provider for more capacity",
  };
}

/** For an owner with a delay: whether each member could be replaced on a machine that the contract allows already. */
export function judgeReplacement(query: ReadinessQuery): Readiness {
  const { deployment, allowed, command } = query;
  const homes = listHomes(deployment);
  const memberCount = Math.max(homes.length, query.memberCount ?? 0);
  // A host that does not report its device has shown it through its member.
  const targets = query.machines.filter(
    ({ name, device, hasRoom }) =>
      hasRoom &&
      (allowed.allowAnyDevice ||
        (device === null ? homes.includes(name) : allowed.devices.includes(device))),
  );
  const usable = targets.filter((machine) => chooseImage(machine, deployment.osImages) !== null);
  const findStranded = (machines: readonly Machine[], shares: boolean) =>
    [...new Set(homes)].filter(
      (home) => !canReplace(home, { homes, memberCount }, machines, shares),
    );
  const stranded = findStranded(usable, hasAcceptedSharing(deployment));
  if (stranded.length === 0) {
    const crowded = [...Map.groupBy(homes, (home) => home)].filter(([, { length }]) =>
      isCrowded(length, memberCount),
    );
    const limit = crowded.map(([machine]) => `; the loss of ${machine} needs a backup`).join("");
    return { result: "passed", found: `each member can be replaced on an allowed machine${limit}` };
  }
  if (deployment.hosting?.provider === "vmm" && hasUnusedDevice(query)) {
    return {
      result: "unjudged",
      found: "the contract allows a further device, but a VMM does not report its own",
      remedy: "check that your spare host has that device, the members' OS image, and room",
    };
  }
  const spares = listSpareMachines(query);
  const canShare = findStranded(usable, true).length === 0;
  const remedies = [
    ...(usable.length < targets.length ? ["move to an OS image that all machines offer"] : []),
    ...(canShare
      ? ["accept with --share-machines that one machine can then stop the cluster"]
      : []),
    spares.length === 0
      ? `get a further machine, and allow it with \`${command} --device ID\``
      : `allow ${spares.map(({ name }) => name).join(", ")} now with \`${command} ${spares.map(formatOption).join(" ")}\`; ${meaningOfAllowing}`,
  ];
  return {
    result: "refused",
    found: `no allowed machine could take a replacement for a member on ${stranded.join(" or ")}, so that would wait for the timelock`,
    remedy: remedies.join(", or "),
  };
}

type Site = {
  readonly name: string;
  readonly gateway: string | undefined;
  readonly machine: string | undefined;
};

/**
 * The members reach each other only through their gateways. A domain may have replicas, which nothing here can see.
 *
 * @param members each with its gateway's domain, if it has one and that is known
 * @returns no remedy for members that also share a machine, which the operator has accepted
 */
export function findCrowdedGateways(
  members: readonly Site[],
  invitedCount = 0,
): readonly { readonly found: string; readonly remedy: string | null }[] {
  return [...Map.groupBy(members, ({ gateway }) => gateway)].flatMap(([gateway, group]) => {
    if (gateway === undefined || !isCrowded(group.length, members.length + invitedCount)) return [];
    const isOneMachine = group.every(
      ({ machine }) => machine !== undefined && machine === group[0]?.machine,
    );
    return {
      found: `${group.map(({ name }) => name).join(", ")} share the gateway ${gateway}, so the cluster stops whenever that is down`,
      remedy: isOneMachine
        ? null
        : "unless it has replicas on other machines, spread the members over more gateways, as in docs/deploy/network.md#shared-gateways",
    };
  });
}

/** `homes` has the machine of each of the folder's members. */
function canReplace(
  home: string,
  { homes, memberCount }: { readonly homes: readonly string[]; readonly memberCount: number },
  targets: readonly Machine[],
  sharesMachines: boolean,
): boolean {
  const countOn = (name: string) => homes.filter((other) => other === name).length;
  // The loss of such a machine needs a recovery. So only a single CVM is replaced, which may stay where it is.
  if (memberCount < 3 || isCrowded(countOn(home), memberCount)) return targets.length > 0;
  return targets.some(
    ({ name }) => name !== home && (sharesMachines || !isCrowded(countOn(name) + 1, memberCount)),
  );
}

/** The lines for the plan of a handover, after which allowing a machine waits for the new owner's delay. */
export function offerSpareMachines(query: ReadinessQuery): readonly string[] {
  const homes = listHomes(query.deployment);
  const mayAllowUnused = query.allowed.allowAnyDevice || hasUnusedDevice(query);
  const unidentified = query.machines.filter(
    ({ name, device }) => device === null && !homes.includes(name) && !mayAllowUnused,
  );
  const options = [
    ...listSpareMachines(query).map((spare) => `  ${formatOption(spare)}   (${spare.name})`),
    ...unidentified.map(
      ({ name }) =>
        `  --device ID   (the device_id that the guest agent of any CVM on ${name} reports)`,
    ),
  ];
  if (options.length === 0) return [];
  return [
    "After the handover, a replacement on a further machine waits for the delay. To allow spare machines first, add to this command:",
    ...options,
    `Note that ${meaningOfAllowing}.`,
  ];
}

/** A device that only the folder lists is about to be allowed, or the owner has removed it. Neither is offered. */
function listSpareMachines({ deployment, machines, allowed }: ReadinessQuery): readonly Machine[] {
  if (allowed.allowAnyDevice || deployment.devices === "any") return [];
  const known: readonly Bytes32[] = [...allowed.devices, ...deployment.devices];
  const hasImage = (machine: Machine) => chooseImage(machine, deployment.osImages) !== null;
  const isDelisted = !machines.some(hasImage);
  return machines.filter(
    (machine) =>
      machine.device !== null &&
      !known.includes(machine.device) &&
      machine.hasRoom &&
      (isDelisted || hasImage(machine)),
  );
}

/** The machines of other holders are not the owner's spares. */
function hasUnusedDevice({ deployment, allowed }: ReadinessQuery): boolean {
  const foreign = Object.values(deployment.invited ?? {}).flatMap(({ devices }) => devices);
  const own = allowed.devices.filter((device) => !foreign.includes(device));
  return own.length > new Set(listHomes(deployment)).size;
}

function formatOption({ device }: Machine): string {
  return `--device ${device}`;
}

/** The machine of each member. On your own hosts, that is the URL of a VMM. */
export function listHomes({
  members,
  hosting,
}: Pick<Deployment, "members" | "hosting">): readonly string[] {
  return Object.keys(members).flatMap((name) => hosting?.members[name]?.machine ?? []);
}

/** The folder does not record the signer. */
export function formatDeployCommand(dir: string, deployment: Deployment | null): string {
  const urls = [...new Set(deployment === null ? [] : listHomes(deployment))].map(shellWord);
  const provider = { phala: " --phala", vmm: ` --vmm ${urls.join(" ")}`, none: "" }[
    deployment?.hosting?.provider ?? "none"
  ];
  return `npx dstack-cluster deploy${provider} --dir ${shellWord(dir)} --account NAME`;
}
