/** Fills in the members' environment files. */
import { join } from "node:path";
import { readConfig } from "../../../node/src/config/config.ts";
import { hostSettableVariables } from "../../../node/src/config/hostVariables.ts";
import {
  fillPlaceholders,
  readDomain,
  withGatewayDomain,
} from "../../../node/src/config/placeholders.ts";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { readEnvironmentText } from "../../../node/src/lib/textFile.ts";
import type { Address, Bytes32, Deployment } from "../../deploymentState/deployment.ts";
import { readEnvironment } from "../../deploymentState/files.ts";
import { UsageError } from "../../lib/command.ts";
import { readLocalRecord, readSharedRecord, recordProcess, type Variables } from "./bootRecords.ts";

/** What a member's environment is made from. */
export type EnvironmentSource = {
  /** The deployment's folder. */
  readonly dir: string;
  /** The environment of this process, which may hold the members' secrets. */
  readonly environment: NodeJS.ProcessEnv;
  /** The variables to take from all members. */
  readonly unset?: readonly string[] | undefined;
  readonly values: Deployment["values"];
  readonly members: readonly string[];
  /** Once all members are replaced, only their files have the secrets. The newest comes first. */
  readonly formerMembers?: readonly string[];
  readonly contract: Address;
  readonly composeHash: Bytes32;
};

/** The variables that are secret, each with the values that need it. Other projects may use the same names. */
const secretUses: Readonly<Record<string, (values: Variables) => boolean>> = {
  RPC_KEYS: ({ RPC_URLS = "", REPUTATION_RPC_URLS = "" }) =>
    `${RPC_URLS}${REPUTATION_RPC_URLS}`.includes("{key}"),
  DATABASE_PASSWORD: ({ DATABASE_URL = "" }) => DATABASE_URL !== "",
  BACKUP_S3_CREDENTIALS: ({ BACKUP_S3_URL = "" }) => BACKUP_S3_URL !== "",
};

/** The variables that are not secret, and that a member can do without. */
export const optionalSettings = ["TOKEN_ID", "LOG_LEVEL"];

export function listUsedSecrets(values: Variables): readonly string[] {
  return Object.keys(secretUses).filter((name) => secretUses[name]?.(values));
}

/**
 * The member's file, with the secrets of this process and the addresses at this gateway. Where the file lacks a setting,
 * the member keeps the one that it has. A variable is empty only if it is to be cleared.
 *
 * @param gateway a domain, perhaps with a port
 * @throws UsageError if the node would not start with it
 */
export async function buildEnvironment(
  source: Omit<EnvironmentSource, "composeHash">,
  member: string,
  gateway: string,
): Promise<Variables> {
  const { dir, environment, values, contract, unset = [] } = source;
  const [domain = "", port = "443", ...rest] = gateway.split(":");
  if (readDomain(domain) === undefined || !/^\d{1,5}$/.test(port) || rest.length > 0) {
    throw new Error(
      `the provider reports the gateway ${gateway.slice(0, 200)} for ${member}: expected a domain`,
    );
  }
  const booted = readSharedRecord(dir, member)?.variables ?? (await readLocalRecord(dir, member));
  const kept = Object.entries(booted).filter(
    ([name]) => !(name in secretUses) && hostSettableVariables.includes(name),
  );
  const given = Object.entries(await readEnvironment(dir, member)).filter(
    ([, value]) => value !== "",
  );
  const stored = Object.entries(Object.fromEntries([...kept, ...given])).filter(
    ([, value]) => !value.includes("{gatewayDomain}"),
  );
  // A new member has the same secrets as the others.
  const files = await Promise.all(
    [member, ...source.members, ...(source.formerMembers ?? [])].map((name) =>
      readEnvironment(dir, name),
    ),
  );
  const secrets = Object.entries(secretUses).flatMap(([name, isUsed]) => {
    if (unset.includes(name)) return [];
    const value = [environment, ...files].map((variables) => variables[name]).find(Boolean) ?? "";
    if (/[\s#'"\\]/.test(value) && isUsed(values)) {
      throw new UsageError(
        `${name} has a blank, #, quote or backslash: expected a value without them`,
      );
    }
    return value !== "" && isUsed(values) ? [[name, value]] : [];
  });
  const variables: Variables = {
    ENDPOINT: `https://{instanceId}-8080s.{gatewayDomain}${port === "443" ? "" : `:${port}`}`,
    PEER_ENDPOINT: `{instanceId}-8181s.{gatewayDomain}:${port}`,
    ...Object.fromEntries([...stored, ...secrets, ...unset.map((name) => [name, ""])]),
    GATEWAY_DOMAIN: domain,
  };
  const { NODE_MEMORY_LIMIT: _, ...shared } = values;
  const parsed = readConfig({ ...shared, ...variables, CONTRACT_ADDRESS: contract });
  if (parsed.ok) return variables;
  throw new UsageError(
    `${member} would not start: ${parsed.problems.join("; ")}. ` +
      `Secrets such as RPC_KEYS come from this command's environment, or from ${join(dir, `${member}.env`)}, and --unset clears one`,
  );
}

/** Keeps the order of the file's lines, on which the compose hash depends. */
export async function writeEnvironment(
  dir: string,
  member: string,
  variables: Variables,
): Promise<void> {
  const file = join(dir, `${member}.env`);
  const text = withDeletedLines(readEnvironmentText(file) ?? "").replace(
    /^(\w+)=.*$/gm,
    (line, name: string) => (name in variables ? `${name}=${variables[name]}` : line),
  );
  await writeDurably(file, text, { mode: 0o600 });
}

/** A variable without a line would not reach the CVM. `writeFiles` adds the lines that are missing at the end. */
function withDeletedLines(environment: string): string {
  return hostSettableVariables.reduceRight((text, name, index) => {
    const next = hostSettableVariables[index + 1];
    if (next === undefined || new RegExp(`^${name}=`, "m").test(text)) return text;
    return text.replace(new RegExp(`^${next}=`, "m"), `${name}=\n$&`);
  }, environment);
}

export function buildMemberUrl(
  variables: Variables,
  contract: Address,
  instanceId: string,
): string {
  const { ENDPOINT = "" } = withGatewayDomain(variables);
  return fillPlaceholders(ENDPOINT, { instanceId, appId: contract.slice(2) });
}

/** Completes the folder after a run, also for a member that did not have to restart. */
export async function recordEnvironment(
  source: EnvironmentSource,
  { name, variables, url }: Readonly<{ name: string; variables: Variables; url: string | null }>,
): Promise<void> {
  await writeEnvironment(source.dir, name, variables);
  await recordProcess(source, name, variables, url);
}
