/** Recognises secrets in what goes into app-compose.json, which is public. No result repeats a secret. */
import type { ClusterValues } from "./appCompose.ts";

type Fields = Readonly<Record<string, unknown>>;
/** The file of `--with`. */
type Further = {
  readonly services: Readonly<Record<string, Fields>>;
  readonly configs?: Readonly<Record<string, Fields>> | undefined;
};

export type PublicSecret = {
  /** Such as "entry 2 of RPC_URLS". */
  readonly place: string;
  /** How to keep it out of the file. */
  readonly remedy: string;
};

/** A long segment of a path, or value of a query, with a digit or a capital letter. */
const longKey = /(?<=[^/]\/|=)(?=[\w-]*[\dA-Z])[\w-]{20,}(?=[/?&#]|$)/;
/** The value of a query that is named like a key. One with `$` is put together when a container starts. */
const namedKey =
  /(?<=[?&](?i:[\w-]*(?:key|token|secret|password)|auth)=)(?!\{key\})[^&#$]+(?=[&#]|$)/;
export const keyPattern = new RegExp(`${namedKey.source}|${longKey.source}`, "g");
const loginPattern = /\/\/[^/]*@/;
const passwordPattern = /\/\/[^/@]*:[^/@$]+@|[?&]\w*password=[^$&]/;
/** A shorter value may be a switch, as in ALLOW_EMPTY_PASSWORD=yes. A path names the file with the secret. */
const secretVariable =
  /^(\w*(?:PASSWORD|SECRET|RPC_KEYS|(?:API|PRIVATE|SECRET|SECRET_ACCESS)_KEY|(?:API|AUTH|ACCESS|TUNNEL)_TOKEN))=[^$/][^$]{7,}$/;
/** The value of `--rpc`, or of a variable such as ETH_RPC_URL, in a service's JSON. */
const rpcList = /(?:--rpc|RPC_URLS?)(?:=| |"[,:]")([^\s"]+)/g;

const rpcRemedy = "write {key} in place of an API key, and put the key in RPC_KEYS";
const remedies: Readonly<Record<string, string>> = {
  RPC_URLS: `${rpcRemedy}; members cannot hide a login before @`,
  REPUTATION_RPC_URLS: `${rpcRemedy}, after the keys of RPC_URLS; members cannot hide a login before @`,
  DATABASE_URL:
    "put the password in DATABASE_PASSWORD, which takes no blank, #, quote or backslash",
  IPFS_API_URL:
    "pass the URL without a login, and run Kubo beside each node with --with, or in a private network",
};

export function findSecrets(
  values: ClusterValues,
  { services, configs = {} }: Further = { services: {} },
): readonly PublicSecret[] {
  const inValues = Object.entries(values).flatMap(([name, value]) => {
    const entries = name.endsWith("RPC_URLS") ? value.split(",") : [value];
    const remedy = remedies[name] ?? "pass a URL that needs no login or key";
    return entries.flatMap((entry, index) => {
      const place = entries.length === 1 ? name : `entry ${index + 1} of ${name}`;
      return hasSecret(name, entry.trim()) ? { place, remedy } : [];
    });
  });
  const inServices = [...Object.entries(services), ...Object.entries(configs)].flatMap(
    ([name, service]) =>
      listSecretParts(service).map((part) => ({
        place: `${part} of ${name} in --with`,
        remedy:
          "remove it, and give the service a password from `connect --own --secret`, as in docs/optional/postgres-and-kubernetes.md#in-cvms",
      })),
  );
  return [...inValues, ...inServices];
}

export function describeRefusal({ place, remedy }: PublicSecret): string {
  return `${place} has a password or a key, but app-compose.json is public: ${remedy}`;
}

function hasSecret(name: string, value: string): boolean {
  // The names of buckets and databases are public, but may look like keys.
  if (name === "DATABASE_URL") return /\/\/[^/@]*:[^/@]+@|[?&]\w*password=[^&]/.test(value);
  return /^https?:/i.test(value) && (loginPattern.test(value) || hasKey(value));
}

function hasKey(url: string): boolean {
  return url.search(keyPattern) !== -1;
}

function listSecretParts(service: Fields): readonly string[] {
  const text = JSON.stringify(service);
  const urls: readonly string[] = text.match(/\w+:\/\/[^\s"',\\]+/g) ?? [];
  // In other URLs, a long word is more often a name, a hash or an address than a key.
  const rpcUrls = [...text.matchAll(rpcList)].flatMap(([, list = ""]) => list.split(","));
  const { environment = [] } = service;
  const variables = Array.isArray(environment)
    ? environment
    : Object.entries(Object(environment)).map(([name, value]) => `${name}=${value}`);
  return [
    ...(urls.some((url) => passwordPattern.test(url)) || rpcUrls.some(hasKey) ? ["a URL"] : []),
    ...variables.flatMap((variable) => secretVariable.exec(variable)?.[1] ?? []),
  ];
}
