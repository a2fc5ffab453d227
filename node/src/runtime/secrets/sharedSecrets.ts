/** Chooses from the keyring the secrets that the cluster uses: those of the oldest KMS root that the contract allows. */
import type { SealKeys } from "../state/storeFiles.ts";
import type { Keyring, KmsRoots } from "./keyring.ts";
import type { SecretExchange } from "./secretExchange.ts";

export type CurrentSecret = {
  /** 32 bytes, as hex. */
  readonly secret: string;
  /** How often the cluster has replaced its secrets. */
  readonly generation: number;
  /** The keyring's name for the KMS root and the app epoch that it derives from. */
  readonly root?: string;
};

/** Rejects if the secret is not available at the moment. */
export type SharedSecrets = {
  current(path: string): Promise<CurrentSecret>;
  /** The secrets that the cluster used for this path under roots that the owner has removed. */
  former(path: string): Promise<readonly string[]>;
};

export type SharedSecretsOptions = {
  readonly keyring: Keyring;
  readonly readRoots: () => Promise<KmsRoots>;
  readonly exchange: Pick<SecretExchange, "fetch" | "hasHeardFromAll">;
  /** The root with which the cluster was last recovered. No member has the secrets of an earlier one. */
  readonly readRecoveredRoot?: () => string | undefined;
};

export function createSharedSecrets({
  keyring,
  readRoots,
  exchange,
  readRecoveredRoot,
}: SharedSecretsOptions): SharedSecrets {
  return {
    async current(path) {
      const { allowed, generation } = await readRoots();
      const [root] = allowed;
      const secret =
        (await keyring.get(root, path)) ??
        (await exchange.fetch({ root, path }).then(() => keyring.get(root, path)));
      if (secret !== null) return { secret, generation, root };
      throw new Error(
        `the secret ${path} comes from the KMS root or app key ${root}, which dstack has replaced, and no connected member has it: ` +
          "`dstack-cluster doctor` names the command that completes the rotation",
      );
    },
    async former(path) {
      const roots = await readRoots();
      const { allowed, generation } = roots;
      if (generation === 0) return [];
      // If the owner has allowed a removed root again, there may be no former root.
      const isComplete = () =>
        readRecoveredRoot?.() === allowed[0] ||
        keyring.roots().some((root) => !allowed.includes(root)) ||
        exchange.hasHeardFromAll(roots);
      if (!isComplete()) await exchange.fetch();
      if (!isComplete()) {
        throw new Error(
          "no member has sent the secrets of the former KMS root yet, and some members have not responded",
        );
      }
      return [...keyring.list(path)].flatMap(([root, secret]) =>
        allowed.includes(root) ? [] : secret,
      );
    },
  };
}

/** Services get their secrets below `service/`, so no service can derive this key. */
const sealKeyPath = "snapshot/seal";

/**
 * Snapshots are sealed with the key of the root in use, so that every member can check them. Until this member knows
 * that root and its key, it seals with the key of its own root.
 *
 * @param lastRoots returns null until the contract has been read
 */
export async function openSealKeys(
  keyring: Keyring,
  lastRoots: () => KmsRoots | null,
): Promise<SealKeys> {
  const ownKey = await keyring.get(keyring.ownRoot, sealKeyPath);
  if (ownKey === null) {
    throw new Error(
      `the key that seals snapshots was not saved before the KMS root ${keyring.ownRoot} was replaced: replace this member`,
    );
  }
  return {
    current: () =>
      Buffer.from(keyring.list(sealKeyPath).get(lastRoots()?.allowed[0] ?? "") ?? ownKey, "hex"),
    accepted: () => [...keyring.list(sealKeyPath).values()].map((key) => Buffer.from(key, "hex")),
  };
}
