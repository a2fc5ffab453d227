/** Patroni and PostgreSQL from Debian's packages, which keep their leader's lock in this cluster. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { call } from "../../../scripts/lab/bench/gateway.ts";
import { startFaultCluster } from "../../scripts/lab/faults/faultCluster.ts";
import { runScript } from "../../scripts/local/start/command.ts";
import { runCli } from "../../support/commandLine.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { startDatabases, startLoad, waitUntilReplicated } from "./databaseLoad.ts";
import { findPrograms } from "./databases.ts";
import { startReplacement } from "./replacement.ts";

const programs = findPrograms();
const patience = { timeout: 90_000, interval: 200 };
const patroni = { username: "patroni", password: "of the databases" };
const rootLogin = { ETCDCTL_PASSWORD: "of the store" };

test("a Patroni database fails over and survives a restore, with one primary and no lost writes", {
  timeout: 600_000,
}, async ({ skip }) => {
  if (typeof programs === "string") return skip(programs);
  const basePort = await findBasePort(3);
  const { fault, place } = await startFaultCluster(basePort, "--faults");
  const urls = [0, 1, 2].map((position) => `http://127.0.0.1:${basePort + position}`);
  const [url = ""] = urls;
  await enablePermissions(url);
  const hosts = urls.map((each) => new URL(each).host);
  const databases = await startDatabases(programs, basePort, () => ({ hosts, ...patroni }));
  const { all, query } = databases;
  await waitUntilReplicated(databases);
  await query("create table orders (number int primary key)");
  const load = startLoad(databases);
  const primary = async () => {
    const isPrimary = await Promise.all(all.map((each) => each.isPrimary()));
    return all[isPrimary.indexOf(true)];
  };

  await fault("kill", "leader");
  await load.more();
  await fault("heal");

  const first = await primary();
  await first?.kill();
  await expect
    .poll(async () => (await primary())?.name ?? first?.name, patience)
    .not.toBe(first?.name);
  await load.more();
  first?.start();
  await waitUntilReplicated(databases);
  const file = join(temporaryFolder(), "backup");
  await runCli(["backup", file, "--url", url, "--user", "root"], rootLogin);

  await fault("partition", "leader");
  await load.more();
  const second = await primary();
  expect(second).not.toBe(first);
  await second?.kill();
  await expect.poll(async () => (await primary())?.name, patience).toBe(first?.name);
  await load.more();
  // Each promotion begins a timeline. There were two, because two primaries ended.
  expect(await query("select left(pg_walfile_name(pg_current_wal_lsn()), 8)")).toBe("00000003");

  // The backup names the second database as the primary, which is a standby by now.
  second?.start();
  const replacement = await startReplacement();
  await waitUntilReplicated(databases);
  await runScript("stop", ["--data-dir", place.dataDir]);
  await runCli(["restore", file, "--data-dir", replacement.dataDir]);
  const ask = await signIn(replacement.url);
  const [leaderKey, syncKey] = ["leader", "sync"].map((name) => ({
    key: btoa(`/service/shop/${name}`),
  }));
  for (const key of [leaderKey, syncKey])
    expect(await ask("deleterange", key)).toMatchObject({ deleted: "1" });
  await replacement.takeOver(urls);
  await expect.poll(() => ask("range", leaderKey), patience).toHaveProperty("kvs");
  await load.more();
  await waitUntilReplicated(databases);

  const { acknowledged, twoPrimaries } = await load.stop();
  const stored = new Set((await query("select number from orders")).split("\n").map(Number));
  expect(acknowledged.filter((number) => !stored.has(number))).toEqual([]);
  expect(twoPrimaries).toBe(0);
});

/** @returns a function that makes a call of the key-value API as Patroni's user */
async function signIn(url: string) {
  const login = { name: patroni.username, password: patroni.password };
  const { token } = (await call(url, "auth/authenticate", login)) as { token: string };
  return async (method: string, request: unknown) => {
    const init = {
      method: "POST",
      headers: { authorization: token },
      body: JSON.stringify(request),
    };
    return await (await fetch(`${url}/v3/kv/${method}`, init)).json();
  };
}

/** Permissions as in a CVM: Patroni may do only what it needs. */
async function enablePermissions(url: string): Promise<void> {
  const ask = (path: string, request: object) =>
    call(url, `auth/${path}`, request, patience.timeout);
  const { username: name, password } = patroni;
  const [key, range_end] = ["/service/", "/service0"].map((text) => btoa(text));
  await ask("role/add", { name });
  await ask("role/grant", { name, perm: { permType: "READWRITE", key, range_end } });
  await ask("user/add", { name, password });
  await ask("user/grant", { user: name, role: name });
  await ask("user/add", { name: "root", password: rootLogin.ETCDCTL_PASSWORD });
  await ask("user/grant", { user: "root", role: "root" });
  await ask("enable", {});
}
