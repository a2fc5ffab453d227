/** `app` gives a program an identity of its own, and an unchanged etcd client keeps working behind it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { request } from "node:https";
import { Etcd3 } from "etcd3";
import { expect, onTestFinished, test, vi } from "vitest";
import { readResponseBody, waitForResponse } from "../../../node/src/lib/httpResponse.ts";
import { get } from "../../../scripts/clusterAccess/request.ts";
import { useCluster } from "../../support/cluster.ts";
import { program, tryCli } from "../../support/commandLine.ts";
import { patienceMs } from "../../support/patience.ts";

const patience = { timeout: patienceMs, interval: 100 };
const cluster = useCluster({ tls: true });
const appArgs = (name: string) => ["app", name, "--data-dir", cluster.layout.dataDir];
/** Names stay the same across releases, because an app's private keys depend on them. */
const botId = "e583e47afdf30ac88a82d0d57ce233617d10d349";

async function startReplica() {
  const replica = spawn(process.execPath, [program, ...appArgs("bot"), "--role", "bot", "--json"]);
  const exited = once(replica, "exit");
  onTestFinished(async () => {
    replica.kill();
    expect(await exited).toEqual([0, null]);
  });
  const [output] = await once(replica.stdout, "data");
  const { url, appId } = JSON.parse(String(output)) as { url: string; appId: string };
  const etcd = new Etcd3({ hosts: url });
  onTestFinished(() => etcd.close());
  return { etcd, appId };
}

async function callAuth(path: string, body: object, authorization = "") {
  const options = { method: "POST", headers: { authorization }, rejectUnauthorized: false };
  const outgoing = request(`${cluster.nodes[0]?.url}/v3/auth/${path}`, options);
  const response = await waitForResponse(outgoing.end(JSON.stringify(body)));
  const text = (await readResponseBody(response, 65_536)).toString();
  expect(response.statusCode, text).toBe(200);
  return JSON.parse(text) as { token?: string };
}

async function findLeader(): Promise<number> {
  const statuses = await Promise.all(
    cluster.nodes.map(({ url }) => get(`${url}/status`, patienceMs)),
  );
  const position = statuses.findIndex(({ text }) => JSON.parse(text).role === "leader");
  expect(position).not.toBe(-1);
  return position;
}

test("a program gets its app's variables and signals, and its exit code is the command's", async () => {
  const script = `process.on("SIGTERM", () => process.exit(7));
    fetch(process.env.ETCD_ENDPOINT + "/v3/kv/put", { method: "POST", body: '{"key": "YQ=="}' })
      .then(({ status }) => console.log(status, process.env.DSTACK_APP_ID, process.argv[1]))
      .then(() => process.kill(process.ppid, "SIGTERM"));
    setInterval(() => {}, 1000);`;
  const command = [process.execPath, "-e", script, "--", "--json"];
  const { code, stdout } = await tryCli([...appArgs("shop"), "--", ...command]);
  expect(stdout).toMatch(/^200 [0-9a-f]{40} --json\n$/);
  expect(stdout).not.toContain(botId);
  expect(code).toBe(7);
});

test("two replicas keep a lease, a lock and a watch through a new root password and a killed leader", async () => {
  const [first, second] = await Promise.all([startReplica(), startReplica()]);
  expect([first.appId, second.appId]).toEqual([botId, botId]);
  await callAuth("user/add", { name: "root", password: "old" });
  await callAuth("user/grant", { user: "root", role: "root" });
  await callAuth("role/add", { name: "bot" });
  const perm = { permType: "READWRITE", key: btoa("bot/"), range_end: btoa("bot0") };
  await callAuth("role/grant", { name: "bot", perm });
  await callAuth("enable", {});

  const seen: string[] = [];
  const watcher = await first.etcd.watch().key("bot/news").create();
  watcher.on("put", ({ value }) => seen.push(value.toString()));
  const lock = await first.etcd.lock("bot/leader").ttl(60).acquire();
  const lease = await lock.leaseId();
  async function expectWorking(news: string): Promise<void> {
    // A write whose connection is closed fails, and the program repeats it.
    const put = () => second.etcd.put("bot/news").value(news).exec();
    await expect.poll(put, patience).toHaveProperty("header");
    await expect.poll(() => seen, patience).toContain(news);
    const holder = async () => (await first.etcd.get("bot/leader").exec()).kvs[0]?.lease;
    await expect.poll(holder, patience).toBe(lease);
  }
  await expectWorking("at first");

  const { token } = await callAuth("authenticate", { name: "root", password: "old" });
  await callAuth("user/changepw", { name: "root", password: "new" }, token);
  await expectWorking("after the new password");
  await cluster.kill(await vi.waitFor(findLeader, patience), "SIGKILL");
  await expectWorking("after the election");
  await expect(second.etcd.put("stock").value("1").exec()).rejects.toThrow("permission denied");
});
