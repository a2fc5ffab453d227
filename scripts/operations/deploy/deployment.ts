/**
 * `deployment.json`: a user's decisions about one deployment, which no chain has. It is in a folder
 * that the user keeps, and holds no secret. All else is read from the chain each time.
 */

import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { makeFolder } from "../../../node/src/folder.ts";
import { readTextIfExists } from "../../../node/src/textFile.ts";
import { readJson } from "../../lib/readJson.ts";
import { furtherServicesSchema } from "../release/furtherServices.ts";

export const address = z.templateLiteral(["0x", z.string().regex(/^[0-9a-f]{40}$/)]);
const bytes32 = z.templateLiteral(["0x", z.string().regex(/^[0-9a-f]{64}$/)]);

const creation = z.strictObject({
  /** Random, so that no other deployment has this contract. */
  salt: bytes32,
  owner: address,
});

const schema = z.strictObject({
  chainId: z.number().int(),
  /** dstack's KMS contract. */
  kms: address,
  /** The membership contract, whose address is the app id; null: not decided yet. */
  contract: address.nullable(),
  /** Arguments for its creation; absent once it exists. */
  creation: creation.optional(),
  release: z.string(),
  /** Values by the names of a node's variables, without CONTRACT_ADDRESS. */
  values: z.record(z.string(), z.string()),
  /** The content of the file of `--with`; absent: nodes run alone. */
  furtherServices: furtherServicesSchema.optional(),
  /** Domain of the dstack gateway in front of the CVMs; null: none, or each member's file has it. */
  gateway: z.string().nullable(),
  /** "any", or a list of devices. */
  devices: z.union([z.literal("any"), z.array(bytes32)]),
  osImages: z.array(bytes32),
  /** All hashes that this deployment has added to the contract's allowlist. */
  composeHashes: z.array(bytes32),
  /** Wallets by the members' names; null: the node has not reported it yet. */
  members: z.record(z.string(), address.nullable()),
  /** Instance ids by the members' names, for nodes that have not reported their wallets yet. */
  instances: z.record(z.string(), z.string().regex(/^[0-9a-f]{40}$/)).default({}),
  /** Whether it has a contract that holds rewards for jobs. */
  jobBook: z.boolean().default(false),
  /** The account that got the tokens for voting; null: an owner alone decides. */
  founder: address.nullable().default(null),
  /** Addresses of the contracts that were created for it: a later version would create others. */
  contracts: z
    .strictObject({
      receiptVerifier: address,
      jobBook: address,
      token: address,
      governance: address,
    })
    .partial()
    .default({}),
  /** Former wallets of members. Their machines, or their disks, are gone. */
  lost: z.array(address),
});

export type Address = z.infer<typeof address>;
export type Bytes32 = z.infer<typeof bytes32>;
export type Creation = Readonly<z.infer<typeof creation>>;
export type Deployment = Readonly<z.infer<typeof schema>>;

export const fileNames = { deployment: "deployment.json", appCompose: "app-compose.json" } as const;

/** The name under which the deployment lists a member, and has minted its token; `null` if it does not list it. */
export function memberName(members: Deployment["members"], wallet: string): string | null {
  return Object.entries(members).find(([, known]) => known === wallet)?.[0] ?? null;
}

/** @returns null if there is none. @throws Error if it cannot be read */
export async function readDeployment(folder: string): Promise<Deployment | null> {
  const path = join(folder, fileNames.deployment);
  const text = readTextIfExists(path);
  if (text === null) return null;
  const read = readJson(text, schema);
  if (read.ok) return read.value;
  throw new Error(`${path} cannot be used: ${read.problem}`);
}

/** Replaces the file in one step, so that nobody sees half of it. */
export async function writeDeployment(folder: string, deployment: Deployment): Promise<void> {
  await makeFolder(folder);
  const path = join(folder, fileNames.deployment);
  await writeFile(`${path}.new`, `${JSON.stringify(deployment, null, 2)}\n`);
  await rename(`${path}.new`, path);
}
