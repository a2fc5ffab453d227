/**
 * Remembers which secrets a deployment's public files have shown. Once `deploy` has moved a secret to the members' files,
 * nothing else tells that it still has to be replaced. The file has one SHA-256 on each line.
 */
import { hash } from "node:crypto";
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { readRpcKeys } from "../../node/src/config/rpcUrls.ts";
import { readTextIfExists } from "../../node/src/lib/textFile.ts";
import { fileNames } from "../deploymentState/deployment.ts";

type Values = Readonly<Record<string, string>>;

/** @param published the values of the earlier public files. @param secrets what this run moves to the members' files */
export async function recordPublished(
  folder: string,
  published: Values,
  secrets: Values,
): Promise<void> {
  const text = Object.values(published).join();
  const lines = listSecrets(secrets)
    .filter(([, secret]) => text.includes(secret) || text.includes(encodeURIComponent(secret)))
    .map(([, secret]) => `${hash("sha256", secret)}\n`);
  if (lines.length > 0) await appendFile(join(folder, fileNames.published), lines.join(""));
}

/** @returns the places of a member's secrets that were once public, such as "key 2 of RPC_KEYS" */
export function findPublished(folder: string, secrets: Values): readonly string[] {
  const hashes = readTextIfExists(join(folder, fileNames.published)) ?? "";
  return listSecrets(secrets).flatMap(([place, secret]) =>
    hashes.includes(hash("sha256", secret)) ? place : [],
  );
}

function listSecrets({ RPC_KEYS = "", DATABASE_PASSWORD = "" }: Values) {
  const keys = (readRpcKeys(RPC_KEYS) ?? []).map(
    (key, index) => [`key ${index + 1} of RPC_KEYS`, key] as const,
  );
  return [...keys, ["DATABASE_PASSWORD", DATABASE_PASSWORD] as const].filter(
    ([, secret]) => secret !== "",
  );
}
