/**
 * Keeps the secrets in a deployment's values out of its public files. API keys and the database's password move to the
 * members' variables, which git ignores and dstack encrypts. Any other secret is refused.
 */
import { countKeysNeeded, readRpcKeys } from "../../node/src/config/rpcUrls.ts";
import { readDatabase } from "../../node/src/config/values.ts";
import { type Deployment, readDeployment } from "../deploymentState/deployment.ts";
import { readEnvironment } from "../deploymentState/files.ts";
import { UsageError } from "../lib/command.ts";
import type { ClusterValues } from "../release/appCompose.ts";
import { readFurtherServices } from "../release/furtherServices.ts";
import { describeRefusal, findSecrets, keyPattern } from "../release/publicSecrets.ts";
import { toPackageVersion } from "../release/records.ts";
import type { DeployOptions } from "./options.ts";

type Moved = { readonly values: ClusterValues; readonly secrets: ClusterValues };
/** One of the members' secrets, as this command's environment and the members' files have it; empty if they do not. */
type Known = { readonly exported: string; readonly saved: string };

const rpcNames = ["RPC_URLS", "REPUTATION_RPC_URLS"];
const keyOrPlaceholder = new RegExp(`\\{key\\}|${keyPattern.source}`, "g");
const nothingMoved: Moved = { values: {}, secrets: {} };

/** @returns the options with `secrets`, and with values that have none. @throws UsageError */
export async function moveSecrets(
  options: DeployOptions,
  environment: NodeJS.ProcessEnv,
): Promise<DeployOptions> {
  const previous = await readDeployment(options.dir);
  // A secret that an earlier release has published must not keep the operator from replacing a member.
  const keepsFile = previous !== null && !changesFile(previous, options);
  if (keepsFile && changesMembers(previous, options)) return options;

  const names = Object.keys(previous?.members ?? {});
  const files = await Promise.all(names.map((name) => readEnvironment(options.dir, name)));
  function findKnown(name: string): Known {
    const [saved = "", other] = new Set(files.flatMap((file) => file[name] || []));
    // If the members have different values, none of them can stand for all.
    return { exported: environment[name] ?? "", saved: other === undefined ? saved : "" };
  }
  const before = previous?.values ?? {};
  const all = { ...before, ...options.values };
  const keys = moveRpcKeys(all, before, findKnown("RPC_KEYS"));
  const password = movePassword(all, before, findKnown("DATABASE_PASSWORD"));
  const values = { ...options.values, ...keys.values, ...password.values };

  const { with: file } = options;
  const further = typeof file === "string" ? readFurtherServices(file) : previous?.furtherServices;
  const left = findSecrets({ ...all, ...values }, file === false ? undefined : further);
  if (left.length > 0 && !keepsFile)
    throw new UsageError(left.map(describeRefusal).join("\nerror: "));
  return { ...options, values, secrets: { ...keys.secrets, ...password.secrets } };
}

/** @returns one sentence for each secret that the folder's files have shown */
export function listPublishedSecrets(previous: Deployment | null): readonly string[] {
  return findSecrets(previous?.values ?? {}, previous?.furtherServices).map(
    ({ place }) =>
      `an earlier run has published a password or a key in ${place}: replace it at its provider`,
  );
}

function changesFile(previous: Deployment, options: DeployOptions): boolean {
  const { values, release = previous.release } = options;
  return (
    options.with !== undefined ||
    toPackageVersion(release) !== toPackageVersion(previous.release) ||
    Object.entries(values).some(([name, value]) => value !== previous.values[name])
  );
}

function changesMembers({ members, recovery }: Deployment, options: DeployOptions): boolean {
  const wallets = Object.values(members);
  const { remove, revoke = [], member, recover, members: count = wallets.length } = options;
  return (
    remove.length + revoke.length + Object.keys(member).length > 0 ||
    count !== wallets.length ||
    wallets.includes(null) ||
    (recover ?? recovery?.unfinished) !== undefined
  );
}

function moveRpcKeys(all: ClusterValues, before: ClusterValues, { exported, saved }: Known): Moved {
  const urls = listRpcUrls(all);
  const found = urls.map((url) => url.match(keyOrPlaceholder) ?? []);
  const isMovable = (key: string) => readRpcKeys(key) !== undefined;
  if (!found.flat().some(isMovable)) return nothingMoved;

  // A saved key goes only to the URL that it was saved for, because another provider must not learn it.
  const known = new Map([
    ...pairKeys(listRpcUrls(before), saved),
    ...pairKeys(listRpcUrls(before), exported),
    ...pairKeys(urls, exported),
  ]);
  const keys = urls.flatMap((url, index) => {
    const own = (known.get(url) ?? []).values();
    return (found[index] ?? []).flatMap((key) => {
      if (key === "{key}") return own.next().value ?? throwMissingKeys(urls);
      return isMovable(key) ? key : [];
    });
  });
  const hide = (url: string) => url.replace(keyPattern, (key) => (isMovable(key) ? "{key}" : key));
  const values = rpcNames.flatMap((name) => {
    const list = all[name];
    return list === undefined ? [] : [[name, list.replace(/[^,\s]+/g, hide)]];
  });
  return { values: Object.fromEntries(values), secrets: { RPC_KEYS: keys.join() } };
}

function listRpcUrls(values: ClusterValues): readonly string[] {
  return rpcNames.flatMap((name) => values[name]?.match(/[^,\s]+/g) ?? []);
}

/** @returns each URL with the keys of its placeholders; nothing if the keys are not for these URLs */
function pairKeys(urls: readonly string[], list: string) {
  const rest = [...(readRpcKeys(list) ?? [])];
  if (rest.length !== countKeysNeeded(urls)) return [];
  return urls.map((url) => [url, rest.splice(0, countKeysNeeded([url]))] as const);
}

function throwMissingKeys(urls: readonly string[]): never {
  throw new UsageError(
    `RPC_KEYS: expected one for each {key}, ${countKeysNeeded(urls)}, in this command's environment; or write all keys into their URLs`,
  );
}

function movePassword(
  all: ClusterValues,
  before: ClusterValues,
  { exported, saved }: Known,
): Moved {
  const { DATABASE_URL: text = "" } = all;
  if (readDatabase(text) === undefined) return nothingMoved;
  const url = new URL(text);
  const password = url.searchParams.get("password") || decodeURIComponent(url.password);
  // The members' files cannot hold these characters.
  if (password === "" || /[\s#'"\\]/.test(password)) return nothingMoved;
  url.password = "";
  if (url.searchParams.has("password")) url.searchParams.delete("password");
  // So far, DATABASE_PASSWORD has overruled the URL's password.
  const { DATABASE_URL: former } = before;
  const inUse = (text === former && (exported || saved)) || password;
  return { values: { DATABASE_URL: url.href }, secrets: { DATABASE_PASSWORD: inUse } };
}
