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

/** From 0.6.7 on, a guest does not boot with a disk of an earlier KMS root or app epoch. An unknown image may be such a one. */
export function opensOlderDisks(hash: string | null): boolean {
  return findProductionImageName(hash ?? "") === "dstack-0.6.5";
}

type WeakImage = { readonly name: string; readonly kind: "outdated" | "for development" };

/** Images that may let the host in, as docs/security/hosts-and-network.md describes. An image in neither list may well be newer. */
const weakImages = new Map<string, WeakImage>([
  [
    "0x6427f4f5ded88b72d326bd973e581c1689c5080c6444a0cf90fec7d9e4c8b92a",
    { name: "dstack-0.5.8", kind: "outdated" },
  ],
  [
    "0xbd369a8c2f9edb2b52dad48ac8e0b32dde5f1337c423a506b48d07403a7d8033",
    { name: "dstack-0.5.9", kind: "outdated" },
  ],
  [
    "0xde9c74f0c85d0820ce075cb4a99f8e39f7b681be632907c5bf8bdc95ea72feb9",
    { name: "dstack-dev-0.5.9", kind: "for development" },
  ],
  [
    "0xe866e987221db357129ebc3f066b6706ef955889ea95e5510acbdf3d3055186b",
    { name: "dstack-dev-0.5.12", kind: "for development" },
  ],
  [
    "0x432b8a1e82ec8a90b3d30bb201e5d20a8bc5c05b69f1d8ba13687232dda5aebd",
    { name: "dstack-dev-0.5.15", kind: "for development" },
  ],
  [
    "0x8409e2a24ea8325f3ea45d7c50622c952a8a4a961ffc139f5d9a81c4e47bd744",
    { name: "dstack-0.6.0", kind: "outdated" },
  ],
  [
    "0xec43cb8c5e04b6bb6c53b33b16076a01d83d01f7f4b703f2f78a0d947d6247e6",
    { name: "dstack-0.6.1", kind: "outdated" },
  ],
]);

export const weakImageHashes = [...weakImages.keys()] as readonly `0x${string}`[];

/** @param hash with 0x */
export function findWeakImage(hash: string): WeakImage | null {
  return weakImages.get(hash) ?? null;
}
