/**
 * The keys that protect private state in backups (docs/build/private-state.md). Both derive from the app's key, so only the
 * members' code has them.
 *
 * Private records are encrypted with age, to this cluster and to the clusters in `PRIVATE_BACKUP_RECIPIENTS`. Anybody can
 * encrypt to those keys, so the member also signs the state's hash with Ed25519. A restore opens the records only under a
 * signature that it trusts, and uses them only if all records together have that hash.
 *
 * With the same key, a member endorses every backup. A recovery restores only a state that its own app has endorsed.
 */
import { createPrivateKey, createPublicKey, type KeyObject, sign, verify } from "node:crypto";
import { getErrorMessage } from "../../errors.ts";
import type { DeclaredCheckpoint } from "../../stateMachine/backup/recovery.ts";
import { CallError } from "../calls/calls.ts";
import type { SharedSecrets } from "../secrets/sharedSecrets.ts";
import { createEncrypter } from "./encrypt.ts";
import type { BackupHeader, Endorsement, Seal } from "./format.ts";

export type PrivateSealOptions = {
  /** Its functions reject while the secrets are not available. */
  readonly secrets: SharedSecrets;
  /** The age recipients of other clusters that may restore this cluster's private state. */
  readonly recipients: readonly string[];
  /** The signers of other clusters whose private state this cluster may restore. */
  readonly signers: readonly string[];
};

/** What a backup's signer vouches for. A restore acts on each of these fields. */
export type SealStatement = {
  readonly stateHash: string;
  readonly index: number;
  readonly cluster: {
    readonly chainId: number;
    readonly contract: string;
    readonly genesis: string;
  };
};

/** The fields of a backup's header that its endorsement covers. */
export type EndorsedHeader = Pick<
  BackupHeader,
  "time" | "revision" | "index" | "clusterVersion" | "endorsement"
> & {
  readonly certified: {
    readonly chainId: number;
    readonly contract: string;
    readonly checkpoint: DeclaredCheckpoint;
  };
};

export type SealKeys = {
  /** For `PRIVATE_BACKUP_RECIPIENTS` of a cluster whose private state this one is to restore. */
  readonly recipient: string;
  /** For `PRIVATE_BACKUP_SIGNERS` of a cluster that is to restore this one's private state. */
  readonly signer: string;
  readonly otherRecipients: readonly string[];
  readonly otherSigners: readonly string[];
};

export type Sealer = { readonly seal: Seal; encrypt(records: Uint8Array): Promise<Uint8Array> };

/** All functions throw CallError node.unavailable while the secrets are not available. */
export type PrivateSeal = {
  readKeys(): Promise<SealKeys>;
  createSealer(statement: SealStatement): Promise<Sealer>;
  /** @returns why this cluster cannot restore the private state; null if it can */
  findObstacle(seal: Seal, statement: SealStatement): Promise<string | null>;
  endorse(header: EndorsedHeader, recoveries: number): Promise<Endorsement>;
  /** @returns null if this app has endorsed the header, with the key that new members would get */
  findEndorsementProblem(header: EndorsedHeader): Promise<string | null>;
  /** @returns null if the bytes are damaged, or are not encrypted to this cluster */
  decrypt(sealed: Uint8Array): Promise<Uint8Array | null>;
};

/** Services get their secrets below `service/`, so no service can derive these. Backups depend on the paths. */
const paths = { identity: "backup/private/identity", signer: "backup/private/signer" };
/** What precedes a 32-byte key in DER (RFC 8410). */
const derPrefixes = {
  x25519: "302e020100300506032b656e04220420",
  ed25519: "302e020100300506032b657004220420",
  ed25519Public: "302a300506032b6570032100",
};

export function createPrivateSeal(options: PrivateSealOptions): PrivateSeal {
  const { secrets, recipients: otherRecipients, signers: otherSigners } = options;
  const readSecret = async (path: string) =>
    (await secrets.current(path).catch(rethrowAsUnavailable)).secret;

  /** A backup may be older than a rotation of the app's key. The current identity comes first. */
  async function readIdentities() {
    const current = await readSecret(paths.identity);
    const former = await secrets.former(paths.identity).catch(() => []);
    return await Promise.all([current, ...former].map(toIdentity));
  }

  async function readKeys(): Promise<SealKeys> {
    const recipient = await toRecipient(await toIdentity(await readSecret(paths.identity)));
    const signer = formatSigner(toSigningKey(await readSecret(paths.signer)));
    // An operator may mistake this cluster's key for its standby's.
    const others = otherRecipients.filter((other) => other !== recipient);
    return { recipient, signer, otherRecipients: others, otherSigners };
  }

  return {
    readKeys,
    async createSealer(statement) {
      const signingKey = toSigningKey(await readSecret(paths.signer));
      const recipients = [...new Set([(await readKeys()).recipient, ...otherRecipients])];
      const encrypter = await createEncrypter(recipients);
      const signature = sign(null, encodeStatement(statement), signingKey).toString("hex");
      return {
        seal: { recipients, signer: formatSigner(signingKey), signature },
        encrypt: (records) => encrypter.encrypt(records),
      };
    },
    async findObstacle(seal, statement) {
      const own = await readKeys();
      const ownRecipients = await Promise.all((await readIdentities()).map(toRecipient));
      if (!ownRecipients.some((recipient) => seal.recipients.includes(recipient))) {
        return `the backup's private state is not sealed to this cluster: deploy the old cluster with PRIVATE_BACKUP_RECIPIENTS=${own.recipient} and take another backup, or restore the rest with --without-private`;
      }
      if (seal.signer !== own.signer && !otherSigners.includes(seal.signer)) {
        return `this cluster does not trust the signer of the backup's private state: deploy it with the old cluster's key in PRIVATE_BACKUP_SIGNERS, which according to the file is ${seal.signer}`;
      }
      return isSigned(seal, encodeStatement(statement))
        ? null
        : "the backup is damaged or forged: the signature of its private state is wrong";
    },
    async endorse(header, recoveries) {
      const { secret, root = "" } = await secrets.current(paths.signer).catch(rethrowAsUnavailable);
      const [key, fields] = [toSigningKey(secret), { recoveries, keySource: root }];
      const signature = sign(null, encodeEndorsed(header, fields), key).toString("hex");
      return { signer: formatSigner(key), signature, ...fields };
    },
    async findEndorsementProblem(header) {
      if (header.endorsement === undefined) return "no member has endorsed this backup";
      if (header.endorsement.signer !== formatSigner(toSigningKey(await readSecret(paths.signer))))
        return "another key has endorsed the backup: expected a backup of this cluster, from after the last rotation of its keys";
      return isEndorsed(header)
        ? null
        : "no member has endorsed a backup with this checkpoint, revision and time: expected those of an unchanged file";
    },
    async decrypt(sealed) {
      const { Decrypter } = await import("age-encryption");
      const decrypter = new Decrypter();
      for (const identity of await readIdentities()) decrypter.addIdentity(identity);
      return await decrypter.decrypt(sealed).catch(() => null);
    },
  };
}

/** Checks the signature, but not whose it is. */
export function isEndorsed(header: EndorsedHeader): boolean {
  const { endorsement } = header;
  return endorsement !== undefined && isSigned(endorsement, encodeEndorsed(header, endorsement));
}

function encodeEndorsed(
  { certified, time, revision, index, clusterVersion }: EndorsedHeader,
  { recoveries, keySource }: Pick<Endorsement, "recoveries" | "keySource">,
): Buffer {
  const { chainId, contract, checkpoint } = certified;
  const statement = [
    "dstack-cluster/backup-endorsement/v1",
    [chainId, contract, recoveries, keySource],
    [checkpoint.beginning, checkpoint.index, checkpoint.logRoot, checkpoint.stateHash],
    [time, revision, index, clusterVersion],
  ];
  return Buffer.from(JSON.stringify(statement));
}

function encodeStatement({ stateHash, index, cluster }: SealStatement): Buffer {
  const { chainId, contract, genesis } = cluster;
  const domain = "dstack-cluster/private-backup/v1";
  return Buffer.from(JSON.stringify([domain, chainId, contract, genesis, index, stateHash]));
}

function isSigned({ signer, signature }: Seal | Endorsement, message: Buffer): boolean {
  const der = Buffer.from(derPrefixes.ed25519Public + signer, "hex");
  const key = createPublicKey({ key: der, format: "der", type: "spki" });
  return verify(null, message, key, Buffer.from(signature, "hex"));
}

function toIdentity(secret: string) {
  const der = Buffer.from(derPrefixes.x25519 + secret, "hex");
  return crypto.subtle.importKey("pkcs8", der, { name: "X25519" }, false, ["deriveBits"]);
}

async function toRecipient(identity: Awaited<ReturnType<typeof toIdentity>>): Promise<string> {
  const { identityToRecipient } = await import("age-encryption");
  return await identityToRecipient(identity);
}

function toSigningKey(secret: string): KeyObject {
  const der = Buffer.from(derPrefixes.ed25519 + secret, "hex");
  return createPrivateKey({ key: der, format: "der", type: "pkcs8" });
}

function formatSigner(signingKey: KeyObject): string {
  const der = createPublicKey(signingKey).export({ format: "der", type: "spki" });
  return der.toString("hex").slice(derPrefixes.ed25519Public.length);
}

function rethrowAsUnavailable(error: unknown): never {
  const reason = `the key that seals private state is not available: ${getErrorMessage(error)}`;
  throw new CallError({ code: "node.unavailable", reason }, reason);
}
