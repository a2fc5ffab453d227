/** Asks the provider what it would boot, and on which devices. These requests are free, and change nothing. */

import type { Bytes32, Deployment, Hosting } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { printError } from "../../lib/terminal.ts";
import type { Mismatches } from "../checks/mismatches.ts";
import { union } from "../chooseDeployment.ts";
import { findOfferMismatches, requireProviderForm, withOtherMachines } from "../cvms/offers.ts";
import { isMachineRefusal } from "../cvms/phalaApi.ts";
import { isRemoved, type PlacementRequest, placeMembers } from "../cvms/placement.ts";
import type { Machine, Offer, Placement } from "../cvms/provider.ts";
import type { Member, Rollout } from "../cvms/rollout.ts";
import type { DeployOptions } from "../options.ts";
import type { Run } from "../run.ts";

type OfferQuery = Pick<Rollout, "provider" | "contract" | "appCompose"> & {
  readonly request: PlacementRequest;
  /** As chosen from the provider's lists. */
  readonly placements: readonly Placement[];
  /** The members whose CVMs have another file. */
  readonly stale: readonly Member[];
  readonly recorded: Hosting | undefined;
};

type CheckedOffers = Omit<NewDevices, "existing"> & { readonly form: Hosting["form"] };
type Offered = {
  readonly placement: Placement;
  readonly offer: Offer | null;
  readonly error?: unknown;
};

/** Asks what each new CVM, and each CVM with another file, would measure. */
export async function checkOffers(
  query: OfferQuery,
  mismatches: Mismatches,
): Promise<CheckedOffers> {
  const { provider, contract, appCompose, stale, recorded } = query;
  const { add, attempt } = mismatches;
  const app = { contract, appCompose };
  const hashes = new Map<string, Bytes32>();
  // The offer is for a first CVM, which gets a CA key. A further one inherits a file of an earlier release without it.
  const inheritsFile = recorded?.provider === "phala" && recorded.pin === undefined;
  const offered = await fetchOffers(query, mismatches, []);
  const placements = offered.map(({ placement }) => placement);
  const devices = offered.map(({ placement, offer }) => offer?.device ?? placement.machine.device);
  for (const { placement, offer, error } of offered) {
    if (offer === null) {
      await attempt(() => Promise.reject(error));
      continue;
    }
    add(findOfferMismatches(offer, { ...placement, composeHash: offer.composeHash }));
    if (!inheritsFile) hashes.set(placement.member, offer.composeHash);
  }
  for (const { name, cvm } of stale)
    await attempt(async () => hashes.set(name, await provider.offerUpdate(app, cvm)));
  if (hashes.size === 0) return { form: recorded?.form, placements, devices };
  const form = await attempt(() => requireProviderForm(app.appCompose, hashes));
  return { form: form ?? undefined, placements, devices };
}

/**
 * A provider may list a machine on which it refuses every CVM. The members are then placed again without it.
 *
 * @param refusing the names of the machines that have refused so far
 */
async function fetchOffers(
  query: OfferQuery,
  mismatches: Mismatches,
  refusing: readonly string[],
): Promise<readonly Offered[]> {
  const { provider, contract, appCompose, request } = query;
  const machines = request.machines.filter(({ name }) => !refusing.includes(name));
  const offered: Offered[] = [];
  for (const placement of query.placements) {
    try {
      offered.push({
        placement,
        offer: await provider.offerCvm({ contract, appCompose }, placement),
      });
    } catch (error) {
      if (!isMachineRefusal(error) || !mismatches.isEmpty()) {
        offered.push({
          placement,
          offer: null,
          error: withOtherMachines(error, placement, machines),
        });
        continue;
      }
      const { name } = placement.machine;
      const others = machines.filter((machine) => machine.name !== name);
      const placements = await mismatches.attempt(() =>
        placeMembers({ ...request, machines: others }),
      );
      if (placements === null) return [...offered, { placement, offer: null, error }];
      printError(`warning: ${describeError(error)}; the plan uses another machine`);
      return await fetchOffers({ ...query, placements }, mismatches, [...refusing, name]);
    }
  }
  return offered;
}

/** A provider may name a machine's device only in its offer, which is after the placement. */
export function findRemovedOffers(
  request: PlacementRequest,
  placements: readonly Placement[],
  devices: readonly (Bytes32 | null)[],
): readonly string[] {
  return placements.flatMap(({ member, machine }, at) =>
    machine.device === null && isRemoved(request, { device: devices[at] ?? null })
      ? `${member} would run on ${machine.name}, which was removed from the contract; if you trust it again, pass --device ${devices[at]}`
      : [],
  );
}

/** For a plan that has failed to place its members: an offer for any machine and image still shows further mismatches. */
export function placeAnywhere(
  members: readonly string[],
  machines: readonly Machine[],
): readonly Placement[] {
  const member = members.at(-1) ?? "";
  return machines
    .filter(({ hasRoom }) => hasRoom)
    .flatMap((machine) =>
      machine.images.flatMap(({ name, hash }) =>
        hash === null ? [] : [{ member, machine, image: { name, hash } }],
      ),
    )
    .toSorted((a, b) => b.image.name.localeCompare(a.image.name, "en", { numeric: true }))
    .slice(0, 1);
}

type NewDevices = {
  readonly placements: readonly Placement[];
  /** For each placement; null if only a quote can show it. */
  readonly devices: readonly (Bytes32 | null)[];
  readonly existing: readonly Member[];
};

/** A new cluster on unknown devices allows any, until its CVMs have shown theirs. It has no secrets before then. */
export function chooseDevices(
  { options: { device: named } }: Run,
  previous: Deployment | null,
  { placements, devices, existing }: NewDevices,
): Pick<DeployOptions, "device" | "anyDevice"> {
  const device = union(
    named,
    devices.filter((one) => one !== null),
  );
  const former = Object.values(previous?.hosting?.members ?? {});
  const known = [...existing.map(({ cvm }) => cvm), ...former.filter(({ cvm }) => cvm !== null)];
  const unknown = placements.find(
    ({ machine }, at) => devices[at] === null && !known.some((cvm) => cvm.machine === machine.name),
  );
  if (unknown === undefined || named.length > 0) return { device };
  if (previous === null || previous.devices === "any") return { device: [], anyDevice: true };
  throw new UsageError(
    `the contract allows only known devices, and ${unknown.machine.name} does not report its own: ` +
      "expected --device with the device_id that the guest agent of any CVM on that host reports",
  );
}
