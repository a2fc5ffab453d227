/**
 * Compares the contract's lists with what members run. A member that runs something unlisted is
 * removed within minutes, and a cluster of such members is lost. So a step that shortens a list is
 * checked before it is sent. This file does no I/O.
 */

import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { type Bytes32, listDevices } from "../../deploymentState/deployment.ts";
import type { Allowlists } from "../../deploymentState/membership.ts";
import { union } from "../chooseDeployment.ts";
import type { DesiredState } from "./planTypes.ts";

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
  /** Whether another holder runs it. */
  readonly isForeign?: boolean;
  /** Only known if there are other holders. */
  readonly isHealthy?: boolean;
};

/** The lists after the deployment's changes. */
export function applyToAllowlists(desired: DesiredState, before: Allowlists): Allowlists {
  const { deployment, composeHashes, prune, kept = [] } = desired;
  const { removedImages = [], removedDevices = [] } = desired;
  const { devices, osImages } = deployment;
  return {
    composeHashes: union(
      before.composeHashes.filter((hash) => !prune || kept.includes(hash)),
      composeHashes,
    ),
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

/** Whether a member is silent, or runs other code than this. */
export function isBehind(
  { measurements }: RunningMember,
  { composeHashes, osImages }: Pick<Allowlists, "composeHashes" | "osImages">,
): boolean {
  if ("unknown" in measurements || !composeHashes.includes(measurements.composeHash)) return true;
  return osImages.length > 0 && !osImages.some((hash) => hash === measurements.osImageHash);
}

/** An evicted member counts for the quorum until a leader has removed it. @param healthyCount of those that stay */
export function findEvictionProblems(
  evicted: readonly RunningMember[],
  healthyCount: number,
  memberCount: number,
): readonly string[] {
  if (evicted.length === 0 || healthyCount >= quorumSize(memberCount)) return [];
  return [
    `--prune would evict ${evicted.map(({ name }) => name).join(", ")}, and the ${healthyCount} healthy members that stay are not a quorum of ${memberCount}: ` +
      "leave out --prune until enough holders have run `dstack-cluster join`",
  ];
}

/** Reasons against a change of the allowlists: one message for each member that would, or may, be removed. */
export function findMembersAtRisk(
  after: Allowlists,
  before: Allowlists & { readonly memberCount?: number },
  members: readonly RunningMember[],
  { despiteSilence, evicts }: Partial<Pick<DesiredState, "despiteSilence" | "evicts">> = {},
): readonly string[] {
  if (!isNarrower(after, before)) return [];
  const evicted = members.filter((member) => evicts && member.isForeign && isBehind(member, after));
  const staying = members.filter((member) => !evicted.includes(member));
  const risks = staying.flatMap((member) => {
    const { name, measurements } = member;
    if ("unknown" in measurements) {
      if (despiteSilence) return [];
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
    const remedy =
      member.isForeign && isBehind(member, after)
        ? "wait until its holder has run `dstack-cluster join`, or evict it with --prune"
        : `expected ${newlyMissing.join(" ")} as well`;
    return [`${name} would be removed from the cluster: ${remedy}`];
  });
  const { length } = staying.filter(({ isHealthy }) => isHealthy);
  return [...risks, ...findEvictionProblems(evicted, length, before.memberCount ?? members.length)];
}
