/**
 * `deployment.json` stores the user's decisions about one deployment that are not on the chain. It is in a folder that
 * the user keeps, and holds no secret. Everything else is read from the chain on each run.
 */

import { join } from "node:path";
import { z } from "zod";
import { writeDurably } from "../../node/src/lib/durableFile.ts";
import { makeFolder } from "../../node/src/lib/folder.ts";
import { readTextIfExists } from "../../node/src/lib/textFile.ts";
import { readJson } from "../lib/readJson.ts";
import { furtherServicesSchema } from "../release/furtherServices.ts";
import { kmsCaKeySchema, providerFormSchema } from "../release/providerFile.ts";

const hex = (digits: number) =>
  z.templateLiteral(["0x", z.string().regex(RegExp(`^[0-9a-f]{${digits}}$`))], {
    error: `expected 0x and ${digits} hex digits in lower case`,
  });
export const address = hex(40);
const bytes32 = hex(64);

const creation = z.strictObject({
  /** Random, so that no other deployment gets the same contract address. */
  salt: bytes32,
  owner: address,
});

/** Where `deploy --phala` or `deploy --vmm` runs the members. */
export const hosting = z.strictObject({
  provider: z.enum(["phala", "vmm"]),
  /**
   * By the names of present and former members: a machine of Phala Cloud or the URL of a VMM, and the provider's id for
   * the CVM once that exists.
   */
  members: z.record(
    z.string(),
    z.strictObject({
      machine: z.string(),
      cvm: z.string().nullable(),
      /** When its CVM was last requested, until that is listed; in milliseconds since the Unix epoch. */
      requestedMs: z.number().optional(),
    }),
  ),
  /** Present once the operator has accepted that one machine's loss may stop the cluster. */
  sharesMachines: z.literal(true).optional(),
  /** Present if the CVMs get the file in Phala Cloud's form, which pins the KMS's CA key. */
  pin: z
    .strictObject({
      kmsCaKey: kmsCaKeySchema,
      /** The hashes of the earlier files, which have another CA key. */
      retiredHashes: z.array(bytes32),
    })
    .optional(),
  /** Absent if the provider boots the file that it is sent byte for byte. */
  form: providerFormSchema.optional(),
  /** The KMS root that several endpoints, or the operator, have confirmed. */
  kmsRoot: address,
  /** Whether the cluster has passed verification once. */
  hasServed: z.boolean(),
});

const unfinishedRecovery = z.strictObject({
  /** Identifies the backup, as in the declaration. */
  ticketHash: bytes32,
  /** By the chain's clock. */
  expirySeconds: z.int().positive(),
  /** The account for which the new tokens are minted. */
  holder: address,
  /** The timelock's operation that has the declaration. */
  operation: z.strictObject({ address, id: bytes32 }).optional(),
});

const invitation = z.strictObject({
  /** The account for which the token is minted. Once the token exists, the chain says who holds it. */
  holder: address,
  /** The machines on which the holder may run the member. */
  devices: z.array(bytes32),
  /** The machines that it has had before. Each is removed from the contract once no member needs it. */
  formerDevices: z.array(bytes32).optional(),
  /** Present once the owner has asked to revoke the token. */
  revoked: z.literal(true).optional(),
});

const schema = z.strictObject({
  chainId: z.number().int(),
  /** dstack's KMS contract. */
  kms: address,
  /** The membership contract, whose address is the app id; null: not decided yet. */
  contract: address.nullable(),
  /** The arguments for creating the membership contract; absent once it exists. */
  creation: creation.optional(),
  release: z.string(),
  /** The values of the nodes' environment variables, by name, without CONTRACT_ADDRESS. */
  values: z.record(z.string(), z.string()),
  /** The content of the compose file given with `--with`; absent if nodes run without further services. */
  furtherServices: furtherServicesSchema.optional(),
  /** The domain of the dstack gateway in front of the CVMs; null if there is no gateway. */
  gateway: z.string().nullable(),
  /** Whether anyone may read the containers' logs; absent if the release's template decides. */
  publicLogs: z.boolean().optional(),
  /** "any", or a list of devices. */
  devices: z.union([z.literal("any"), z.array(bytes32)], {
    error: 'expected "any", or a list of device ids, each 0x and 64 lower-case hex digits',
  }),
  /** Those of `devices` that the contract has yet to allow. `deploy` adds no other one by itself. */
  requestedDevices: z.array(bytes32).optional(),
  osImages: z.array(bytes32),
  /** The images that the members are leaving; absent once they are removed, or kept for apps. */
  formerOsImages: z.array(bytes32).optional(),
  /** All hashes that this deployment has added to the contract's allowlist. */
  composeHashes: z.array(bytes32),
  /** Wallets by the members' names; null: the node has not reported it yet. */
  members: z.record(z.string(), address.nullable()),
  /** Instance ids by the members' names, for nodes that have not reported their wallets yet. */
  instances: z.record(z.string(), z.string().regex(/^[0-9a-f]{40}$/)).default({}),
  /** Whether the deployment has a job book, the contract that holds the rewards of jobs. */
  jobBook: z.boolean().default(false),
  /** The account that received the voting tokens; null if there is no governance and the owner decides alone. */
  founder: address.nullable().default(null),
  /** The plain timelock that owns the contract, or will own it; absent if there is none. */
  timelock: z.strictObject({ multisig: address, delaySeconds: z.int().positive() }).optional(),
  /**
   * The addresses of the contracts that were created for this deployment. They are recorded because a later version
   * would derive different addresses.
   */
  contracts: z
    .strictObject({
      receiptVerifier: address,
      jobBook: address,
      token: address,
      governance: address,
      timelock: address,
    })
    .partial()
    .default({}),
  /** Former wallets of members. Their machines, or their disks, are gone. */
  lost: z.array(address),
  /** The names of the tokens whose minting waits for the owner. They stay if the members change meanwhile. */
  delayedTokens: z.array(z.string()).optional(),
  /** The account that holds the members' tokens; present only while those tokens do not show it. */
  tokenHolder: address.optional(),
  /** The seats of other holders, by their tokens' names, or as `token-ID` if only revoked; absent until there is one. */
  invited: z.record(z.string(), invitation).optional(),
  /** Absent if the operator starts the CVMs. */
  hosting: hosting.optional(),
  /** The recovery that `members` belong to; absent if there was none. */
  recovery: z
    .strictObject({ number: z.int().positive(), unfinished: unfinishedRecovery.optional() })
    .optional(),
});

export type Address = z.infer<typeof address>;
export type Bytes32 = z.infer<typeof bytes32>;
export type Creation = Readonly<z.infer<typeof creation>>;
export type Hosting = Readonly<z.infer<typeof hosting>>;
export type Invitation = Readonly<z.infer<typeof invitation>>;
export type UnfinishedRecovery = Readonly<z.infer<typeof unfinishedRecovery>>;
export type Deployment = Readonly<z.infer<typeof schema>>;

export const fileNames = {
  deployment: "deployment.json",
  beforeRecovery: "before-recovery.json",
  appCompose: "app-compose.json",
  rootPassword: "root-password",
  backupKey: "backup-key.txt",
  report: "report.json",
  published: "published-secrets.sha256",
} as const;

/**
 * The name under which the deployment lists a member and has minted its token, or `null` if the wallet is not listed.
 */
export function memberName(members: Deployment["members"], wallet: string): string | null {
  return Object.entries(members).find(([, memberWallet]) => memberWallet === wallet)?.[0] ?? null;
}

/** The folder's own devices, and those of its invitations. */
export function listDevices(deployment: Pick<Deployment, "devices" | "invited">): Bytes32[] {
  if (deployment.devices === "any") return [];
  const invited = Object.values(deployment.invited ?? {}).flatMap(({ devices, revoked }) =>
    revoked ? [] : devices,
  );
  return [...new Set([...deployment.devices, ...invited])];
}

/**
 * @returns null if the folder has no deployment file.
 * @throws Error if the file cannot be read
 */
export async function readDeployment(folder: string): Promise<Deployment | null> {
  const path = join(folder, fileNames.deployment);
  const text = readTextIfExists(path);
  if (text === null) return null;
  const parsed = readJson(text, schema);
  if (parsed.ok) return parsed.value;
  throw new Error(`${path} cannot be used: ${parsed.problem}`);
}

/** Replaces the file atomically, so that nobody reads a partly written file. */
export async function writeDeployment(folder: string, deployment: Deployment): Promise<void> {
  const createdFolders = await makeFolder(folder);
  const path = join(folder, fileNames.deployment);
  await writeDurably(path, `${JSON.stringify(deployment, null, 2)}\n`, { createdFolders });
}
