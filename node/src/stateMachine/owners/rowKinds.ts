/**
 * Every kind of stored row, and its owner. A transaction refuses to write an internal key of a kind that is not listed
 * here, so nothing can use the quota without counting towards a share (shares.ts).
 *
 * The owner follows from the stored state alone. So all members agree on it, whatever services they run.
 */
import {
  type Bytes,
  hasPrefix,
  type Interval,
  prefixInterval,
  toBytes,
} from "../../store/bytes.ts";
import { privatePrefix } from "../../store/privateKeys.ts";
import type { Version } from "../../store/version.ts";
import type { SpaceName } from "../../store/writes.ts";

/** An app with private state, or a service. */
export type Tenant = `apps/${string}` | `services/${string}`;
/**
 * `clients` has what root can delete through etcd's API. `cluster` has the members' own records, which no client can
 * multiply.
 */
export const commonOwners = [
  "clients",
  "anonymous",
  "responses",
  "anonymous-responses",
  "cluster",
] as const;
export type Owner = Tenant | (typeof commonOwners)[number];
/** Reports list an owner's rows in these groups. */
export type RowGroup = "keys" | "privateKeys" | "leases" | "timers" | "effects" | "calls" | "other";

const tenantPattern = /^(apps\/[0-9a-f]{40}|services\/[a-z][a-z0-9-]{0,62})$/;

export function isTenant(owner: string): owner is Tenant {
  return tenantPattern.test(owner);
}

/** @returns null if the owner is not a service */
export function findServiceName(owner: Owner): string | null {
  return owner.startsWith("services/") ? owner.slice("services/".length) : null;
}

export type Row = Pick<Version, "key" | "value">;

export type RowKind = {
  readonly prefix: string;
  readonly group: RowGroup;
  /** A function receives the rest of the key, after the prefix. */
  readonly owner: Owner | ((rest: string, row: Row) => Owner);
  /** While this other internal key exists, the row belongs to that key's owner. */
  readonly parent?: (rest: string) => string;
  /** The prefixes of the rows whose `parent` this row is. */
  readonly children?: (rest: string) => readonly string[];
};

export const servicesPrefix = toBytes("dstack-cluster/");
const leaseIdBytes = 8;
const leaseParent = (lease: string) => `private/lease/${lease}`;

/** The first kind that matches applies. */
export const rowKinds: Readonly<Record<SpaceName, readonly RowKind[]>> = {
  data: [
    { prefix: privatePrefix, group: "privateKeys", owner: (_, { key }) => parsePrivateOwner(key) },
    { prefix: servicesPrefix, group: "keys", owner: (rest) => parseService(/^([^/]+)\//, rest) },
    { prefix: "", group: "keys", owner: "clients" },
  ],
  system: [
    { prefix: "idempotency/anonymous/", group: "other", owner: "anonymous-responses" },
    { prefix: "idempotency/", group: "other", owner: "responses" },
    {
      prefix: "lease/key/",
      group: "leases",
      owner: (rest) => parsePrivateOwner(rest.slice(leaseIdBytes)),
    },
    { prefix: "lease/record/", group: "leases", owner: "clients", parent: leaseParent },
    { prefix: "lease/renewed/", group: "leases", owner: "clients", parent: leaseParent },
    {
      prefix: "private/lease/",
      group: "leases",
      owner: (_, { value }) => parsePrivateOwner(value ?? ""),
      children: (lease) => [`lease/record/${lease}`, `lease/renewed/${lease}`],
    },
    { prefix: "private/call/", group: "calls", owner: parseLeadingService },
    { prefix: "service/timer/", group: "timers", owner: parseDutyOwner },
    {
      prefix: "service/effect/",
      group: "effects",
      owner: parseDutyOwner,
      children: (id) => [`service/sent/${id}/`],
    },
    {
      prefix: "service/sent/",
      group: "effects",
      owner: "cluster",
      parent: (rest) => `service/effect/${rest.slice(0, rest.indexOf("/"))}`,
    },
    { prefix: "service/nonce/", group: "other", owner: parseLeadingService },
    { prefix: "service/charge/", group: "other", owner: "anonymous" },
    { prefix: "auth/user/", group: "other", owner: "clients" },
    { prefix: "auth/role/", group: "other", owner: "clients" },
    ...[
      "alarm/noSpace",
      "anchorBudgets",
      "attested/",
      "auth/enabled",
      "auth/secret",
      "auth/used/",
      "backup/",
      "clusterVersion",
      "compaction",
      "drop/",
      "lease/checkpoint",
      "memberFormats",
      "privateGrants/",
      "privateLimit/",
      "privateState",
      "protection",
      "restore/",
    ].map((prefix): RowKind => ({ prefix, group: "other", owner: "cluster" })),
  ],
};

/** The internal keys of timers and effects, including an effect's signed transactions. */
export const dutyPrefixes: readonly string[] = rowKinds.system
  .filter(({ group }) => group === "timers" || group === "effects")
  .map(({ prefix }) => prefix);

export function findRowKind(space: SpaceName, key: Bytes): RowKind | null {
  return rowKinds[space].find(({ prefix }) => hasPrefix(key, prefix)) ?? null;
}

/** @param lookup reads internal keys */
export function findOwner(space: SpaceName, row: Row, lookup: (key: Bytes) => Bytes | null): Owner {
  const kind = findRowKind(space, row.key);
  if (kind === null) return "cluster";
  const { prefix, owner, parent } = kind;
  if (parent !== undefined) {
    const key = toBytes(parent(row.key.slice(prefix.length)));
    const value = lookup(key);
    if (value !== null) return findOwner("system", { key, value }, lookup);
  }
  return typeof owner === "string" ? owner : owner(row.key.slice(prefix.length), row);
}

/** Private keys and stored shares name a service as `tables/NAME`. */
export function toStoredName(owner: Owner): string {
  return owner.replace(/^services\//, "tables/");
}

export function fromStoredName(name: string): Owner {
  return name.replace(/^tables\//, "services/") as Owner;
}

export function toPrivatePrefix(tenant: Tenant): Bytes {
  return toBytes(`${privatePrefix}${toStoredName(tenant)}/`);
}

/** The keys of a service's tables that are not private, and have no key of their own. */
export function toServiceKeys(name: string): Interval {
  return prefixInterval(toBytes(`${servicesPrefix}${name}/`));
}

/** Neighbouring keys mostly have the same owner, and a member reads all of them when it starts. */
let lastPrivate: { readonly prefix: Bytes; readonly tenant: Tenant } | null = null;

export function parsePrivateOwner(key: string): Owner {
  if (lastPrivate !== null && hasPrefix(key, lastPrivate.prefix)) return lastPrivate.tenant;
  if (!key.startsWith(privatePrefix)) return "clients";
  const tenant = fromStoredName(key.slice(privatePrefix.length).split("/", 2).join("/"));
  // Releases without private state may have stored any key here.
  if (!isTenant(tenant) || !key.startsWith(toPrivatePrefix(tenant))) return "clients";
  lastPrivate = { prefix: toPrivatePrefix(tenant), tenant };
  return tenant;
}

function parseLeadingService(rest: string): Owner {
  return parseService(/^([^/@]+)/, rest);
}

function parseDutyOwner(_rest: string, { value }: Row): Owner {
  return parseService(/^\{"service":"([^"]+)"/, value ?? "");
}

function parseService(pattern: RegExp, text: string): Owner {
  const owner = `services/${pattern.exec(text)?.[1] ?? ""}`;
  return isTenant(owner) ? owner : "clients";
}
