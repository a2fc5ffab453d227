/** Sets up a cluster that has all markers, and the callers who search it. */
import { join } from "node:path";
import { vi } from "vitest";
import { publicOffset } from "../../../scripts/clusterAccess/ports.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import type { ClusterOptions } from "../../../scripts/local/context.ts";
import { setProvider } from "../../support/cluster.ts";
import { patience } from "../../support/patience.ts";
import { listRoutes, type Route, type Values } from "./crawlHttp.ts";
import { type Caller, callJson } from "./exchange.ts";
import { markers } from "./markers.ts";
import {
  addUser,
  plantInApp,
  plantInServices,
  plantInStore,
  plantUpload,
  plantWithCommands,
  signIn,
  toPrefixEnd,
} from "./plant.ts";
import { publicRoutes } from "./services.ts";

export type Scene = {
  readonly root: Caller;
  /** The owner of the private keys. */
  readonly app: Caller;
  readonly stranger: Caller;
  /** The callers that have written no marker, including the stranger. */
  readonly outsiders: readonly Caller[];
  readonly routes: readonly Route[];
  readonly values: Values;
  readonly etcdKeys: readonly string[];
};

export const clusterOptions: Partial<ClusterOptions> = {
  production: true,
  nodeEnvironment: {
    SERVICES: join(import.meta.dirname, "services.ts"),
    PUBLIC_ROUTES: publicRoutes.join(),
    SITES: "https://page.example",
    RPC_KEYS: markers.rpcKey,
  },
  // The last of the three endpoints gets the key.
  adaptNode: (_, command) => {
    const { RPC_URLS: urls } = command.env ?? {};
    return { ...command, env: { ...command.env, RPC_URLS: `${urls}/{key}` } };
  },
};

export async function setUpScene(cluster: Cluster): Promise<Scene> {
  const urls = cluster.nodes.map(({ url }) => url);
  const stranger = { name: "stranger", urls };
  const visitor = {
    name: "public port",
    urls: urls.map((url) => `http://127.0.0.1:${Number(new URL(url).port) + publicOffset}`),
    isHttp1Only: true,
  };
  const page = { ...visitor, name: "page", isSealed: true };
  const root = await signIn(urls, "root", cluster.rootPassword);
  const [sidecar, otherSidecar] = await Promise.all([
    cluster.startSidecar({ number: 1, app: "shop", roles: [] }),
    cluster.startSidecar({ number: 2, app: "other", roles: [] }),
  ]);
  const app = { name: "app", urls: [sidecar.url] };
  const author = await addUser(
    root,
    { name: markers.userName, role: markers.roleName, password: markers.password },
    ["team/", `${markers.grantedPrefix}/`, "dstack-cluster/"],
  );
  const addOutsider = (name: string, prefix: string) =>
    addUser(root, { name, role: name, password: "a password" }, [prefix]);
  const outsiders = [
    stranger,
    visitor,
    page,
    await addOutsider("neighbour", "other/"),
    // The prefix of the service's permission also covers the keys of its tables.
    await addOutsider("clerk", "dstack-cluster/shop"),
    { name: "other app", urls: [otherSidecar.url] },
  ];
  await waitAtEach(visitor, "GET /health");
  await plantInStore(author);
  await plantInApp(app);
  await plantInServices(author, [visitor, page]);
  const cid = await plantUpload(root);
  await plantWithCommands(cluster, sidecar.url, root.token);
  // This gives the members a reason to report on the endpoint that has the key.
  await setProvider(cluster, 3, "503");
  const routes = await listRoutes(stranger);
  return { root, app, stranger, outsiders, routes, ...(await collectValues(root, app, cid)) };
}

async function waitAtEach(caller: Caller, route: string): Promise<void> {
  for (const url of caller.urls)
    await vi.waitFor(() => callJson({ ...caller, urls: [url] }, route), patience);
}

/** The callers get more to go on than they could guess: every index of the log, and every key that root sees. */
async function collectValues(root: Caller, app: Caller, cid: string) {
  const keys = [...(await listKeys(root, "team/")), ...(await listKeys(root, "dstack-cluster/"))];
  const { commitIndex } = await callJson<{ commitIndex: number }>(root, "GET /status");
  await waitAtEach(root, `GET /receipts/${commitIndex}`);
  const members = await callJson<{ wallet: string }[]>(root, "GET /members");
  const wallets = members.map(({ wallet }) => wallet);
  const { prefix } = await callJson<{ prefix: string }>(app, "GET /@cluster/private");
  const tables = keys.flatMap((key) => /^dstack-cluster\/shop\/\w+\/?/.exec(key) ?? []);
  const etcdKeys = [
    ...["team/", "team/settings", "other/", "dstack-cluster/", "dstack-cluster/shop"],
    ...["dstack-cluster/.private/", "dstack-cluster/.private/services/auction/", prefix],
    ...new Set(tables),
  ];
  const values: Values = {
    byName: {
      index: Array.from({ length: commitIndex }, (_, position) => String(position + 1)),
      // A proof that a key is absent could name its neighbours.
      key: [...keys, ...etcdKeys, `${prefix}team/settings`].map(encodeURIComponent),
      from: ["1&limit=1000"],
      consistency: ["uncommitted"],
      member: wallets,
      cid: [cid],
    },
    ids: ["1", "c1", "db", markers.flagName, ...wallets.slice(0, 1)],
  };
  return { values, etcdKeys };
}

async function listKeys(root: Caller, prefix: string): Promise<readonly string[]> {
  const range = { key: btoa(prefix), range_end: btoa(toPrefixEnd(prefix)), keys_only: true };
  const { kvs } = await callJson<{ kvs: { key: string }[] }>(root, "POST /v3/kv/range", range);
  return kvs.map(({ key }) => atob(key));
}
