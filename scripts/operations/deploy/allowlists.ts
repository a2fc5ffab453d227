/**
 * Compares the contract's lists with what members run. A member that runs something unlisted is
 * removed within minutes, and a cluster of such members is lost. So a step that shortens a list is
 * checked before it is sent. This file does no I/O.
 */

import { union } from "./chooseDeployment.ts";
import type { Bytes32 } from "./deployment.ts";
import { listDevices } from "./invitations.ts";
import type { DesiredState } from "./planTypes.ts";

export type Allowlists = {
  readonly composeHashes: readonly Bytes32[];
  readonly allowAnyDevice: boolean;
  readonly devices: readonly Bytes32[];
  /** Whether the list of OS images is enforced. If no image is listed, any image may run. */
  readonly restrictsOsImages: boolean;
  readonly osImages: readonly Bytes32[];
};

/** The code that a node runs, according to its own quote. */
export type Measurements = {
  readonly composeHash: Bytes32;
  readonly deviceId: Bytes32;
  /** null if the machine did not measure its OS image. */
  readonly osImageHash: Bytes32 | null;
};

export type RunningMember = {
  /** The user's name for the member. */
  readonly name: string;
  readonly measurements: Measurements | { readonly unknown: string };
  /** The KMS root of its wallet, if it responds. */
  readonly kmsRoot?: string;
};

/** The lists after the deployment's changes. */
export function applyToAllowlists(
  { deployment, composeHashes, prune, removedImages = [], removedDevices = [] }: DesiredState,
  before: Allowlists,
): Allowlists {
  const { devices, osImages } = deployment;
  return {
    composeHashes: union(prune ? [] : before.composeHashes, composeHashes),
    allowAnyDevice: devices === "any",
    devices: union(before.devices, listDevices(deployment)).filter(
      (id) => !removedDevices.includes(id),
    ),
    restrictsOsImages: before.restrictsOsImages || osImages.length > 0,
    osImages: union(before.osImages, osImages).filter((hash) => !removedImages.includes(hash)),
  };
}

export function isNarrower(after: Allowlists, before: Allowlists): boolean {
  return (
    (before.allowAnyDevice && !after.allowAnyDevice) ||
    (after.restrictsOsImages && !before.restrictsOsImages) ||
    before.osImages.some((hash) => !after.osImages.includes(hash)) ||
    before.composeHashes.some((hash) => !after.composeHashes.includes(hash))
  );
}

/**
 * Lists what the allowlists lack for these measurements, as the `deploy` options (with values) that would add the
 * entries.
 */
export function findMissingEntries(
  measurements: Measurements,
  lists: Allowlists,
): readonly string[] {
  const { composeHash, deviceId, osImageHash } = measurements;
  const isImageAllowed =
    !lists.restrictsOsImages || (osImageHash !== null && lists.osImages.includes(osImageHash));
  return [
    ...(lists.composeHashes.includes(composeHash) ? [] : [`--compose-hash ${composeHash}`]),
    ...(lists.allowAnyDevice || lists.devices.includes(deviceId) ? [] : [`--device ${deviceId}`]),
    ...(isImageAllowed ? [] : [`--os-image ${osImageHash ?? "of a machine that measures it"}`]),
  ];
}

/** Reasons against a change of the allowlists: one message for each member that would, or may, be removed. */
export function findMembersAtRisk(
  after: Allowlists,
  before: Allowlists,
  members: readonly RunningMember[],
): readonly string[] {
  if (!isNarrower(after, before)) return [];
  return members.flatMap(({ name, measurements }) => {
    if ("unknown" in measurements) {
      return [
        `${name} does not report what it runs, and an allowlist would get shorter: ${measurements.unknown}; ` +
          "wait until it responds; only if its machine is at fault, and not its release, pass --despite-silence",
      ];
    }
    const alreadyMissing = findMissingEntries(measurements, before);
    const newlyMissing = findMissingEntries(measurements, after).filter(
      (entry) => !alreadyMissing.includes(entry),
    );
    if (newlyMissing.length === 0) return [];
    return [
      `${name} would be removed from the cluster: expected ${newlyMissing.join(" ")} as well`,
    ];
  });
}
