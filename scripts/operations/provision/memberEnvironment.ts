/** Fills in the members' environment files, and remembers what each CVM has booted with. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { readConfig } from "../../../node/src/config/config.ts";
import {
  fillPlaceholders,
  readDomain,
  withGatewayDomain,
} from "../../../node/src/config/placeholders.ts";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { readEnvironmentText, readTextIfExists } from "../../../node/src/lib/textFile.ts";
import { UsageError } from "../../lib/command.ts";
import type { Address, Bytes32, Deployment } from "../deploy/deployment.ts";
import { readEnvironment } from "../deploy/files.ts";

type Variables = Readonly<Record<string, string>>;

/** What a member's environment is made from. */
export type EnvironmentSource = {
  /** The deployment's folder. */
  readonly dir: string;
  /** The environment of this process, which may hold the members' secrets. */
  readonly environment: NodeJS.ProcessEnv;
  readonly values: Deployment["values"];
  readonly members: readonly string[];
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

/**
 * The member's file, with the secrets of this process and the addresses at this gateway. Empty variables are left out.
 *
 * @param gateway a domain, perhaps with a port
 * @throws UsageError if the node would not start with it
 */
export async function buildEnvironment(
  source: Omit<EnvironmentSource, "composeHash">,
  member: string,
  gateway: string,
): Promise<Variables> {
  const { dir, environment, values, contract } = source;
  const [domain = "", port = "443", ...rest] = gateway.split(":");
  if (readDomain(domain) === undefined || !/^\d{1,5}$/.test(port) || rest.length > 0) {
    throw new Error(
      `the provider reports the gateway ${gateway.slice(0, 200)} for ${member}: expected a domain`,
    );
  }
  const stored = Object.entries(await readEnvironment(dir, member)).filter(
    ([, value]) => value !== "" && !value.includes("{gatewayDomain}"),
  );
  // A new member has the same secrets as the others.
  const files = await Promise.all(
    [member, ...source.members].map((name) => readEnvironment(dir, name)),
  );
  const secrets = Object.entries(secretUses).flatMap(([name, isUsed]) => {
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
    ...Object.fromEntries([...stored, ...secrets]),
    GATEWAY_DOMAIN: domain,
  };
  const { NODE_MEMORY_LIMIT: _, ...shared } = values;
  const parsed = readConfig({ ...shared, ...variables, CONTRACT_ADDRESS: contract });
  if (parsed.ok) return variables;
  throw new UsageError(
    `${member} would not start: ${parsed.problems.join("; ")}. ` +
      `Secrets such as RPC_KEYS come from this command's environment, or from ${join(dir, `${member}.env`)}`,
  );
}

/** Keeps the order of the file's lines, on which the compose hash depends. */
export async function writeEnvironment(
  dir: string,
  member: string,
  variables: Variables,
): Promise<void> {
  const file = join(dir, `${member}.env`);
  const text = (readEnvironmentText(file) ?? "").replace(/^(\w+)=.*$/gm, (line, name: string) =>
    name in variables ? `${name}=${variables[name]}` : line,
  );
  await writeDurably(file, text, { mode: 0o600 });
}

export function buildMemberUrl(
  variables: Variables,
  contract: Address,
  instanceId: string,
): string {
  const { ENDPOINT = "" } = withGatewayDomain(variables);
  return fillPlaceholders(ENDPOINT, { instanceId, appId: contract.slice(2) });
}

/**
 * A CVM's environment is encrypted, so only this record shows whether the CVM was given the present one.
 *
 * @returns null if it was not; else the boot key of the process that had to end for it, if that is not confirmed yet
 */
export function readBootRecord(
  source: EnvironmentSource,
  member: string,
  variables: Variables,
): { readonly replaces: string | null } | null {
  const [text, expected] = [
    readTextIfExists(findRecord(source, member)),
    formatRecord(source, variables),
  ];
  if (text === null || !text.startsWith(expected)) return null;
  const [isWellFormed, replaces = null] =
    /^(?:# replaces (\w+)\n)?$/.exec(text.slice(expected.length)) ?? [];
  return isWellFormed === undefined ? null : { replaces };
}

export function recordBoot(
  source: EnvironmentSource,
  member: string,
  variables: Variables,
  replaces: string | null = null,
): Promise<void> {
  const text = `${formatRecord(source, variables)}${replaces === null ? "" : `# replaces ${replaces}\n`}`;
  return writeDurably(findRecord(source, member), text, { mode: 0o600 });
}

export function forgetBoot(source: EnvironmentSource, member: string): Promise<void> {
  return rm(findRecord(source, member), { force: true });
}

function findRecord({ dir }: EnvironmentSource, member: string): string {
  return join(dir, `.${member}.booted.env`);
}

function formatRecord({ composeHash }: EnvironmentSource, variables: Variables): string {
  const lines = Object.entries(variables).map(([name, value]) => `${name}=${value}\n`);
  return [`# ${composeHash}\n`, ...lines.toSorted()].join("");
}
