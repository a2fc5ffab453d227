/** Reads everything that a cluster serves, except for what may differ after a restore onto a new chain. */
import { createHash } from "node:crypto";
import { base64, type Client } from "./client.ts";
import { addresses, longLease, shortLease } from "./fill.ts";

/** The routes that are not compared, by the reason. `*` stands for any ending. */
const differentRoutes = {
  "they describe the members": [
    ...["/status", "/members", "/peers*", "/transactions", "/health", "/attestation", "/metrics"],
    ...["/summary", "/ws/metrics", "/@cluster/tokens/*", "/api/v1/machines", "/api/v1/privacy*"],
    ...[
      "/@cluster/app-compose",
      "/@cluster/effects",
      "/@cluster/holders",
      "/@cluster/logs/*",
      "/wallet-info",
      "/api/dashboard/stats",
      "/api/p2p/stats",
      "/api/betanet/*",
      "/api/privacy/*",
    ],
  ],
  "the log is new, and other members sign it": ["/log", "/receipts/*", "/proof"],
  "they are about this cluster's own backups": ["/@cluster/backup*"],
  "it counts the members' records and the new chain's events too": ["/@cluster/shares"],
  "the keys derive from the app's key": ["/api/v1/jobs/env-key", "/api/v1/deployments/env-key"],
  "they ask the members' containers": [
    "/api/v1/deployments/{name}/output",
    "/api/v1/deployments/{name}/evidence",
  ],
  "they show the new chain": [
    ...["/api/v1/events/summary/stats", "/api/v1/events/blocks/*", "/api/v1/events/transactions/*"],
    ...["/api/v1/events/sources", "/api/v1/governance*", "/api/tokenomics/*"],
  ],
};

/** The fields that are left out of the responses of some routes. */
const differentFields: readonly { routes: RegExp; fields: readonly string[]; reason: string }[] = [
  {
    routes: /^\/counter|^etcd/,
    fields: ["header", "term", "index", "ageMs", "instance_id", "is_leader"],
    reason: "they name the member that responds, and its position in the new log",
  },
  { routes: /^etcd lease/, fields: ["TTL"], reason: "a lease gets its full TTL again" },
  {
    routes: /^etcd auth\/status/,
    fields: ["authRevision"],
    reason: "it counts the changes of this cluster's internal keys",
  },
  { routes: /content/, fields: ["holders"], reason: "other members hold the files" },
  {
    routes: /jobs/,
    fields: ["chain", "former"],
    reason: "a funded job's book is on the old chain",
  },
  { routes: /overview|stats/, fields: ["oldestMs"], reason: "time has passed" },
];

/** The funded job gets another id, which all rows but the list of the cluster's events follow. */
const renameJob = (text: string): string => text.replaceAll('"c1"', '"j1"');

const etcdReads: readonly (readonly [path: string, body: object])[] = [
  ["kv/range", { key: base64("app/"), range_end: base64("app0") }],
  ["kv/range", { key: base64("dstack-cluster/courier/"), range_end: base64("dstack-cluster/d") }],
  ["kv/txn", { compare: [{ key: base64("app/versions"), target: "VERSION", version: 3 }] }],
  ["lease/leases", {}],
  ["lease/timetolive", { ID: longLease, keys: true }],
  ["maintenance/alarm", {}],
  ["auth/status", {}],
  ["auth/user/list", {}],
  ["auth/user/get", { name: "ann" }],
  ["auth/role/list", {}],
  ["auth/role/get", { role: "ann" }],
];

/** @returns the responses by route. A route that is new, and neither succeeds nor is listed above, throws */
export async function readResponses(client: Client, cid: string): Promise<Record<string, unknown>> {
  type Index = {
    readonly endpoints: readonly { readonly method: string; readonly path: string }[];
  };
  const { endpoints } = await client.call<Index>("GET /");
  const responses: Record<string, unknown> = {};
  for (const { method, path } of endpoints) {
    if (method !== "GET" || isDifferent(path)) continue;
    responses[path] = normalize(path, await client.call(`GET ${toSamplePath(path, cid)}`));
  }
  for (const [path, body] of etcdReads) {
    const name = `etcd ${path} ${JSON.stringify(body)}`;
    responses[name] = normalize(name, await client.etcd(path, body));
  }
  return responses;
}

function isDifferent(path: string): boolean {
  return Object.values(differentRoutes)
    .flat()
    .some((route) => (route.endsWith("*") ? path.startsWith(route.slice(0, -1)) : path === route));
}

function toSamplePath(path: string, cid: string): string {
  // The other events are those of the chain.
  if (path === "/api/v1/events") return `${path}?source=cluster`;
  return path
    .replace("sources/{name}", "sources/staking")
    .replace("docs/{file}", "docs/swagger-ui.css")
    .replace("console/{file}", "console/app.js")
    .replace("devices/{address}", `devices/${addresses.device}`)
    .replace("{address}", addresses.worker)
    .replace("{name}", "sample")
    .replace("{id}", "j2")
    .replace("{cid}", cid);
}

/** Leaves out the lease of the clients that write during the backup, and a deployment's history from the restore on. */
function withoutLaterRows(rows: readonly { ID?: string; text?: string }[]): readonly unknown[] {
  const end = rows.findIndex((row) => row?.text === "the cluster was restored from a backup");
  return rows.slice(0, end === -1 ? undefined : end).filter((row) => row?.ID !== shortLease);
}

function normalize(route: string, response: unknown): unknown {
  const ignored = differentFields.flatMap(({ routes, fields }) =>
    routes.test(route) ? fields : [],
  );
  const text = JSON.stringify(response, (name, value: unknown) => {
    if (ignored.includes(name)) return undefined;
    if (Array.isArray(value)) return withoutLaterRows(value);
    const isLong = typeof value === "string" && value.length > 2_000;
    return isLong ? createHash("sha256").update(value).digest("hex") : value;
  });
  return JSON.parse(renameJob(text));
}
