/**
 * A CVM's environment is encrypted, so only the deployment's folder shows what a CVM was given. There are two records for
 * each member. `.node1.booted.env` has all values, and stays on this machine. `node1.booted.json` has no secrets, and
 * goes into the operator's repository, so that a checkout knows which variables the member must not lose.
 */
import { scryptSync } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import { readEnvironment } from "../../deploymentState/files.ts";
import { readJson } from "../../lib/readJson.ts";
import { fetchMemberState } from "./memberState.ts";

export type Variables = Readonly<Record<string, string>>;
type Source = { readonly dir: string; readonly composeHash: string };

/** Every other variable counts as a secret. */
export const publicNames = ["ENDPOINT", "PEER_ENDPOINT", "GATEWAY_DOMAIN", "TOKEN_ID", "LOG_LEVEL"];
/** A fingerprint lets anyone test guesses, so shorter secrets get none. */
const unguessableLengthMin = 20;

const sharedSchema = z.object({
  format: z.literal(1),
  composeHash: z.string(),
  variables: z.record(z.string(), z.string()),
  secretNames: z.array(z.string()),
  /** The process that was seen with all this. Any other may have been started by a run whose record is not here. */
  bootKey: z.string().nullable(),
  fingerprint: z.string().nullable(),
});
type SharedRecord = z.infer<typeof sharedSchema>;

/** @returns null if there is none, as in the folders of 0.4.0 */
export function readSharedRecord(dir: string, member: string): SharedRecord | null {
  const file = findSharedRecord(dir, member);
  const text = readTextIfExists(file);
  if (text === null) return null;
  const parsed = readJson(text, sharedSchema);
  if (parsed.ok) return parsed.value;
  throw new Error(`${file} cannot be used: ${parsed.problem}`);
}

/** What the member was last given from this machine; empty if nothing. */
export function readLocalRecord(dir: string, member: string): Promise<Variables> {
  return readEnvironment(dir, `.${member}.booted`);
}

/** Whether the member is known to have booted with this file and these variables. */
export async function hasBootedWith(
  source: Source,
  member: string,
  variables: Variables,
  url: string | null,
): Promise<boolean> {
  const isSame = await compareWithProcess(source, member, variables, url);
  if (isSame !== null) return isSame;
  const record = readBootRecord(source, member, variables);
  if (record === null) return false;
  return record.replaces === null || record.replaces !== (await fetchMemberState(url)).bootKey;
}

/** Like `hasBootedWith`, but the variables that are not secret may differ. */
export async function hasBootedWithSecrets(
  source: Source,
  member: string,
  variables: Variables,
  url: string | null,
): Promise<boolean> {
  const record = readSharedRecord(source.dir, member);
  if (record === null) return await hasBootedWith(source, member, variables, url);
  const secrets = listSet(variables).filter(([name]) => !publicNames.includes(name));
  if (secrets.length + record.secretNames.length === 0) return true;
  return await hasBootedWith(
    source,
    member,
    { ...record.variables, ...Object.fromEntries(secrets) },
    url,
  );
}

/** @returns whether the running process has this file and these variables; null if the shared record cannot show it */
export async function compareWithProcess(
  source: Source,
  member: string,
  variables: Variables,
  url: string | null,
): Promise<boolean | null> {
  const record = readSharedRecord(source.dir, member);
  if (record?.bootKey == null || record.bootKey !== (await fetchMemberState(url)).bootKey)
    return null;
  if (!isDeepStrictEqual(record, toSharedRecord(source, variables, record.bootKey))) return false;
  return record.secretNames.length === 0 || record.fingerprint !== null ? true : null;
}

/**
 * @returns null unless this machine gave the CVM these variables; else the boot key of the process that had to end for
 * them, if that is not confirmed yet
 */
export function readBootRecord(
  source: Source,
  member: string,
  variables: Variables,
): { readonly replaces: string | null } | null {
  const text = readTextIfExists(findLocalRecord(source.dir, member));
  const expected = formatLocalRecord(source, variables);
  if (text === null || !text.startsWith(expected)) return null;
  const [isWellFormed, replaces = null] =
    /^(?:# replaces (\w+)\n)?$/.exec(text.slice(expected.length)) ?? [];
  return isWellFormed === undefined ? null : { replaces };
}

export async function recordBoot(
  source: Source,
  member: string,
  variables: Variables,
  replaces: string | null = null,
): Promise<void> {
  const text = `${formatLocalRecord(source, variables)}${replaces === null ? "" : `# replaces ${replaces}\n`}`;
  await writeSharedRecord(source.dir, member, toSharedRecord(source, variables, null));
  await writeDurably(findLocalRecord(source.dir, member), text, { mode: 0o600 });
}

/** Call this once the member runs with these variables. A checkout can then see that it needs no restart. */
export async function recordProcess(
  source: Source,
  member: string,
  variables: Variables,
  url: string | null,
): Promise<void> {
  const { bootKey } = await fetchMemberState(url);
  await recordBoot(source, member, variables);
  await writeSharedRecord(source.dir, member, toSharedRecord(source, variables, bootKey));
}

export async function forgetBoot({ dir }: Source, member: string): Promise<void> {
  const record = readSharedRecord(dir, member);
  if (record !== null)
    await writeSharedRecord(dir, member, { ...record, bootKey: null, fingerprint: null });
  await rm(findLocalRecord(dir, member), { force: true });
}

function toSharedRecord(
  { composeHash }: Source,
  variables: Variables,
  bootKey: string | null,
): SharedRecord {
  const entries = listSet(variables);
  const secrets = entries.filter(([name]) => !publicNames.includes(name));
  // One fingerprint covers all secrets, so it confirms only a guess of them all. The id of an access key is no secret.
  const isUnguessable = secrets
    .flatMap(([, value]) => value.replace(/^[^:]*:/, "").split(","))
    .some(({ length }) => length >= unguessableLengthMin);
  return {
    format: 1,
    composeHash,
    variables: Object.fromEntries(entries.filter(([name]) => publicNames.includes(name))),
    secretNames: secrets.map(([name]) => name),
    bootKey,
    fingerprint:
      bootKey !== null && isUnguessable
        ? scryptSync(JSON.stringify(secrets), bootKey, 16).toString("hex")
        : null,
  };
}

function formatLocalRecord({ composeHash }: Source, variables: Variables): string {
  const lines = listSet(variables).map(([name, value]) => `${name}=${value}\n`);
  return [`# ${composeHash}\n`, ...lines].join("");
}

function listSet(variables: Variables): readonly (readonly [string, string])[] {
  return Object.entries(variables)
    .filter(([, value]) => value !== "")
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
}

function writeSharedRecord(dir: string, member: string, record: SharedRecord): Promise<void> {
  return writeDurably(findSharedRecord(dir, member), `${JSON.stringify(record, null, 2)}\n`);
}

function findSharedRecord(dir: string, member: string): string {
  return join(dir, `${member}.booted.json`);
}

function findLocalRecord(dir: string, member: string): string {
  return join(dir, `.${member}.booted.env`);
}
