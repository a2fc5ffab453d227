/**
 * The files in the deployment's folder that are needed to start members: one app-compose.json, and one environment file
 * for each member.
 */

import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { readEnvironmentText } from "../../node/src/lib/textFile.ts";
import { computeComposeHash, parseAppCompose } from "../release/composeHash.ts";
import { renderReleaseAppCompose } from "../release/machine.ts";
import { toProviderFile } from "../release/providerFile.ts";
import {
  type Address,
  type Bytes32,
  type Deployment,
  fileNames,
  type Hosting,
} from "./deployment.ts";
import { hostFiles } from "./hosts.ts";

export type AppCompose = { readonly text: string; readonly hash: Bytes32 };
type Deployed = Deployment & { readonly contract: Address };

/**
 * @param record the path of the file that lists the releases.
 * @throws RecordError, UsageError
 */
export async function buildAppCompose(record: string, deployment: Deployed): Promise<AppCompose> {
  const { hosting } = deployment;
  const rendered = await buildSentFile(record, deployment, hosting?.pin);
  const text = hosting?.form === undefined ? rendered : toProviderFile(rendered, hosting.form);
  return { text, hash: `0x${computeComposeHash(Buffer.from(text))}` };
}

/** The file that a provider is asked to boot. @throws RecordError, UsageError */
export function buildSentFile(
  record: string,
  { release, values, contract, furtherServices, gateway, publicLogs }: Deployed,
  pin: Hosting["pin"],
): Promise<string> {
  const source = {
    record,
    release,
    gateway: gateway !== null,
    publicLogs,
    kmsCaKey: pin?.kmsCaKey,
  };
  return renderReleaseAppCompose(
    source,
    { ...values, CONTRACT_ADDRESS: contract },
    furtherServices,
  );
}

/**
 * @param before the deployment for which the folder's files were last written; null if there was none
 * @param secrets replace those in the members' files
 */
export async function writeFiles(
  folder: string,
  deployment: Deployed,
  { text }: AppCompose,
  before: Pick<Deployment, "gateway"> | null,
  secrets: Readonly<Record<string, string>> = {},
): Promise<void> {
  await mkdir(folder, { recursive: true });
  await ignoreSecrets(folder, deployment.hosting !== undefined);
  await writeFile(join(folder, fileNames.appCompose), text);
  for (const [name, content] of hostFiles(deployment, text)) {
    await writeFile(join(folder, name), content);
  }
  const [previousGateway, values] = [before?.gateway ?? null, gatewayValues(deployment.gateway)];
  for (const name of Object.keys(deployment.members)) {
    const path = join(folder, `${name}.env`);
    const lines = withAllowedVariables(readEnvironmentText(path) ?? "", text);
    await writeFile(path, fillEnvironment(lines, values, secrets, previousGateway), {
      mode: 0o600,
    });
  }
}

/** The members' environment files hold API keys. The files without secrets are worth keeping in a repository. */
export async function ignoreSecrets(folder: string, hasKeys: boolean): Promise<void> {
  const patterns = [
    "*.env",
    fileNames.report,
    ...(hasKeys ? [fileNames.rootPassword, fileNames.backupKey] : []),
  ];
  await writeFile(join(folder, ".gitignore"), `${patterns.join("\n")}\n`);
}

/** Reads a member's environment file as values by name. The result is empty if the file does not exist. */
export async function readEnvironment(
  folder: string,
  name: string,
): Promise<Readonly<Record<string, string>>> {
  const text = readEnvironmentText(join(folder, `${name}.env`)) ?? "";
  const pairs = [...text.matchAll(/^(\w+)=(.*)$/gm)];
  return Object.fromEntries(pairs.map(([, key = "", value = ""]) => [key, value.trim()]));
}

/**
 * The environment that the member's node will get, including the values that the next deployment fills in where the
 * member's file is empty.
 */
export async function resolveEnvironment(
  folder: string,
  name: string,
  gateway: string | null,
): Promise<Readonly<Record<string, string>>> {
  const entries = Object.entries(await readEnvironment(folder, name));
  return {
    ...gatewayValues(gateway),
    ...Object.fromEntries(entries.filter(([, value]) => value !== "")),
  };
}

/** The values that are known for every member. */
function gatewayValues(gateway: string | null): Readonly<Record<string, string>> {
  if (gateway === null) return {};
  return {
    ENDPOINT: "https://{instanceId}-8080s.{gatewayDomain}",
    PEER_ENDPOINT: "{instanceId}-8181s.{gatewayDomain}:443",
    GATEWAY_DOMAIN: gateway,
  };
}

/**
 * Lists exactly the variables that app-compose.json allows, in the same order. With any other list, vmm-cli.py would
 * generate a different `allowed_envs`, and so a different compose hash. A new release adds its variables at the end of
 * the list. A line that the release does not allow is removed only if it has no value.
 */
export function withAllowedVariables(environment: string, appCompose: string): string {
  const { allowed_envs } = parseAppCompose(Buffer.from(appCompose));
  const names = z.array(z.string()).parse(allowed_envs);
  const kept = environment.replace(/^(\w+)=$\n?/gm, (line, name: string) =>
    names.includes(name) ? line : "",
  );
  const lastIndex = names.findLastIndex((name) => new RegExp(`^${name}=`, "m").test(kept));
  const added = names.slice(lastIndex + 1).map((name) => `${name}=\n`);
  return [kept, kept === "" || kept.endsWith("\n") ? "" : "\n", ...added].join("");
}

/** Keeps the user's changes: apart from `secrets`, only empty values, and values that this program wrote, are replaced. */
function fillEnvironment(
  environment: string,
  values: Readonly<Record<string, string>>,
  secrets: Readonly<Record<string, string>>,
  previousGateway: string | null,
): string {
  return environment.replace(/^(\w+)=(.*)$/gm, (line, name: string, value: string) => {
    if (name in secrets) return `${name}=${secrets[name]}`;
    const isReplaceable = value === "" || (name === "GATEWAY_DOMAIN" && value === previousGateway);
    return isReplaceable && name in values ? `${name}=${values[name]}` : line;
  });
}
