/** Decrypts the secrets that owners have sealed to the members. */
import type { At } from "../../../framework/service.ts";
import { type Env, tryOpenEnv } from "../../../services/sealedEnv.ts";
import type { FileEntry } from "../files.ts";
import { loginOwner, parseRegistry } from "../registry.ts";
import { templateSchema } from "../spec.ts";
import type { Deployment } from "../tables.ts";

type MemberContext = Pick<At<never>, "secret" | "formerSecrets" | "chain">;

/** Checked here, because an engine would quote an invalid variable in its error, which anybody can read. */
const envSchema = templateSchema.shape.env;

/**
 * Returns a replica's plain and decrypted environment variables.
 * @throws Error if the variables were sealed to another key, or are invalid
 */
export async function decryptEnv(context: MemberContext, { name, spec }: Deployment): Promise<Env> {
  return {
    ...(spec.sealedComposeEnv && (await decryptVariables(context, spec.sealedComposeEnv, name))),
    ...spec.env,
    ...(spec.sealedEnv && (await decryptVariables(context, spec.sealedEnv, name))),
  };
}

async function decryptVariables(
  context: MemberContext,
  ciphertext: string,
  name: string,
): Promise<Env> {
  const sealed = await tryDecrypt(context, ciphertext, name);
  if (sealed === null) {
    throw new Error(`expected variables that were sealed to this cluster's key, for ${name}`);
  }
  if (envSchema.safeParse(sealed).success) return sealed;
  throw new Error(
    "expected sealed variables that a program can have: at most 500, named without = and NUL, with values without NUL of at most 65536 characters",
  );
}

/**
 * Returns the content of a secret file.
 * @throws Error if it was sealed to another key, or for another deployment
 */
export async function decryptFile(
  context: MemberContext,
  { name }: Pick<Deployment, "name">,
  { path, sealed }: Extract<FileEntry, { kind: "secret" }>,
): Promise<Buffer> {
  const { content } = (await tryDecrypt(context, sealed, name)) ?? {};
  if (content !== undefined) return Buffer.from(content, "base64");
  throw new Error(
    `${path}: expected \`content\` that was sealed to this cluster's key, for ${name}`,
  );
}

/**
 * Builds the header with which an engine authenticates at a registry.
 *
 * @returns no header if the login was sealed for a different registry, which happens if the image has changed since
 * @see https://docs.docker.com/reference/api/engine/ on `X-Registry-Auth`
 */
export async function buildRegistryAuth(
  context: MemberContext,
  { name, spec }: Deployment,
): Promise<Readonly<Record<string, string>>> {
  if (spec.registryAuth === null) return {};
  const login = await tryDecrypt(context, spec.registryAuth, loginOwner(name, spec.image));
  if (login === null) return {};
  const credentials = JSON.stringify({ ...login, serveraddress: parseRegistry(spec.image) });
  return { "x-registry-auth": Buffer.from(credentials).toString("base64url") };
}

/** Returns null if the value was sealed to another key, or for another owner. */
async function tryDecrypt(
  context: MemberContext,
  sealed: string,
  owner: string,
): Promise<Env | null> {
  const binding = { ...context.chain, service: "deployments", owner } as const;
  return await tryOpenEnv(context, sealed, binding);
}
