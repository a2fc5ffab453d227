/** Grants by app id, with a whole node, the real contracts, the owner's command and the sidecar. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import * as AbiFunction from "ox/AbiFunction";
import { expect, onTestFinished, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { realAdapters } from "../../../../node/src/startup/adapters.ts";
import { toAnyVersionUser } from "../../../../node/src/stateMachine/etcd/anyVersion.ts";
import { findAppPrefix } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { type AdmissionResult, admit } from "../../../../scripts/clusterAccess/admit.ts";
import { UnavailableError } from "../../../../scripts/clusterAccess/request.ts";
import { anyKey } from "../../../../scripts/clusterAccess/tls.ts";
import { createStandingReader } from "../../../../scripts/connect/obstacles.ts";
import { openSidecar } from "../../../../scripts/connect/sidecar.ts";
import { stuckAtHead } from "../../../../scripts/local/network/stuckProvider.ts";
import { main as workloadCommand } from "../../../../scripts/owner/workload.ts";
import { productionImages } from "../../../../scripts/release/osImages.ts";
import { localVerifyOptions } from "../../../../scripts/verify/verifyOptions.ts";
import { startAnvil } from "../../../support/anvil.ts";
import { deployAppContract } from "../../../support/appContract.ts";
import { deployMembership, transact } from "../../../support/membership.ts";
import { startRpcProxy } from "../../../support/rpcProxy.ts";
import { portOf } from "../../../support/servers.ts";
import { createRequester, toPut } from "./request.ts";
import {
  createTestBed,
  startOwnSimulator,
  until,
  useSimulator,
  writeTemporaryFile,
} from "./testBed.ts";

const members = await useSimulator();
const rootPassword = await hashPassword("secret");
const otherMachine = ["--device", "other", "--os-image-hash", productionImages[0].hash.slice(2)];

async function startChain() {
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const [owner = ""] = await anvil.rpc<readonly string[]>("eth_accounts");
  const membership = await deployMembership(anvil, { ...members, genesisSize: 1 });
  const { contract } = membership;
  for (const [method, entry] of [
    ["addComposeHash", members.composeHash],
    ["addDevice", members.deviceId],
    ["addOsImageHash", members.measurements.osImageHash],
  ] as const) {
    const data = AbiFunction.encodeData(AbiFunction.fromAbi(membershipAbi, method), [`0x${entry}`]);
    await transact(anvil, { from: owner, to: contract, data });
  }
  const options = ["--contract", contract, "--rpc", anvil.url, "--unlocked", owner, "--yes"];
  const workload = async (...args: readonly string[]) =>
    expect(await workloadCommand([...args, ...options])).toMatchObject({ exitCode: 0 });
  return { anvil, membership, contract, workload, app: await deployAppContract(anvil) };
}

async function startCluster(variables: Readonly<Record<string, string>> = {}) {
  const chain = await startChain();
  const { anvil, contract, app } = chain;
  const proxy = await startRpcProxy(anvil.url);
  onTestFinished(() => proxy.stop());
  const bed = createTestBed(members);
  const openChain: typeof realAdapters.openChain = async (options) => {
    await chain.membership.admit([options.wallet.address]);
    return await realAdapters.openChain(options);
  };
  const node = await bed.serve(
    {
      RPC_URLS: proxy.url,
      CONTRACT_ADDRESS: contract,
      CONFIRMATIONS: "1",
      TLS: "attested",
      ROOT_PASSWORD: rootPassword,
      ...variables,
    },
    { adapters: { openChain } },
  );
  const { endpoint } = node.config;
  const secret = toPut(`${findAppPrefix(toAnyVersionUser(app.appId))}secret`, "s");

  async function boot(name: string, args: readonly string[] = []) {
    const file = writeTemporaryFile(JSON.stringify({ name }));
    const {
      composeHash,
      sockets: [agent],
    } = await startOwnSimulator({ args: ["--app-id", app.appId, "--app-compose", file, ...args] });
    const signIn = () => admit(new URL(endpoint), { agent, contract });
    return { composeHash, agent, signIn, user: `${app.appId}/${composeHash}` };
  }

  return {
    ...chain,
    proxy,
    bed,
    node,
    secret,
    boot,
    async release(name: string, args: readonly string[] = []) {
      const version = await boot(name, args);
      await app.send("addComposeHash", version.composeHash);
      return version;
    },
    post: ({ certificate: cert, key }: AdmissionResult, path: string, body: object) =>
      node.request(`POST ${path}`, body, { cert, key }),
    async addRootUser(name: string) {
      const login = await node.request("POST /v3/auth/authenticate", {
        name: "root",
        password: "secret",
      });
      const headers = { authorization: (login.body as { token: string }).token };
      await node.request(
        "POST /v3/auth/user/add",
        { name, options: { no_password: true } },
        { headers },
      );
      const granted = await node.request(
        "POST /v3/auth/user/grant",
        { user: name, role: "root" },
        { headers },
      );
      expect(granted.status).toBe(200);
    },
    /** Resolves once the watch is created. */
    async watch({ certificate: cert, key }: AdmissionResult) {
      const options = { method: "POST", cert, key, agent: false, rejectUnauthorized: false };
      const call = request(`${endpoint}/v3/watch`, options);
      call.end(JSON.stringify({ create_request: { key: secret.key } }));
      const [response] = (await once(call, "response")) as [IncomingMessage];
      const watch = { text: "", isClosed: () => response.closed };
      response.on("data", (chunk) => {
        watch.text += chunk;
      });
      await until(() => expect(watch.text).toContain('"created":true'));
      return watch;
    },
  };
}

function startSidecar(
  { node, anvil, contract }: Awaited<ReturnType<typeof startCluster>>,
  agent: string | undefined,
  renewAfterMs = 1_200_000,
) {
  const reports: string[] = [];
  const trusted = {
    members: [{ endpoint: node.config.endpoint, pin: anyKey }],
    reverifyAfterMs: 1_000_000,
  };
  const options = {
    ...localVerifyOptions(),
    root: members.attestationRoot,
    rpc: [anvil.url],
    target: contract,
  };
  const opened = openSidecar({
    port: 0,
    agent,
    namespace: true,
    verify: async () => ({
      summary: "",
      findOutage: () => null,
      listDeadlines: () => [],
      contract,
      trusted,
      reverify: async () => trusted,
    }),
    readStanding: createStandingReader(options, agent),
    formatOwnerOptions: () => "",
    report: (message) => reports.push(message),
    times: { retryMs: 50, checkEveryMs: 50, renewAfterMs },
  });
  onTestFinished(async () => void (await opened).server.close());
  const post = async (path: string, body: object) =>
    createRequester(`http://127.0.0.1:${portOf((await opened).server)}`)(`POST ${path}`, body);
  return { reports, post };
}

test("the app's contract decides which versions sign in, whatever users root creates", async () => {
  const { app, workload, release, post, secret, addRootUser, watch, bed, anvil } =
    await startCluster();
  const user = toAnyVersionUser(app.appId);
  const first = await release("first");
  await addRootUser(user);
  await expect(first.signIn()).rejects.toMatchObject({ condition: "unknownWorkload" });
  await workload(`0x${app.appId}`, "--role", "private");
  const old = await until(first.signIn);
  await until(async () => expect((await post(old, "/v3/kv/put", secret)).status).toBe(200));
  const { ID } = (await post(old, "/v3/lease/grant", { TTL: 600 })).body as { ID: string };
  expect((await post(old, "/login", {})).text).toContain("gets no token");

  const second = await release("second");
  await addRootUser(second.user);
  const current = await second.signIn();
  expect([old.user, current.user]).toEqual([user, user]);
  expect((await post(current, "/v3/kv/range", { key: secret.key })).body).toMatchObject({
    kvs: [secret],
  });
  expect((await post(current, "/v3/lease/revoke", { ID })).status).toBe(200);

  // The removed version still has the key that the KMS gave to the app.
  const oldWatch = await watch(old);
  await app.send("removeComposeHash", first.composeHash);
  const refusal = `expected one that the app's contract 0x${app.appId} allows`;
  await until(() => expect(first.signIn()).rejects.toThrow(refusal));
  await addRootUser(first.user);
  await expect(first.signIn()).rejects.toThrow(refusal);

  expect(oldWatch.isClosed()).toBe(false);
  // Two steps, so that the view of the contract never becomes too old to give roles.
  for (const _ of [1, 2]) {
    await anvil.rpc("evm_increaseTime", [1_860]);
    await anvil.rpc("evm_mine");
    bed.stepClock(1_860_000);
    bed.setClockSpeed(1);
    await until(async () =>
      expect((await post(await second.signIn(), "/v3/kv/put", secret)).status).toBe(200),
    );
  }
  await until(() => expect(oldWatch.isClosed()).toBe(true));
  expect((await post(old, "/v3/kv/put", secret)).text).toContain("user name is empty");
});

test("the app's contract cannot allow machines or stop the node, and an outage refuses nobody", async () => {
  const { app, workload, release, anvil, proxy, bed } = await startCluster();
  await workload(app.appId, "--role", "private");
  const version = await release("first");
  await until(version.signIn);
  await expect((await release("first", ["--device", "other"])).signIn()).rejects.toThrow(
    "the quote's device is",
  );
  await expect((await release("first", ["--os-image", "other"])).signIn()).rejects.toThrow(
    "the quote's OS image is",
  );

  // The node reads the app's contract again without a sign-in, to be ready for an outage.
  const refreshed = Promise.withResolvers<void>();
  proxy.tamper(async ({ params }, forward) => {
    const response = await forward();
    if (JSON.stringify(params).includes(`"to":"0x${app.appId}"`)) refreshed.resolve();
    return response;
  });
  await anvil.rpc("evm_increaseTime", [1_260]);
  bed.stepClock(1_260_000);
  bed.setClockSpeed(1);
  const next = await release("next");
  await refreshed.promise;
  await until(version.signIn);
  proxy.tamper(async () => '{"jsonrpc":"2.0","id":1,"error":{"code":-1,"message":"offline"}}');
  await expect(next.signIn()).rejects.toThrow(UnavailableError);
  await expect(version.signIn()).resolves.toHaveProperty("certificate");
  proxy.tamper((_, forward) => forward());

  const endlessLoop = "0x5b5f56";
  await anvil.rpc("anvil_setCode", [`0x${app.appId}`, endlessLoop]);
  await anvil.rpc("evm_mine");
  await until(() => expect(version.signIn()).rejects.toThrow("no such contract responds"));
  await workload(version.user, "--role", "private");
  expect(await until(version.signIn)).toMatchObject({ user: version.user });
});

test("a running app moves between an exact grant and a grant by id, and keeps its lease", async () => {
  const cluster = await startCluster();
  const { app, workload, release, watch } = cluster;
  const version = await release("first");
  await workload(version.user, "--role", "private");
  const { post } = startSidecar(cluster, version.agent);
  await until(async () => expect((await post("/v3/kv/put", toPut("k"))).status).toBe(200));
  const { ID: lease } = (await post("/v3/lease/grant", { TTL: 600 })).body as { ID: string };
  const expectUser = (user: string) =>
    until(async () => {
      expect(await version.signIn()).toMatchObject({ user });
      expect((await post("/v3/kv/put", { ...toPut("k"), lease })).status).toBe(200);
    });

  await workload(app.appId, "--role", "private");
  await until((await release("second")).signIn);
  await expectUser(version.user);
  const exactWatch = await watch(await version.signIn());
  await workload(version.user, "--remove");
  await expectUser(toAnyVersionUser(app.appId));
  // Clients resume a watch that has ended, but not one that was cancelled.
  await until(() => expect(exactWatch.isClosed()).toBe(true));
  expect(exactWatch.text).not.toContain("canceled");

  await workload(version.user, "--role", "private");
  await workload(app.appId, "--remove");
  await expectUser(version.user);
});

test("a sidecar's first message has one command that clears all obstacles, and a failing renewal is explained", async () => {
  // No member has run the app's image.
  const cluster = await startCluster({ APP_OS_MISMATCH: "report" });
  const { app, workload, release, proxy } = cluster;
  const version = await release("first", otherMachine);
  const { reports, post } = startSidecar(cluster, version.agent, 0);
  const first = await until(() => reports[0] ?? expect.unreachable());
  const args = /^ {2}dstack-cluster workload (.*)$/m.exec(first)?.[1] ?? "";
  expect(args).toMatch(
    new RegExp(`^${app.appId} --role private --device 0x\\w{64} --os-image 0x\\w{64}$`),
  );

  const stuck = stuckAtHead(cluster.anvil.url);
  await new Promise<void>((resolve) => {
    proxy.tamper((call, forward) => stuck(call, forward).finally(resolve));
  });
  await workload(...args.split(" "));
  await until(() => expect(reports.at(-1)).toContain("Waiting for the members to read"));
  proxy.tamper((_, forward) => forward());
  await until(async () => expect((await post("/v3/kv/put", toPut("k"))).status).toBe(200));

  await app.send("removeComposeHash", version.composeHash);
  await until(() =>
    expect(reports.at(-1)).toContain(`'addComposeHash(bytes32)' 0x${version.composeHash}`),
  );
  expect(reports.at(-1)).not.toContain("dstack-cluster workload");
});
