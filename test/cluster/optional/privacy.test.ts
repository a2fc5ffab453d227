/** Oblivious requests on a real cluster, and what each member's host could see of them. */
import { randomBytes, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { type RequestOptions, request } from "node:http";
import { pino } from "pino";
import { expect, onTestFinished, test, vi } from "vitest";
import { type ClientOptions, createClient } from "../../../node/client/index.ts";
import { signText } from "../../../node/src/chain/signed/signatures.ts";
import { memberWord } from "../../../node/src/framework/memberWord.ts";
import type { Wallet } from "../../../node/src/runtime/attestation.ts";
import { type KeyStatement, keyStatementText } from "../../../node/src/sealed/keyStatement.ts";
import type { counter } from "../../../node/src/services/counter/index.ts";
import type { flags } from "../../../node/src/services/flags/index.ts";
import { openEnclave } from "../../../node/src/tee/own/enclave.ts";
import { createWallet } from "../../../node/src/tee/own/wallet.ts";
import { attestationRoot, guestSocket } from "../../../scripts/clusterAccess/layout.ts";
import { getPccsPort } from "../../../scripts/clusterAccess/ports.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import { checkKeysBy } from "../../../scripts/verify/receipts/library.ts";
import { noBrowser } from "../../support/browser.ts";
import { getJson } from "../../support/clients.ts";
import { useCluster } from "../../support/cluster.ts";
import { runExample } from "../../support/example.ts";
import { readPage } from "../../support/manual.ts";
import { isInMemory } from "../../support/memory.ts";
import { openPage } from "../browser.ts";

type Relay = {
  readonly member: string;
  readonly endpoint: string;
  readonly relayed: number;
  readonly answered: number;
};

/** An address that no other client has: all of 127.0.0.0/8 is this machine. */
const clientAddress = "127.0.91.17";
const cluster = useCluster();

/** A request as the member's host sees it over plain HTTP. */
type ObservedRequest = { readonly to: string; readonly path: string; readonly all: string };

/** @param from the client's address */
function createObservedClient(
  seen: ObservedRequest[],
  options: Partial<ClientOptions> = {},
  from: string | undefined = undefined,
) {
  const members = cluster.nodes.map(({ url }) => url);
  const fetch = async (url: unknown, init: RequestInit = {}): Promise<Response> => {
    const { origin, pathname } = new URL(String(url));
    const body = Buffer.from((init.body ?? "") as Uint8Array);
    const headers = Object.fromEntries(new Headers(init.headers));
    const all = `${url} ${JSON.stringify(headers)} ${body.toString("latin1")}`;
    seen.push({ to: origin, path: pathname, all });
    return send(String(url), { method: init.method ?? "GET", headers, localAddress: from }, body);
  };
  const defaults = { members, oblivious: true, fetch: fetch as typeof globalThis.fetch };
  return createClient({ ...defaults, ...options });
}

function send(url: string, options: RequestOptions, body: Buffer) {
  return new Promise<Response>((resolve, reject) => {
    const sent = request(url, options, async (response) => {
      const pieces = await response.toArray().catch(reject);
      const type = response.headers["content-type"] ?? "";
      const init = { status: response.statusCode ?? 0, headers: { "content-type": type } };
      if (pieces) resolve(new Response(Buffer.concat(pieces), init));
    });
    sent.on("error", reject).end(body);
  });
}

const relays = () => getJson<readonly Relay[]>(`${cluster.nodes[0]?.url}/api/v1/privacy/relays`);

const keysAt = (url = "") =>
  getJson<{ readonly keys: readonly KeyStatement[] }>(`${url}/api/v1/privacy/keys`);

/** The members that relayed and answered the newest call. */
async function findRoles(seen: readonly ObservedRequest[]) {
  const { to, path } = seen.findLast((each) => each.path.includes("/relay/")) ?? expect.fail();
  const gateway = (await relays()).find(({ member }) => path.endsWith(member));
  return { relay: to, gateway: gateway?.endpoint ?? expect.fail() };
}

test("an oblivious request is relayed by one member and handled by another, and counted in the metrics of both", async () => {
  // A cluster serves once its followers reach the leader, but a relay needs its own channel to the gateway.
  const allHealthy = cluster.nodes.map(() => ({ isHealthy: true }));
  for (const { url } of cluster.nodes)
    await expect.poll(() => getJson(`${url}/api/v1/privacy/relays`)).toMatchObject(allHealthy);
  const seen: ObservedRequest[] = [];
  const client = createObservedClient(seen).service<typeof counter>();
  expect(await client.call("POST /increment", { body: { by: 3 } })).toMatchObject({ value: 3 });
  const { relay, gateway } = await findRoles(seen);
  expect(relay).not.toBe(gateway);
  expect(seen.map(({ to }) => to)).not.toContain(gateway);
  for (const { all } of seen) expect(all).not.toContain("increment");
  const counts = (await relays()).map(
    ({ endpoint, ...statement }) => [endpoint, statement] as const,
  );
  expect(Object.fromEntries(counts)).toMatchObject({
    [relay]: { isHealthy: true, relayed: 1, answered: 0 },
    [gateway]: { isHealthy: true, relayed: 0, answered: 1 },
  });
});

test("the relay's memory never contains the request path, and the gateway's memory never contains the client's address", async ({
  skip,
}) => {
  const getPid = (url: string) =>
    cluster.nodes.find((node) => node.url === url)?.pid() ?? expect.fail();
  const memory = `/proc/${cluster.nodes[0]?.pid()}/mem`;
  if (!(await isReadable(memory))) return skip(`${memory} cannot be read`);
  // Makes the same member answer all of its calls.
  vi.spyOn(Math, "random").mockReturnValue(0);
  onTestFinished(() => void vi.restoreAllMocks());
  const seen: ObservedRequest[] = [];
  const client = createObservedClient(seen, {}, clientAddress).service<typeof flags>();
  const name = `secret-${randomUUID()}`;
  const getFlag = () => client.call("GET /flags/:name", { params: { name } });
  await expect(getFlag()).rejects.toMatchObject({ code: "flag.unknown", problem: { name } });
  const { relay, gateway } = await findRoles(seen);
  const has = async (url: string, text: string) => {
    await getFlag().catch(() => undefined);
    return isInMemory(getPid(url), text);
  };
  await expect.poll(() => has(gateway, name)).toBe(true);
  await expect.poll(() => has(relay, clientAddress)).toBe(true);
  expect(await findRoles(seen)).toEqual({ relay, gateway });
  expect(await has(relay, name)).toBe(false);
  expect(await has(gateway, clientAddress)).toBe(false);
});

/** Checks keys for this cluster, where the simulator replaces Intel. */
function createKeyCheck() {
  const { socketDir = "", basePort = 0 } = readRecord(cluster.layout.record) ?? {};
  const root = readFileSync(attestationRoot(socketDir), "utf8");
  const pccs = `http://127.0.0.1:${getPccsPort(basePort)}`;
  return checkKeysBy({ rpc: cluster.rpcUrl, contract: cluster.deployment.contract, root, pccs });
}

test("an oblivious call fails immediately if no member verifies under the given attestation root", async () => {
  const check = checkKeysBy({ rpc: cluster.rpcUrl, contract: cluster.deployment.contract });
  const options = { oblivious: { check }, timeoutMs: 86_400_000 };
  const call = createObservedClient([], options).service<typeof counter>().call("GET /counter");
  await expect(call).rejects.toThrow(/^no member can be called: .*chain of trust/);
});

test("a gateway key with a signature and a quote is accepted without confirmation from another member", async () => {
  const seen: ObservedRequest[] = [];
  const check = createKeyCheck();
  const client = createObservedClient(seen, { oblivious: { check } }).service<typeof counter>();
  expect(await client.call("GET /counter")).toMatchObject({ value: 3 });
  expect(new Set(seen.filter(({ path }) => path !== "/members").map(({ to }) => to)).size).toBe(1);
});

test("a relay that substitutes its own key for a member's is detected", async () => {
  const check = createKeyCheck();
  const [relay = "", other = ""] = cluster.nodes.map(({ url }) => url);
  const { keys } = await keysAt(relay);
  const statement = keys.find(({ endpoint }) => endpoint === other) ?? expect.fail();
  await check(statement, relay);
  await expect(check(statement, other)).rejects.toThrow("it is the relay's");
  const elsewhere = other.replace("127.0.0.1", "localhost");
  await expect(check(statement, elsewhere)).rejects.toThrow("the contract lists no member at");

  const config = statement.config.replace(/^../, "ff");
  await expect(check({ ...statement, config }, relay)).rejects.toThrow(
    "expected that member's signature",
  );
  const { chainId, contract } = cluster.deployment;
  const signedBy = (wallet: Wallet, member: string) => {
    const word = keyStatementText({ chainId, contract: contract.toLowerCase(), member, config });
    return {
      ...statement,
      member,
      config,
      signature: signText(wallet, memberWord("privacy", word)),
    };
  };
  const stranger = createWallet(randomBytes(32));
  const foreign = signedBy(stranger, stranger.address);
  await expect(check(foreign, relay)).rejects.toThrow("the contract lists no such member");
  // Even with a stolen wallet, nobody has a machine that vouches for another key.
  const { socketDir = "" } = readRecord(cluster.layout.record) ?? {};
  const stolen = await openEnclave({
    endpoint: guestSocket(socketDir, cluster.nodes[1]?.name ?? ""),
    log: pino({ level: "silent" }),
  });
  const forged = signedBy(stolen.wallet, statement.member);
  await expect(check(forged, relay)).rejects.toThrow("its quote attests a different statement");
});

test("a member's own web page makes oblivious calls", async ({ skip }) => {
  if (noBrowser !== null) return skip(noBrowser);
  const { page, origin } = await openPage();
  await page.goto(`${cluster.nodes[1]?.url}/status`);
  const members = JSON.stringify(cluster.nodes.map(({ url }) => url));
  const raised = await page.evaluate(`(async () => {
    const { createClient } = await import("${origin}/client/index.js");
    const client = createClient({ members: ${members}, oblivious: true }).service();
    return client.call("POST /increment", { body: { by: 4 } });
  })()`);
  expect(raised).toMatchObject({ value: 7 });
});

test("the example of the documentation runs as it is written", async () => {
  const { basePort = 0 } = readRecord(cluster.layout.record) ?? {};
  const guide = readPage("docs/build/http.md", "Oblivious requests");
  const printed = await runExample(guide, basePort, (text) =>
    text.replace(".cluster/", `${cluster.layout.dataDir}/`),
  );
  expect(printed.match(/\bvalue: \d+/g)).toHaveLength(2);
});

test("with one of three members down, the other two relay for each other if the client verifies their keys", async () => {
  const { url = "" } = cluster.nodes[2] ?? {};
  const seen: ObservedRequest[] = [];
  const checking = createObservedClient(seen, { oblivious: { check: createKeyCheck() } });
  await checking.service<typeof counter>().call("GET /counter");
  await cluster.kill(2, "SIGKILL");
  for (let nth = 0; nth < 5; nth += 1) {
    await checking.service<typeof counter>().call("POST /increment");
    const { relay, gateway } = await findRoles(seen);
    expect(new Set([relay, gateway, url]).size).toBe(3);
  }
  const believing = createObservedClient([]).service<typeof counter>();
  const call = believing.call("GET /counter", { timeoutMs: 5_000 });
  await expect(call).rejects.toThrow("expected three reachable members, or a `check`");
});

/** Tries to open the file: its mode may allow reading while the kernel does not. */
const isReadable = (path: string): Promise<boolean> =>
  open(path).then(
    (file) => file.close().then(() => true),
    () => false,
  );
