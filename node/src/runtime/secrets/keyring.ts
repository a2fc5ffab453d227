/**
 * The secrets that all members share, by KMS root and derivation path.
 *
 * dstack derives secrets from the root that was current when the CVM booted. After a rotation, a restarted or new CVM
 * can no longer derive the secrets that the cluster uses. So each member saves what it has derived, and members
 * exchange their secrets (see secretExchange.ts). All members use the secrets of the oldest root that the contract
 * allows. They change when the owner removes that root. If a secret is not available, the call fails: a member never
 * substitutes the secret of another root.
 *
 * A rotation of the app's key works in the same way. For this folder, each app epoch under a root is a root of its own
 * (see startup/keyIssuers.ts).
 *
 * Safety assumes: a root may have leaked, together with the disks that were created under it. So a member derives
 * secrets only from the root of its own wallet, and never gets or supplies the secrets of a later root.
 */
import type { Log } from "../ports.ts";

/** By the root's address, then by path. Each secret is 32 bytes, as hex. */
export type SecretsByRoot = Readonly<Record<string, Readonly<Record<string, string>>>>;

export type KmsRoots = {
  /** The addresses that the contract allows, oldest first. */
  readonly allowed: readonly [string, ...string[]];
  /** How often the oldest root has been removed. */
  readonly generation: number;
};

export type KeyringOptions = {
  /** The root of this member's wallet. */
  readonly ownRoot: string;
  /** Derives a secret from `ownRoot`; null if the CVM has booted under another root. */
  readonly derive: ((path: string) => Promise<string>) | null;
  readonly saved: SecretsByRoot;
  readonly save: (secrets: SecretsByRoot) => Promise<void>;
  readonly log: Pick<Log, "warn">;
};

export type Keyring = {
  readonly ownRoot: string;
  /** Returns null if the secret is unknown, and cannot be derived here. */
  get(root: string, path: string): Promise<string | null>;
  /** The known secrets for a path, by root. */
  list(path: string): ReadonlyMap<string, string>;
  roots(): readonly string[];
  /** The secrets that a member with a wallet of `peerRoot` may have. */
  select(roots: KmsRoots, peerRoot: string): SecretsByRoot;
  /** Adds a member's secrets, except those that are known, or that either member may not have. */
  merge(secrets: SecretsByRoot, roots: KmsRoots, peerRoot: string): Promise<void>;
  /** Grows whenever a secret is added. */
  version(): number;
};

/** Maximum number of secrets that are saved for one root. Deployments may ask for any number. */
export const secretsPerRootMax = 4_096;

export function createKeyring({ ownRoot, derive, saved, save, log }: KeyringOptions): Keyring {
  const byRoot = new Map(
    Object.entries(saved).map(([root, secrets]) => [root, new Map(Object.entries(secrets))]),
  );
  /** The paths that this process has derived itself. The guest agent overrules the disk and other members. */
  const derivedPaths = new Set<string>();
  let [version, savedVersion] = [0, 0];
  let saving = Promise.resolve();
  let isFull = false;

  function add(root: string, path: string, secret: string): boolean {
    const secrets = byRoot.get(root) ?? new Map<string, string>();
    if (!secrets.has(path) && secrets.size >= secretsPerRootMax) {
      const message = "too many secrets: further ones will not survive a rotation of the KMS root";
      if (!isFull) log.warn({ secretsMax: secretsPerRootMax }, message);
      isFull = true;
      return false;
    }
    if (secrets.get(path) !== secret) version += 1;
    byRoot.set(root, secrets.set(path, secret));
    return true;
  }

  function toRecord(includes: (root: string) => boolean): SecretsByRoot {
    const included = [...byRoot].filter(([root]) => includes(root));
    return Object.fromEntries(included.map(([root, each]) => [root, Object.fromEntries(each)]));
  }

  /** A full disk must not stop the services. The next call tries again. */
  function saveChanges(): Promise<void> {
    saving = saving.then(async () => {
      const current = version;
      if (current === savedVersion) return;
      try {
        await save(toRecord(() => true));
        savedVersion = current;
      } catch (error) {
        log.warn({ reason: String(error) }, "the shared secrets could not be saved");
      }
    });
    return saving;
  }

  return {
    ownRoot,
    async get(root, path) {
      if (root !== ownRoot || derive === null || derivedPaths.has(path)) {
        await saveChanges();
        return byRoot.get(root)?.get(path) ?? null;
      }
      const secret = await derive(path);
      if (add(root, path, secret)) derivedPaths.add(path);
      await saveChanges();
      return secret;
    },
    list(path) {
      const found = [...byRoot].map(([root, secrets]) => [root, secrets.get(path)] as const);
      return new Map(found.filter((entry): entry is [string, string] => entry[1] !== undefined));
    },
    roots: () => [...byRoot.keys()],
    select: (roots, peerRoot) => toRecord((root) => mayShare(roots, root, [ownRoot, peerRoot])),
    async merge(received, roots, peerRoot) {
      for (const [root, secrets] of Object.entries(received)) {
        if (!mayShare(roots, root, [ownRoot, peerRoot])) continue;
        for (const [path, secret] of Object.entries(secrets)) {
          if (byRoot.get(root)?.has(path) !== true) add(root, path, secret);
        }
      }
      await saveChanges();
    },
    version: () => version,
  };
}

/**
 * Whether two members may exchange the secrets of `root`. Both their wallets must come from allowed roots, and `root`
 * must not be later than either. A root that is no longer allowed is older than all allowed ones.
 */
export function mayShare(
  { allowed }: KmsRoots,
  root: string,
  walletRoots: readonly [string, string],
): boolean {
  const position = Math.max(allowed.indexOf(root), 0);
  return walletRoots.every((walletRoot) => allowed.indexOf(walletRoot) >= position);
}
