/** Two attested apps and a service with a private table, on a cluster without consensus. */
import { readResult, toCallCommand, toRequest } from "../../node/src/framework/command.ts";
import { service, table, z } from "../../node/src/framework/service.ts";
import { base64 } from "../node/http/etcd/client.ts";
import {
  type BackupCluster,
  type BackupClusterOptions,
  createBackupCluster,
} from "./backupCluster.ts";

/** Every private name and value in these tests contains it. */
export const mark = "SECRET";

const appId = "a".repeat(40);
export const app = `${appId}/${"1".repeat(64)}`;
export const upgradedApp = `${appId}/${"2".repeat(64)}`;
/** The contract does not grant this code of the app anything. */
export const otherCode = `${appId}/${"3".repeat(64)}`;
export const otherApp = `${"b".repeat(40)}/${"1".repeat(64)}`;
export const owner = `0x${"0f".repeat(20)}`;
export const appOwner = `apps/${appId}`;
export const prefix = `dstack-cluster/.private/${appOwner}/`;

export const vault = service("vault", {
  items: table(z.string(), { private: true }),
  counts: table(z.int()),
});
const expire = vault.timer("expire", z.string(), (c) => void c.items.delete(c.input));
vault.command("PUT /items/:id", { open: true, body: z.string() }, (c) => {
  c.items.set(c.params.id, c.body);
  c.counts.set("items", c.items.size);
  c.at(c.now + 60_000, expire, c.params.id);
  return { stored: c.body };
});
vault.command("POST /items/:id/fail", { open: true }, (c) => {
  throw new TypeError(`cannot use ${c.items.get(c.params.id)}`);
});

const contractRoles = (name: string): readonly string[] => {
  if (name === owner) return ["root"];
  return [app, upgradedApp, otherApp].includes(name) ? ["private"] : [];
};

export function createPrivateCluster(options: BackupClusterOptions = {}): BackupCluster {
  return createBackupCluster({ contractRoles, services: [vault], ...options });
}

export function callVault(
  { commit }: BackupCluster,
  route: string,
  {
    id,
    body,
    idempotencyKey = null,
  }: { id: string; body?: string; idempotencyKey?: string | null },
) {
  const command = toCallCommand(route, { params: { id }, query: undefined, body });
  return readResult(commit(toRequest(vault, command, { caller: null, idempotencyKey })).result);
}

export function put(key: string, value: string, lease = "0") {
  return { key: base64(key), value: base64(value), lease };
}

/** The range of all keys that begin with `start`, which must end in a slash. */
export function below(start: string) {
  return { key: base64(start), range_end: base64(`${start.slice(0, -1)}0`) };
}

/** Writes private keys of each kind, between public ones. The app's lease has the id 7. */
export async function plantMarks(cluster: BackupCluster): Promise<void> {
  await cluster.ask("lease/grant", { ID: "7", TTL: "30" }, app);
  await cluster.ask("kv/put", put(`${prefix}${mark}-name`, `${mark}-value`), app);
  callVault(cluster, "PUT /items/:id", {
    id: `${mark}-id`,
    body: `${mark}-row`,
    idempotencyKey: mark,
  });
  await cluster.ask("kv/put", put("public", "1"), owner);
  await cluster.ask("kv/put", put(`${prefix}${mark}-lock`, `${mark}-holder`, "7"), app);
}

export function listPrivate({ list }: BackupCluster) {
  return list("data").filter(({ key }) => key.startsWith("dstack-cluster/.private/"));
}
