/** `connect --attest` signs in at verified members only, and stays signed in. */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { createServer as createHttpsServer } from "node:https";
import { createServer } from "node:net";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import { Etcd3 } from "etcd3";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import type { WorkloadProof } from "../../../node/src/runtime/attestation.ts";
import { CallError } from "../../../node/src/runtime/calls/calls.ts";
import type { NodeApi } from "../../../node/src/runtime/nodeApi.ts";
import { certifyClientAuthority } from "../../../node/src/transport/certificate.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { postPinned } from "../../../scripts/clusterAccess/request.ts";
import { connectTls } from "../../../scripts/clusterAccess/tls.ts";
import { parseConnectOptions } from "../../../scripts/connect/cli.ts";
import { createOwnResponses } from "../../../scripts/connect/ownResponses.ts";
import { openSidecar, type SidecarOptions } from "../../../scripts/connect/sidecar.ts";
import type { Member } from "../../../scripts/connect/tunnel.ts";
import { createWorkloadLogin } from "../../../scripts/connect/workloadLogin.ts";
import { UsageError } from "../../../scripts/lib/command.ts";
import { formatPin } from "../../../scripts/verify/channel.ts";
import { client, patience } from "../../node/http/etcd/client.ts";
import { host, start } from "../../node/http/wire.ts";
import { permissiveAdmission } from "../../node/tee/support.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { loneCluster, loneStore } from "../../support/loneStore.ts";
import { listenLocally, portOf } from "../../support/servers.ts";
import { type Simulator, startSimulator } from "../../support/simulator.ts";

let simulator: Simulator;
let user = "";
const blind = "this member has not read the chain for 72 hours";
const never = 1_000_000;

beforeAll(async () => {
  simulator = await startSimulator();
  user = `${simulator.appId}/${simulator.composeHash}`;
});
afterAll(() => simulator.stop());

/** A member with a store of its own, which believes every quote. `roles` are those that the contract grants. */
async function startMember(roles = ["root"]) {
  const contractRoles = (name: string) => (name === user ? roles : []);
  return await startBoot(loneStore({ rootPassword: "", contractRoles }));
}

/** Each boot has its own TLS key. All boots on one store accept the same certificates. */
async function startBoot(store: ReturnType<typeof loneStore>, drainMs = 0) {
  const quotes: unknown[] = [];
  const state = { isBlind: false, hasLeader: true, appraisal: {} };
  const admit: NodeApi["admit"] = async (proof, isUser) => {
    quotes.push(proof);
    if (state.isBlind) throw new CallError({ code: "node.unavailable", reason: blind }, blind);
    if (await isUser(user))
      return { ...state.appraisal, user, publicKey: (proof as WorkloadProof).publicKey };
    const reason = `${user} is unknown`;
    throw new CallError({ code: "command.denied", reason }, reason);
  };
  const { certificate, privateKey, tlsKey } = await createTlsIdentity(host);
  const clientAuthorities = [certifyClientAuthority()];
  const tls = { certificate, privateKey, minVersion: "TLSv1.3", clientAuthorities } as const;
  const health: NodeApi["health"] = () =>
    state.hasLeader ? { ok: true } : { ok: false, condition: "noLeader", reason: "no leader" };
  const { server } = await start({ store, admit, health }, { tls, drainMs });
  const member = { endpoint: `https://${host}:${server.port}`, pin: formatPin(tlsKey) };
  return { member, quotes, server, state, store, asRoot: client({ store }, "root").ask };
}

/** @param members what verification finds; it may change */
function startSidecar(
  members: readonly Member[],
  times: SidecarOptions["times"] = {},
  { namespace = false, agent = simulator.sockets[0] } = {},
) {
  const reports: string[] = [];
  const trust = () => ({ members: [...members], reverifyAfterMs: never });
  const reverify = vi.fn(async () => trust());
  const opened = openSidecar({
    port: 0,
    namespace,
    agent,
    verify: async () => {
      if (members.length === 0) throw new Error("no quorum");
      const { contract } = loneCluster;
      return {
        summary: "",
        contract,
        trusted: trust(),
        reverify,
        findOutage: () => "no member can be verified",
        listDeadlines: () => [{ cause: "chain", leftMs: () => 90_000 }],
      };
    },
    readStanding: async () => ({
      workload: { ...simulator, osImageHash: null, kmsRoot: simulator.kmsRoot.toLowerCase() },
      grants: [],
      admission: permissiveAdmission(simulator),
      versionStatus: "noContract",
    }),
    formatOwnerOptions: (contract) => ` --contract ${contract}`,
    report: (message) => reports.push(message),
    times: { retryMs: 10, checkEveryMs: never, ...times },
  });
  onTestFinished(async () => void (await opened).server.close());
  /** Resolves with "stored", or why not. Each call has a connection of its own. */
  async function put(): Promise<string> {
    const url = `http://${host}:${portOf((await opened).server)}/v3/kv/put`;
    const request = { method: "POST", body: '{"key": "YQ=="}', headers: { connection: "close" } };
    return ((await (await fetch(url, request)).json()) as { error?: string }).error ?? "stored";
  }
  return { opened, put, reports, reverify, log: () => reports.join("\n") };
}

test("the sidecar waits for the cluster and for its role, and prints the owner's command once", async () => {
  const [roles, members]: [string[], Member[]] = [[], []];
  const { member, quotes } = await startMember(roles);
  const { put, reports, log } = startSidecar(members);
  await expect.poll(log, patience).toContain("passes verification: no quorum");
  members.push(member);
  await expect.poll(() => quotes.length, patience).toBeGreaterThan(2);
  const command = `dstack-cluster workload ${user} --role private --contract ${loneCluster.contract}`;
  expect(reports.filter((report) => report.includes(command))).toHaveLength(1);
  roles.push("root");
  expect(await put()).toBe("stored");
});

test("a member that is cut off and lacks the grant does not delay the first sign-in", async () => {
  const [healthy, cutOff] = [await startMember(), await startMember([])];
  cutOff.state.hasLeader = false;
  const { put } = startSidecar([healthy.member, cutOff.member], { agreementMs: never });
  expect([await put(), await put()]).toEqual(["stored", "stored"]);
});

test.each([
  ["that is healthy", true],
  ["during an election", false],
])("the first sign-in waits for the grant to reach a member %s", async (_, hasLeader) => {
  const roles: string[] = [];
  const [early, late] = [await startMember(), await startMember(roles)];
  for (const { state } of [early, late]) state.hasLeader = hasLeader;
  const { opened, put } = startSidecar([early.member, late.member], { agreementMs: never });
  await expect.poll(() => late.quotes.length, patience).toBeGreaterThan(2);
  expect(await Promise.race([opened, "waiting"])).toBe("waiting");
  roles.push("root");
  expect(await put()).toBe("stored");
});

test("the first sign-in does not wait for ever for a healthy member that lacks the grant", async () => {
  const [early, late] = [await startMember(), await startMember([])];
  const { opened } = startSidecar([early.member, late.member], { agreementMs: 0 });
  expect((await opened).user).toBe(user);
});

test("a member that is lost before the first sign-in is replaced by a new verification", async () => {
  const [lost, successor] = [await startMember([]), await startMember()];
  const members = [lost.member];
  const { put, log, reverify } = startSidecar(members);
  await expect.poll(log, patience).toContain("--role");
  expect(reverify).not.toHaveBeenCalled();
  members.pop();
  await lost.server.close();
  await expect.poll(() => reverify.mock.calls.length, patience).toBeGreaterThan(0);
  members.push(successor.member);
  expect(await put()).toBe("stored");
});

test("the app gets the reason why no member is trusted any more", async () => {
  const { member, server } = await startMember();
  const members = [member];
  const { put } = startSidecar(members);
  expect(await put()).toBe("stored");
  members.pop();
  await server.close();
  expect(await put()).toContain("no member can be verified");
});

test("a member that is down does not hide why another one refuses to sign the sidecar in", async () => {
  const [blindMember, down] = [await startMember(), await startMember()];
  const { put } = startSidecar([blindMember.member, down.member]);
  expect(await put()).toBe("stored");
  await down.server.close();
  blindMember.state.isBlind = true;
  await blindMember.asRoot("etcdserverpb.Auth/UserChangePassword", {
    name: "root",
    password: "another",
  });
  for (const _ of [1, 2, 3]) expect(await put()).toContain(blind);
});

test("a wrong option ends the sidecar, because waiting would not help", async () => {
  const verify = () => Promise.reject(new UsageError("expected --contract"));
  const options = { port: 0, agent: undefined, formatOwnerOptions: String, report: vi.fn() };
  await expect(openSidecar({ ...options, verify })).rejects.toThrow("expected --contract");
});

test("a member whose key is not the verified one gets no quote", async () => {
  const [impostor, genuine] = [await startMember(), await startMember()];
  const { put } = startSidecar([{ ...impostor.member, pin: genuine.member.pin }, genuine.member]);
  expect(await put()).toBe("stored");
  expect(impostor.quotes).toEqual([]);
});

test("the first connection after a changed root password is already signed in", async () => {
  const { member, asRoot, quotes } = await startMember();
  const { put } = startSidecar([member]);
  expect(await put()).toBe("stored");
  await asRoot("etcdserverpb.Auth/UserChangePassword", { name: "root", password: "another" });
  expect(await Promise.all([put(), put(), put()])).toEqual(["stored", "stored", "stored"]);
  expect(quotes).toHaveLength(2);
});

test("the sidecar signs in at members with new keys and a new secret, as after a restore", async () => {
  const [old, restored] = [await startMember(), await startMember()];
  const members = [old.member];
  const { put, reverify } = startSidecar(members);
  expect(await put()).toBe("stored");
  await old.server.close();
  members[0] = restored.member;
  expect(await put()).toBe("stored");
  // The tunnel decides whether the verification may repeat its rounds.
  expect(reverify).toHaveBeenCalledWith([old.member], expect.any(Function));
});

test("the sidecar signs in at another member if one is past its grace period", async () => {
  const [first, second] = [await startMember(), await startMember()];
  first.state.isBlind = true;
  const { put, log } = startSidecar([first.member, second.member]);
  expect([await put(), await put()]).toEqual(["stored", "stored"]);
  expect(log()).not.toContain("--role");
});

test("the app, /health and the log get the reason why no member signs the sidecar in, until one does", async () => {
  const { member, state, asRoot } = await startMember();
  const { put, log, opened } = startSidecar([member], { checkEveryMs: 10 });
  const address = `${host}:${portOf((await opened).server)}`;
  state.isBlind = true;
  await asRoot("etcdserverpb.Auth/UserChangePassword", { name: "root", password: "another" });
  expect(await put()).toContain(blind);
  const health = await fetch(`http://${address}/health`);
  expect([health.status, await health.text()]).toEqual([503, expect.stringContaining(blind)]);
  const etcd = new Etcd3({ hosts: address, grpcOptions: { "grpc.enable_http_proxy": 0 } });
  onTestFinished(() => etcd.close());
  // This is a stream, because the client retries other calls until its circuit breaker hides the reason.
  const stream = await etcd.leaseClient.leaseKeepAlive();
  const error = await new Promise((resolve) => stream.on("error", resolve));
  expect(error).toMatchObject({ code: 14, details: expect.stringContaining(blind) });
  await expect.poll(log, patience).toContain(blind);
  expect(log()).not.toContain("--role");
  state.isBlind = false;
  await expect.poll(put, patience).toBe("stored");
});

test("an app with several leases and a watch can write on while its member stops", async () => {
  const store = loneStore({ rootPassword: "", contractRoles: () => ["root"] });
  const [stopping, other] = [await startBoot(store, 4_000), await startBoot(store)];
  other.state.hasLeader = false;
  const { opened } = startSidecar([stopping.member, other.member]);
  const hosts = `${host}:${portOf((await opened).server)}`;
  const etcd = new Etcd3({ hosts, grpcOptions: { "grpc.enable_http_proxy": 0 } });
  onTestFinished(() => etcd.close());
  const leases = [etcd.lease(60), etcd.lease(60), etcd.lease(60)];
  const keptAlive = () => Promise.all(leases.map((lease) => once(lease, "keepaliveSucceeded")));
  await keptAlive();
  const watcher = await etcd.watch().key("order").create();
  const failures = [
    ...leases.map((lease) => once(lease, "keepaliveFailed")),
    once(watcher, "disconnected"),
  ];

  await stopping.server.close();
  const errors = await Promise.all(failures);
  const watched = once(watcher, "put");
  await etcd.put("order").value("1");
  expect(String((await watched)[0].value)).toBe("1");
  for (const [error] of errors) expect(error.message).toContain("etcdserver: server stopped");
  await Promise.all([watcher.cancel(), ...leases.map((lease) => lease.revoke())]);
});

test("the sidecar serves its own deadlines as metrics, and logs that of its machine", async () => {
  const { member, state } = await startMember();
  state.appraisal = { tcbGraceEndsMs: Date.UTC(2040, 0) };
  const { opened, log } = startSidecar([member]);
  const response = await fetch(`http://${host}:${portOf((await opened).server)}/@connect/metrics`);
  expect(await response.text()).toContain('_seconds{cause="chain",subject="sidecar"} 90\n');
  expect(log()).toContain("cannot sign in after 2040-01-01");
});

test("an old certificate is renewed although no client connects", async () => {
  const { member, quotes } = await startMember();
  startSidecar([member], { checkEveryMs: 10, renewAfterMs: 0 });
  await expect.poll(() => quotes.length, patience).toBeGreaterThan(2);
});

test("after a cold start the sidecar shows its quote once more, although its certificate is valid", async () => {
  const before = await startMember();
  const after = await startBoot(before.store);
  const members = [before.member];
  const { put } = startSidecar(members, { checkEveryMs: 10 });
  expect(await put()).toBe("stored");
  await before.server.close();
  members[0] = after.member;
  expect(await put()).toBe("stored");
  await expect.poll(() => after.quotes.length, patience).toBe(1);
  for (let count = 0; count < 20; count += 1) expect(await put()).toBe("stored");
  expect(after.quotes).toHaveLength(1);
});

test("a workload that loses its role is told what the owner has to run, and recovers", async () => {
  const roles = ["root"];
  const { put, log } = startSidecar([(await startMember(roles)).member], { checkEveryMs: 10 });
  expect(await put()).toBe("stored");
  roles.pop();
  await expect.poll(log, patience).toContain(`workload ${user} --role`);
  roles.push("root");
  await expect.poll(log, patience).toContain("signed in again");
  expect(await put()).toBe("stored");
});

test("a sidecar with a namespace serves only while the app has the role private", async () => {
  const roles = ["root"];
  const { member } = await startMember(roles);
  const { put, log, reports } = startSidecar([member], { checkEveryMs: 10 }, { namespace: true });
  await expect.poll(log, patience).toContain("needs the role `private`");
  roles.push("private");
  expect(await put()).toBe("stored");
  reports.length = 0;
  roles.pop();
  await expect.poll(log, patience).toContain("needs the role `private`");
  await expect(put()).rejects.toThrow("fetch failed");
});

test("the sidecar answers the image's health check itself, but only while it is signed in", async () => {
  const roles = ["root"];
  const { opened } = startSidecar([(await startMember(roles)).member], { checkEveryMs: 10 });
  const url = `http://${host}:${portOf((await opened).server)}/readyz?reported`;
  const { status, headers } = await fetch(url);
  // A member's response has a date.
  expect([status, headers.has("date")]).toEqual([200, false]);
  roles.pop();
  await expect.poll(() => fetch(url).catch(() => "closed"), patience).toBe("closed");
});

test.each([
  ["--attest --own 8080", "cannot be used with --attest"],
  ["--attest --cert a.pem --key b.pem", "expected no --cert"],
  ["--agent a.sock", "requires --own or --attest"],
])("connect %s is refused", (line, problem) => {
  expect(() => parseConnectOptions(line.split(" "))).toThrow(problem);
});

test("a member reports its health to a client that offers that protocol, until it stops", async () => {
  const { member, server } = await startMember();
  const protocol = "dstack-cluster-health/1";
  const socket = await connectTls(new URL(member.endpoint), { pin: member.pin, protocol });
  await once(socket, "readable");
  await server.close();
  expect(await text(socket)).toMatch(/^(1\nnull\n)+$/);
});

test.each([
  [{ key_provider: "none" }, "keys do not come from dstack's KMS"],
  [{ key_provider: "local" }, "keys do not come from dstack's KMS"],
  [{ no_instance_id: true }, "has no instance id"],
])("a sidecar whose app-compose.json has %j names that mistake", async (compose, reason) => {
  const socketDir = temporaryFolder();
  const file = join(socketDir, "app-compose.json");
  writeFileSync(file, JSON.stringify(compose));
  const wrong = await startSimulator({ instances: 1, socketDir, args: ["--app-compose", file] });
  const { member } = await startMember();
  const { opened, log } = startSidecar([member], {}, { agent: wrong.sockets[0] });
  await expect.poll(log, patience).toMatch(new RegExp(`^Waiting to sign in: this app.* ${reason}`));

  await wrong.stop();
  onTestFinished((await startSimulator({ instances: 1, socketDir })).stop);
  await opened;
});

test.each([
  ["application/grpc", { ":status": 200, "grpc-status": "14", "grpc-message": "an%20outage" }],
  ["application/json", { ":status": 503 }],
])("during an outage, a request of %s over HTTP/2 fails with %j", async (type, expected) => {
  const { refuse } = createOwnResponses(
    () => "an outage",
    () => [],
  );
  const port = await listenLocally(createServer((socket) => refuse(socket, "h2")));
  const session = connectHttp2(`http://${host}:${port}`);
  onTestFinished(() => session.destroy());
  const [headers] = await once(session.request({ "content-type": type }), "response");
  expect(headers).toMatchObject(expected);
});

test.each([null, undefined])(
  "a sidecar is not signed in at a member that issues a certificate and then reports the caller %s",
  async (caller) => {
    const { member } = await startMember();
    const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity(host);
    const key = privateKey.export({ type: "pkcs8", format: "pem" });
    const relay = createHttpsServer({ cert, key }, async (request, response) => {
      const url = new URL("/admission", member.endpoint);
      const body = await postPinned(url, Object(await json(request)), member, z.looseObject({}));
      response.end(JSON.stringify({ ...body, caller }));
    });
    const endpoint = `https://${host}:${await listenLocally(relay)}`;
    const login = createWorkloadLogin(
      simulator.sockets[0],
      loneCluster.contract,
      [],
      async () => null,
      vi.fn(),
    );
    const confirming = login.confirm({ endpoint, pin: formatPin(tlsKey) });
    await expect(confirming).rejects.toThrow("does not accept a new certificate");
  },
);
