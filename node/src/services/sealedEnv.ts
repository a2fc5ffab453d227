/**
 * Encrypted environment variables for one job or one deployment. Their owner encrypts them to a key that only members
 * have, so the store, the log and the chain hold only ciphertext.
 *
 * This file has both encryption and decryption, and does not need Node.js.
 */
import { bytesToHex, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { type At, z } from "../framework/service.ts";
import { derivePublicKey, open, seal } from "../sealed/hpke.ts";
import { type Domain, sortedJson } from "./typedCall.ts";

/** Keyed by name. */
export type Env = Readonly<Record<string, string>>;

/**
 * The schema of sealed variables.
 * @param command the CLI command that seals them, for the error message
 */
export function sealedSchema(command: string) {
  const expected = `expected variables as \`${command}\` seals them, in hex: plain ones would be for everybody to read`;
  return z
    .string({ error: expected })
    .regex(/^([0-9a-f]{2})+$/, expected)
    .max(131_072);
}

const variables = z.record(z.string(), z.string());

/** Each service has its own key. */
export type Service = "jobs" | "deployments";
/**
 * The owner is a job's creator, or a deployment's name. The ciphertext is public, so it is bound to its owner.
 * Otherwise somebody could copy it into their own job or deployment, and have it decrypted there.
 */
export type Owner = Domain & { readonly service: Service; readonly owner: string };

/** Padding to a multiple of this hides most of the length. */
const blockBytes = 256;

/**
 * Rejects if the key is invalid.
 * @param publicKey 32 bytes, hex
 */
export function sealEnv(env: Env, publicKey: string, owner: Owner): Promise<string> {
  const text = utf8ToBytes(JSON.stringify(env));
  const padded = new Uint8Array(Math.ceil(text.length / blockBytes) * blockBytes).fill(0x20);
  padded.set(text);
  return seal(hexToBytes(publicKey), padded, createBinding(owner)).then(bytesToHex);
}

/**
 * Rejects if the variables were sealed to another key or owner.
 * @param privateKey 32 bytes, hex
 */
export async function openEnv(sealed: string, privateKey: string, owner: Owner): Promise<Env> {
  const text = await open(hexToBytes(privateKey), hexToBytes(sealed), createBinding(owner));
  return variables.parse(JSON.parse(new TextDecoder().decode(text)));
}

function createBinding({ chainId, contract, service, owner }: Owner) {
  const aad = utf8ToBytes(sortedJson({ chainId, contract, owner }));
  return { info: utf8ToBytes(`dstack-cluster/${service}/env`), aad };
}

/**
 * The text that a member signs for the key. Without the signature, a man in the middle could substitute their own key.
 */
export function envKeyStatementText(
  { chainId, contract, service }: Omit<Owner, "owner">,
  publicKey: string,
): string {
  return `Variables of ${service} are sealed to ${publicKey}, in the cluster of ${contract} on chain ${chainId}.`;
}

type Member = Pick<At<never>, "secret" | "sign" | "chain">;

/** Derives the private key. Only members can derive it, and all members get the same key. */
export const deriveEnvKey = (context: Pick<Member, "secret">): Promise<string> =>
  context.secret("env");

/**
 * Opens variables with the current key, or else with the key of a former KMS root.
 * @returns null if they were sealed to another key or owner
 */
export async function tryOpenEnv(
  context: Pick<At<never>, "secret" | "formerSecrets">,
  sealed: string,
  owner: Owner,
): Promise<Env | null> {
  const tryKey = (key: string) => openEnv(sealed, key, owner).catch(() => null);
  let env = await tryKey(await deriveEnvKey(context));
  if (env !== null) return env;
  for (const key of await context.formerSecrets("env")) env ??= await tryKey(key);
  return env;
}

/** The key that owners need for sealing, with a member's signature for it. */
export async function serveEnvKey(context: Member, service: Service): Promise<Response> {
  const publicKey = bytesToHex(await derivePublicKey(hexToBytes(await deriveEnvKey(context))));
  const statement = envKeyStatementText({ ...context.chain, service }, publicKey);
  return Response.json({ publicKey, signature: context.sign(statement) });
}
