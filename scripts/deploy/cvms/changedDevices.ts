/**
 * A firmware update gives a machine another device id, and its CVMs then get no keys. Only the provider says that the new
 * id is the same machine, so nothing allows it unasked. This file does no I/O.
 */

import type { Bytes32 } from "../../deploymentState/deployment.ts";
import type { Allowlists } from "../../deploymentState/membership.ts";
import type { Cvm, Machine } from "./provider.ts";

type Hosted = { readonly name: string; readonly cvm: Cvm };

export type ChangedDevice = { readonly device: Bytes32; readonly found: string };

/** For a VMM, which reports no device. */
export const newDeviceAdvice =
  "if its host has had a firmware update, pass --device with the device_id that the guest agent of any CVM there reports";

/** @returns null if the provider does not report it. A cloud does not list a machine that is full. */
export function findDevice(cvm: Cvm, machines: readonly Machine[]): Bytes32 | null {
  return machines.find(({ name }) => name === cvm.machine)?.device ?? cvm.device ?? null;
}

export function findChangedDevices(
  members: readonly Hosted[],
  machines: readonly Machine[],
  { allowAnyDevice, devices }: Pick<Allowlists, "allowAnyDevice" | "devices">,
): readonly ChangedDevice[] {
  return [...Map.groupBy(members, ({ cvm }) => findDevice(cvm, machines))].flatMap(
    ([device, group]) => {
      if (allowAnyDevice || device === null || devices.includes(device)) return [];
      const names = group.map(({ name }) => name).join(", ");
      const found = `the provider reports the device id ${device} for ${group[0]?.cvm.machine}, and the contract does not allow it, so ${names} cannot boot there`;
      return { device, found };
    },
  );
}

export function adviseNewDevice(command: string, device: Bytes32): string {
  return `a firmware update changes that id: if you trust the machine, run \`${command} --device ${device}\`, and otherwise replace its members with --remove`;
}
