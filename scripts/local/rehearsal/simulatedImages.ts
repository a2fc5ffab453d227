/** The OS images that the simulated providers offer, and that the simulated KMS allows. */
import { productionImages } from "../../release/osImages.ts";
import { productionAgentArgs } from "../agents.ts";

export const simulatedImages = [
  { name: "dstack-0.5.8", is_dev: false, hash: `0x${"58".repeat(32)}` },
  ...productionImages.map((image) => ({ ...image, is_dev: false })),
  { name: "dstack-dev-0.6.5", is_dev: true, hash: `0x${"de".repeat(32)}` },
] as const;

/** A production image that is newer than this release, to which a cluster can move. */
export const newerImage = {
  name: "dstack-0.9.0",
  is_dev: false,
  hash: `0x${"90".repeat(32)}`,
} as const;

/** Phala Cloud offers this one only once it has delisted all others. */
export const successorImage = {
  name: "dstack-0.9.1",
  is_dev: false,
  hash: `0x${"91".repeat(32)}`,
} as const;

export const allImages = [...simulatedImages, newerImage, successorImage];

/** The two made-up images behave like dstack 0.6.9, and all others like 0.6.5. */
export function hasNewestGuest(osImageHash: string): boolean {
  return [newerImage, successorImage].some(({ hash }) => hash === osImageHash);
}

/** The simulator's options for the guest agent of this image. */
export function listAgentArgs(osImageHash: string): readonly string[] {
  return hasNewestGuest(osImageHash)
    ? ["--agent-version", "0.6.9", "--quote-ms", "5"]
    : productionAgentArgs;
}
