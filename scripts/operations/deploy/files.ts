/** The files that start members, in the deployment's folder: one app-compose.json, and an environment for each. */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { makeFolder } from "../../../node/src/folder.ts";
import { readEnvironmentText } from "../../../node/src/textFile.ts";
import { computeComposeHash, parseAppCompose } from "../release/composeHash.ts";
import { renderReleaseAppCompose } from "../release/machine.ts";
import { type Address, type Bytes32, type Deployment, fileNames } from "./deployment.ts";
import { hostFiles } from "./hosts.ts";

export type AppCompose = { readonly text: string; readonly hash: Bytes32 };
type Deployed = Deployment & { readonly contract: Address };

/** @param record the file of the releases. @throws RecordError, UsageError */
export async function buildAppCompose(
  record: string,
  { release, values, contract, furtherServices }: Deployed,
): Promise<AppCompose> {
  const all = { ...values, CONTRACT_ADDRESS: contract };
  const text = await renderReleaseAppCompose({ record, release }, all, furtherServices);
  return { text, hash: `0x${computeComposeHash(Buffer.from(text))}` };
}

/** @param before the deployment for which the folder's files were made; null: it had none */
export async function writeFiles(
  folder: string,
  deployment: Deployed,
  { text }: AppCompose,
  before: Pick<Deployment, "gateway"> | null,
): Promise<void> {
  await makeFolder(folder);
  // Members' files hold API keys. The rest is worth keeping in a repository.
  await writeFile(join(folder, ".gitignore"), "*.env\n");
  await writeFile(join(folder, fileNames.appCompose), text);
  for (const [name, content] of hostFiles(deployment, text)) {
    await writeFile(join(folder, name), content);
  }
  const [previousGateway, values] = [before?.gateway ?? null, gatewayValues(deployment.gateway)];
  for (const name of Object.keys(deployment.members)) {
    const path = join(folder, `${name}.env`);
    const existing = readEnvironmentText(path);
    const lines = existing === null ? emptyEnvironment(text) : existing;
    await writeFile(path, fillEnvironment(lines, values, previousGateway), { mode: 0o600 });
  }
}

/** Values by name; none if there is no such file. */
export async function readEnvironment(
  folder: string,
  name: string,
): Promise<Readonly<Record<string, string>>> {
  const text = readEnvironmentText(join(folder, `${name}.env`)) ?? "";
  const pairs = [...text.matchAll(/^(\w+)=(.*)$/gm)];
  return Object.fromEntries(pairs.map(([, key = "", value = ""]) => [key, value.trim()]));
}

/** The environment that the member's node will get. The next deployment fills in what its file leaves empty. */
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
 * Has all variables that the file allows, in its order, and no others. With another environment, vmm-cli.py makes
 * another `allowed_envs`, and so another compose hash.
 */
function emptyEnvironment(appCompose: string): string {
  const { allowed_envs } = parseAppCompose(Buffer.from(appCompose));
  const names = z.array(z.string()).parse(allowed_envs);
  return names.map((name) => `${name}=\n`).join("");
}

/** Keeps a user's changes and keys: only empty values, and those that we wrote, are replaced. */
function fillEnvironment(
  environment: string,
  values: Readonly<Record<string, string>>,
  previousGateway: string | null,
): string {
  return environment.replace(/^(\w+)=(.*)$/gm, (line, name: string, value: string) => {
    const isOurs = value === "" || (name === "GATEWAY_DOMAIN" && value === previousGateway);
    return isOurs && name in values ? `${name}=${values[name]}` : line;
  });
}
