/**
 * dstack's production images without a known way in for the host, oldest first. A provider's own word for an image is
 * worth nothing, because it could give a development image, which has a root shell, any name.
 *
 * @see https://github.com/Dstack-TEE/dstack/releases, which publishes the `os_image_hash` of each
 */
export const productionImages = [
  {
    name: "dstack-0.6.5",
    hash: "0x4771a29e03e93f0e2d5e37174cd8bb1112942c9689deb36b16c5df9e183d8623",
  },
] as const;

/** @param hash with 0x. @returns null if the image is not listed above */
export function findProductionImageName(hash: string): string | null {
  return productionImages.find((image) => image.hash === hash)?.name ?? null;
}
