/** Finds the members that still have to move to the deployment's OS image. */

import type { Bytes32 } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";
import { chooseImage } from "./placement.ts";
import type { Image, Machine } from "./provider.ts";
import type { Member } from "./rollout.ts";

/**
 * The provider reports what a CVM boots next, and the member's quote what it runs. A stopped run may have changed only the
 * first. If neither is known, the member is silent, so a restart does no harm.
 *
 * @param running the image in the member's quote; null if it does not respond
 * @returns null if the member has one of `osImages`
 * @throws UsageError if its machine offers none of them
 */
export function chooseImageChange(
  { name, cvm }: Pick<Member, "name" | "cvm">,
  running: Bytes32 | null,
  {
    osImages,
    machines,
  }: { readonly osImages: readonly Bytes32[]; readonly machines: readonly Machine[] },
): Image | null {
  const known = [cvm.osImageHash, running].filter((hash) => hash !== null);
  if (known.length > 0 && known.every((hash) => osImages.includes(hash))) return null;
  // A cloud does not list a machine that is full.
  const images =
    machines.find((machine) => machine.name === cvm.machine)?.images ??
    machines.flatMap((machine) => machine.images);
  const image = chooseImage({ images }, osImages);
  if (image !== null) return image;
  const offered = [...new Set(images.map((one) => one.name))].join(", ") || "none";
  throw new UsageError(
    `${cvm.machine} does not offer ${name} the OS image ${osImages.at(-1)}; offered are: ${offered}. ` +
      `Compare the hash with dstack's release notes, or replace the member with --remove ${name} and --members`,
  );
}
