/** Checks what a provider would boot, before the contract allows it. This file does no I/O. */
import type { Bytes32 } from "../../deploymentState/deployment.ts";
import { computeComposeHash } from "../../release/composeHash.ts";
import { findProviderForm, type ProviderForm } from "../../release/providerFile.ts";
import { isMachineRefusal, PhalaError } from "./phalaApi.ts";
import { chooseImage } from "./placement.ts";
import type { Machine, Offer, Placement } from "./provider.ts";

/**
 * @param hashes by the members' names, the hash of the file that the provider would boot
 * @returns undefined if that is `appCompose` byte for byte
 * @throws Error unless all members would get the same file, and it differs from the release's only in harmless ways
 */
export function requireProviderForm(
  appCompose: string,
  hashes: ReadonlyMap<string, Bytes32>,
): ProviderForm | undefined {
  const [[member, hash] = ["", "0x"], ...others] = hashes;
  const different = others.find(([, other]) => other !== hash);
  if (different !== undefined) {
    throw new Error(
      `the provider would boot ${member} and ${different[0]} from different files, ${hash} and ${different[1]}: expected the release's file for both`,
    );
  }
  if (hash === `0x${computeComposeHash(Buffer.from(appCompose))}`) return undefined;
  const form = findProviderForm(appCompose, hash.slice(2));
  if (form !== null) return form;
  throw new Error(
    `the provider would boot ${member} from a file that is not the release's, with the hash ${hash}. ` +
      "It has added or changed a field, which could run as root, so that hash is not allowed. " +
      "docs/deploy/how-deploy-works.md#what-is-checked lists the fields that may differ",
  );
}

type ExpectedOffer = Placement & { readonly composeHash: Bytes32 };

/** One sentence for each way in which the offer is not for this file, image and machine. */
export function findOfferMismatches(
  offer: Offer,
  { member, machine, image, composeHash }: ExpectedOffer,
): readonly string[] {
  const comparisons = [
    ["the compose hash", offer.composeHash, composeHash],
    ["the OS image", offer.osImageHash, image.hash],
    ["the device", offer.device, machine.device],
  ] as const;
  return comparisons
    .filter(
      ([, offered, expected]) => offered !== null && expected !== null && offered !== expected,
    )
    .map(
      ([subject, offered, expected]) =>
        `the provider would boot ${member} with ${subject} ${offered}: expected ${expected}`,
    );
}

/** @throws Error if the offer is not for this file, image and machine */
export function requireOffer(offer: Offer, expected: ExpectedOffer): void {
  const mismatches = findOfferMismatches(offer, expected);
  if (mismatches.length > 0) throw new Error(mismatches.join("; "));
}

/** A machine may be dead without a sign in the provider's lists, so a refused request names the way to another one. */
export function withOtherMachines(
  cause: unknown,
  { machine, image }: Placement,
  machines: readonly Machine[],
): unknown {
  const others = machines
    .filter(({ name, hasRoom, device }) => name !== machine.name && hasRoom && device !== null)
    .filter((other) => chooseImage(other, [image.hash]) !== null)
    .map(({ name, device }) => `--device ${device} for ${name}`);
  if (!(cause instanceof PhalaError) || others.length === 0) return cause;
  // Any other code names a cause that no machine changes, such as the account's limit.
  if (cause.code !== undefined && !isMachineRefusal(cause)) return cause;
  const advice = `if ${machine.name} is at fault, pass ${others.join(", or ")}`;
  return new Error(`${cause.message}; ${advice}`, { cause });
}
