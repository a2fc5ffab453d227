/** `start --production`, with the commands that a user runs on it. */
import { mkdtemp, readFile, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { get, post } from "../../scripts/clusterAccess/request.ts";
import { runCli, runCliJson, tryCli } from "../support/commandLine.ts";
import { patienceMs } from "../support/patience.ts";

type Started = {
  readonly providers: readonly string[];
  readonly rootPassword: string;
  readonly nodes: readonly { readonly url: string }[];
};

const dataDir = await mkdtemp(join(tmpdir(), "dstack-cluster-"));
const environment = { DSTACK_CLUSTER_DATA_DIR: dataDir };
const cli = (...args: string[]) => runCli(args, environment);
let started: Started;

beforeAll(async () => {
  const basePort = String(await findBasePort(3));
  const args = ["start", "--production", "--faults", "--detach", "--base-port", basePort];
  started = await runCliJson<Started>(args, environment);
});
afterAll(async () => {
  await tryCli(["stop"], environment);
  await rm(dataDir, { recursive: true, force: true });
});

const nodeUrl = (path: string) => `${started.nodes[0]?.url}${path}`;

async function signInStatus(password: string): Promise<number> {
  const credentials = { name: "root", password };
  return (await post(nodeUrl("/v3/auth/authenticate"), credentials, patienceMs)).status;
}

test("the record tells the failure scripts that links can be cut", async () => {
  expect(await readFile(join(dataDir, "cluster.json"), "utf8")).toContain('"faults": true');
});

function callProvider(number: number, method: string, params: readonly unknown[] = []) {
  const call = { jsonrpc: "2.0", id: 1, method, params };
  return post(started.providers[number - 1] ?? "", call, patienceMs);
}

test("the nodes serve TLS, and root signs in with the password that only the user can read", async () => {
  expect(nodeUrl("")).toMatch(/^https:/);
  expect((await get(nodeUrl("/counter?consistency=local"), patienceMs)).status).toBe(401);
  await expect.poll(() => signInStatus(started.rootPassword)).toBe(200);
  const file = join(dataDir, "root-password");
  expect(await readFile(file, "utf8")).toBe(`${started.rootPassword}\n`);
  expect((await stat(file)).mode & 0o077).toBe(0);
});

test("verify reads the chain through the three providers", async () => {
  const { stdout } = await cli("verify", "--root", "dev", "--json");
  expect(started.providers).toHaveLength(3);
  for (const url of started.providers) expect(stdout).toContain(new URL(url).host);
});

test("a provider limits the range of logs, and has no unlocked accounts", async () => {
  const range = [{ fromBlock: "0x0", toBlock: "0xa" }];
  expect((await callProvider(3, "eth_getLogs", range)).text).toContain("range of 10 blocks");
  expect((await callProvider(1, "eth_accounts")).text).toContain("not available");
});

test("an app's program writes a private key", async () => {
  const script = `
    const key = btoa("dstack-cluster/.private/apps/" + process.env.DSTACK_APP_ID + "/a");
    const put = () => fetch(process.env.ETCD_ENDPOINT + "/v3/kv/put", { method: "POST", body: JSON.stringify({ key }) });
    let response = await put();
    while (response.status > 500) response = await put();
    console.log(response.status);`;
  const program = [process.execPath, "--input-type=module", "-e", script];
  expect((await cli("app", "bot", "--role", "private", "--", ...program)).stdout).toBe("200\n");
});

test("one provider fails alone, the members replace their leader without it, and heal restores it", async () => {
  await cli("fault", "provider", "1", "503");
  expect((await callProvider(1, "eth_chainId")).status).toBe(503);
  expect((await callProvider(2, "eth_chainId")).status).toBe(200);
  const asRoot = { ...environment, ETCDCTL_PASSWORD: started.rootPassword };
  await runCli(["backup", join(dataDir, "today.backup"), "--user", "root"], asRoot);
  // The command succeeds only once the members have read from the contract that it names the new leader.
  await cli("fault", "kill", "leader");
  await cli("fault", "heal");
  expect((await callProvider(1, "eth_chainId")).status).toBe(200);
});

test("the next start keeps the shape and the password", async () => {
  await cli("stop");
  const refused = await tryCli(["start", "--no-tls", "--detach"], environment);
  expect(refused.stderr).toContain("the production shape has attested TLS");
  const { stdout } = await cli("start", "--detach");
  expect(stdout).toContain(`root's password ${started.rootPassword}`);
  expect(stdout).toContain(started.providers[2]);
  expect(stdout).not.toContain("do not follow");
  await expect.poll(() => signInStatus(started.rootPassword)).toBe(200);
});
