/** A run from an old copy of the folder would bring back what a newer copy has removed. This file does no I/O. */
import { hasUnknownNodes, type Membership } from "../../deploymentState/membership.ts";
import type { DesiredState } from "../plan/planTypes.ts";

/** Without a provider, the operator may well change the contract by other means. */
export function findStaleRecords(desired: DesiredState, membership: Membership): readonly string[] {
  if (predatesRecovery(desired, membership)) {
    return [
      `recovery ${membership.recovery?.number} has replaced all members, but this folder is from before it: expected the newest copy of the folder`,
    ];
  }
  if (desired.deployment.hosting === undefined) return [];
  return [...findRemovedMembers(desired, membership), ...findRemovedImages(desired, membership)];
}

/** By hand, a folder that lists the new members' wallets is as good as the one that declared the recovery. */
function predatesRecovery({ deployment }: DesiredState, { recovery, nodes }: Membership): boolean {
  if ((deployment.recovery?.number ?? 0) >= (recovery?.number ?? 0)) return false;
  const standings = Object.values(deployment.members).map(
    (wallet) => nodes.get(wallet ?? "0x")?.standing,
  );
  return (
    deployment.hosting !== undefined ||
    (standings.includes("left") && !standings.includes("active"))
  );
}

function findRemovedMembers(
  { deployment }: DesiredState,
  membership: Membership,
): readonly string[] {
  const hasStranger = hasUnknownNodes(deployment, membership);
  return Object.entries(deployment.members).flatMap(([name, wallet]) => {
    const node = membership.nodes.get(wallet ?? "0x");
    if (node?.standing !== "left" || (node.tokenId !== 0n && !hasStranger)) return [];
    return `${name} was removed from the cluster, but this folder still lists it: expected the newest copy of the folder, or --remove ${name}`;
  });
}

function findRemovedImages(
  { deployment: { osImages, formerOsImages = [] } }: DesiredState,
  { restrictsOsImages, osImages: allowed }: Membership,
): readonly string[] {
  const isAnyAllowed = [...osImages, ...formerOsImages].some((hash) => allowed.includes(hash));
  if (isAnyAllowed || !restrictsOsImages) return [];
  return [
    "the contract no longer allows this folder's OS image: expected the newest copy of the folder, or --move-to-os-image with the members' image",
  ];
}
