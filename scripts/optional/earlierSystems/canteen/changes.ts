/** The differences between two reports, which the contract emits as Canteen's events. */
import * as Hex from "ox/Hex";
import type { Report } from "./report.ts";

/** `ChangeKind` of `CanteenViews.sol`. */
export const changeKinds = { assigned: 0, removed: 1, queued: 2, completed: 3 } as const;

type Container = { readonly wallet: Hex.Hex; readonly image: string; readonly number: number };
type Change = Container & { readonly kind: number };

const noWallet = Hex.padLeft("0x", 20);

export function listChanges(before: Report, after: Report): readonly Change[] {
  return [
    ...subtractContainers(before, after).map((one) => ({ ...one, kind: changeKinds.removed })),
    ...subtractContainers(after, before).map((one) => ({ ...one, kind: changeKinds.assigned })),
    ...listDeploymentChanges(before, after),
  ];
}

function subtractContainers(report: Report, other: Report): readonly Container[] {
  const toKey = ({ wallet, image, number }: Container) => `${wallet} ${number} ${image}`;
  const otherKeys = new Set(listContainers(other).map(toKey));
  return listContainers(report).filter((container) => !otherKeys.has(toKey(container)));
}

/** A container's number counts those of its image on its host, so it is the same in both of its events. */
function listContainers({ images, hosts }: Report): readonly Container[] {
  return hosts.flatMap(({ wallet, containers }) =>
    containers.map((position, index) => ({
      // An address that was read from the chain has a checksum.
      wallet: wallet.toLowerCase() as Hex.Hex,
      image: images[position]?.name ?? "",
      number: containers.slice(0, index).filter((earlier) => earlier === position).length,
    })),
  );
}

/** Every image whose counts have changed gets one event, because Canteen's dashboard reloads only after an event. */
function listDeploymentChanges(before: Report, after: Report): readonly Change[] {
  const names = new Set([...before.images, ...after.images].map(({ name }) => name));
  return [...names].flatMap((image) => {
    const previous = before.images.find(({ name }) => name === image);
    const current = after.images.find(({ name }) => name === image);
    if (previous?.requested === current?.requested && previous?.healthy === current?.healthy)
      return [];
    const { requested = 0, healthy = 0 } = current ?? {};
    const remaining = Math.max(requested - healthy, 0);
    const kind = requested > 0 && remaining === 0 ? changeKinds.completed : changeKinds.queued;
    return { kind, wallet: noWallet, image, number: remaining };
  });
}
