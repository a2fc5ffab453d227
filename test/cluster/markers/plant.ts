/** Writes the markers, as root, a user, an app and a caller without a login would. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import { runInProcess, tryInProcess } from "../../support/inProcess.ts";
import { type Caller, callJson, sendHttp } from "./exchange.ts";
import { leaseId, markers } from "./markers.ts";

const image = `shop@sha256:${"ab".repeat(32)}`;

export async function signIn(urls: readonly string[], name: string, password: string | null) {
  const { token } = await callJson<{ token: string }>(
    { name, urls },
    "POST /v3/auth/authenticate",
    {
      name,
      password,
    },
  );
  return { name, urls, token };
}

/** Creates a user as docs/build/users.md does, whose role may read and write under these prefixes. */
export async function addUser(
  root: Caller,
  user: { readonly name: string; readonly role: string; readonly password: string },
  prefixes: readonly string[],
): Promise<Caller> {
  const { name, role, password } = user;
  await callJson(root, "POST /v3/auth/role/add", { name: role });
  for (const prefix of prefixes) {
    const perm = { permType: "READWRITE", key: btoa(prefix), range_end: btoa(toPrefixEnd(prefix)) };
    await callJson(root, "POST /v3/auth/role/grant", { name: role, perm });
  }
  await callJson(root, "POST /v3/auth/user/add", { name, password });
  await callJson(root, "POST /v3/auth/user/grant", { user: name, role });
  return signIn(root.urls, name, password);
}

export function toPrefixEnd(prefix: string): string {
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}

function put(caller: Caller, key: string, value: string) {
  return callJson(caller, "POST /v3/kv/put", { key: btoa(key), value: btoa(value) });
}

export async function plantInStore(user: Caller): Promise<void> {
  await put(user, `team/${markers.keyName}@example.com`, "1");
  await put(user, "team/settings", markers.oldValue);
  await put(user, "team/settings", markers.value);
  await put(user, "team/large", markers.largeValue.padStart(100_000, "."));
  await put(user, `team/${markers.deletedKeyName}`, "1");
  await callJson(user, "POST /v3/kv/deleterange", { key: btoa(`team/${markers.deletedKeyName}`) });
  await expect(put(user, markers.refusedKeyName, "1")).rejects.toThrow("permission denied");
  await callJson(user, "POST /v3/lease/grant", { ID: leaseId, TTL: 3_600 });
  await callJson(user, "POST /v3/lock/lock", {
    name: btoa(`team/${markers.lockName}`),
    lease: leaseId,
  });
  await callJson(user, "POST /v3/election/campaign", {
    name: btoa(`team/${markers.electionName}`),
    value: btoa(markers.electionValue),
    lease: leaseId,
  });
}

export async function plantInApp(app: Caller): Promise<void> {
  await put(app, `team/${markers.privateKeyName}`, "1");
  await put(app, "team/settings", markers.privateValue);
  const { ID } = await callJson<{ ID: string }>(app, "POST /v3/lease/grant", { TTL: 3_600 });
  await callJson(app, "POST /v3/lock/lock", { name: btoa(markers.privateLockName), lease: ID });
}

export async function plantInServices(user: Caller, visitors: readonly Caller[]): Promise<void> {
  const headers = { "x-request-id": markers.requestId, "user-agent": markers.userAgent };
  const send = (route: string, body?: object) => callJson(user, route, body, headers);
  await callJson(
    user,
    `PUT /customers/${markers.rowId}%40example.com?note=${markers.queryString}`,
    { text: markers.row },
    { ...headers, "idempotency-key": markers.idempotencyKey },
  );
  for (const id of [markers.provableRowId, "1"])
    await send(`PUT /prices/${id}`, { text: markers.provableRow });
  await send(`PUT /bids/${markers.privateRowId}`, { text: markers.privateRow });
  await send(`PUT /offers/${markers.indexedRowId}`, { text: markers.indexedValue });
  await send("PUT /offers/last", { text: "zz" });
  await expect(send("PUT /offers/copy", { text: markers.indexedValue })).rejects.toThrow("409");
  await send(`PUT /flags/${markers.flagName}`, { on: true });
  await send("PUT /key", { text: markers.serviceApiKey });
  await send("PUT /settings", { code: markers.response, broken: markers.exception });
  await send("POST /reminders", { secret: markers.timerInput, error: markers.timerError });
  await send("POST /mails", { secret: markers.effectInput, error: markers.effectError });
  await expect(send("POST /broken")).rejects.toThrow("500");
  await expect(send(`POST /${markers.unknownPath}`, {})).rejects.toThrow("404");
  for (const visitor of visitors) {
    await callJson(
      visitor,
      `PUT /seats/${markers.publicRowId}`,
      { text: markers.publicRow },
      headers,
    );
    await callJson(
      visitor,
      "POST /letters",
      { text: markers.anonymousBody },
      {
        ...headers,
        "idempotency-key": `${markers.anonymousIdempotencyKey}-${visitors.indexOf(visitor)}`,
      },
    );
  }
}

/** @returns the file's CID */
export async function plantUpload(root: Caller): Promise<string> {
  const call = { method: "POST", target: "/api/v1/content", body: markers.upload };
  const { status, body } = await sendHttp(root.urls[0] ?? "", root, call);
  expect(status, body).toBe(200);
  return JSON.parse(body).cid;
}

/** Posts the job c1, and runs the Compose service db, with the commands of the guides. @param url a sidecar's */
export async function plantWithCommands(
  cluster: Cluster,
  url: string,
  token: string,
): Promise<void> {
  const { dataDir } = cluster.layout;
  const access = ["--url", url, "--rpc", cluster.rpcUrl, "--token", token];
  access.push("--contract", cluster.deployment.contract);
  const job = ["--image", image, "--command", markers.jobCommand, "--reward", "1"];
  const key = ["--key", join(dataDir, "creator.key")];
  await runInProcess(["job", "post", ...job, "--env", "API_KEY", ...key, ...access], {
    API_KEY: markers.jobSecret,
  });
  const file = join(dataDir, "project.json");
  const db = {
    image,
    command: [markers.containerCommand],
    environment: { POSTGRES_PASSWORD: markers.composeVariable },
  };
  writeFileSync(file, JSON.stringify({ name: "shop", services: { db } }));
  // These members run no containers, so the command stores the service and then gives up waiting.
  const { stdout, stderr } = await tryInProcess([
    "run",
    "--file",
    file,
    "--timeout",
    "1",
    ...access,
  ]);
  const root = { name: "root", urls: [url], token };
  await expect(
    callJson(root, "GET /api/v1/deployments/db"),
    stdout + stderr,
  ).resolves.toBeDefined();
}
