import { createSecureContext, createServer, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { createHealthReports } from "../../../node/src/http/healthReports.ts";
import type { Health } from "../../../node/src/runtime/api/status.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { PinMismatchError } from "../../../scripts/clusterAccess/tls.ts";
import { estimateCrowdSize } from "../../../scripts/connect/crowd.ts";
import { createMemberHealth } from "../../../scripts/connect/memberHealth.ts";
import { formatPin } from "../../../scripts/verify/channel.ts";
import { listenLocally } from "../../support/servers.ts";

async function startMember(
  serve: (socket: TLSSocket) => void,
  protocol = "dstack-cluster-health/1",
) {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity("127.0.0.1");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const sockets: TLSSocket[] = [];
  const server = createServer({ cert, key, ALPNProtocols: [protocol] }, (socket) => {
    sockets.push(socket.on("error", () => undefined).resume());
    serve(socket);
  });
  const endpoint = `https://127.0.0.1:${await listenLocally(server)}`;
  const health = createMemberHealth();
  onTestFinished(() => health.keepOnly([]));
  const check = (pin = formatPin(tlsKey)) => health.check({ endpoint, pin });
  return { sockets, health, check, member: { endpoint, pin: formatPin(tlsKey) } };
}

test("one connection carries each change of a member's health", async () => {
  let health: Health = { ok: true };
  const { sockets, check } = await startMember(
    createHealthReports(
      () => health,
      async () => null,
    ).serve,
  );
  expect(await check()).toBeNull();
  health = { ok: false, condition: "noLeader", reason: "no leader" };
  await expect.poll(() => check()).toBe("no leader");
  health = { ok: false, condition: "daemon", reason: "a daemon fails", isReady: true };
  await expect.poll(() => check()).toBeNull();
  expect(sockets).toHaveLength(1);
  await expect(check("sha256//of another start")).rejects.toThrow(PinMismatchError);
});

test("a member that refuses the protocol of the reports is named as too old", async () => {
  const { check } = await startMember(() => undefined, "http/1.1");
  await expect(check()).rejects.toThrow("expected 0.7.0 or later");
});

test("a connection that either side has closed is opened again", async () => {
  const reports = createHealthReports(
    () => ({ ok: true }),
    async () => null,
  );
  const { sockets, health, check } = await startMember(reports.serve);
  await check();
  sockets[0]?.destroy();
  await expect.poll(async () => [await check(), sockets.length]).toEqual([null, 2]);
  health.keepOnly([]);
  await expect.poll(() => sockets[1]?.destroyed).toBe(true);
  expect([await check(), sockets.length]).toEqual([null, 3]);
});

test("a member whose reports stop is unhealthy", async () => {
  const { check } = await startMember((socket) => socket.write("null\n"));
  expect(await check()).toBeNull();
  await expect.poll(() => check()).toContain("no response");
});

test("questions about one certificate share the connection of the reports", async () => {
  const roles = ["private"];
  const reports = createHealthReports(
    () => ({ ok: true }),
    async () => ({ roles }),
  );
  const { sockets, health, check, member } = await startMember(reports.serve);
  const identity = { secureContext: createSecureContext(), expiresAtMs: 0 };
  expect(await health.askCaller(member, identity)).toEqual({ roles: ["private"] });
  roles.pop();
  expect(await health.askCaller(member, identity)).toEqual({ roles: [] });
  expect([await check(), sockets.length]).toEqual([null, 1]);
  await health.askCaller(member, { ...identity });
  await expect.poll(() => sockets.map(({ destroyed }) => destroyed)).toEqual([true, false]);
});

test("one of many sidecars does not repeat its handshake with a member that has another key", async () => {
  const { health, check, member } = await startMember((socket) => socket.write("1000\nnull\n"));
  const random = vi.spyOn(Math, "random").mockReturnValue(0.9);
  onTestFinished(() => random.mockRestore());
  await check();
  expect(health.crowdSize()).toBe(1_000);
  const error = await check("sha256//of another start").catch((thrown: unknown) => thrown);
  await expect(check("sha256//of another start")).rejects.toBe(error);
  const restarted = { ...member, pin: "sha256//of another start" };
  await expect(health.check(restarted, false)).rejects.not.toBe(error);
});

test.each([
  ["the newest report of version 1", 'null\n"no leader"\n"unfini', "no leader"],
  ["another value", "{}\n", "its report is invalid"],
  ["an endless line", "x".repeat(10_000), "its report is too long"],
])("%s makes the member unhealthy", async (_, text, reason) => {
  const { check } = await startMember((socket) => socket.write(text));
  expect(await check()).toBe(reason);
});

test("one member cannot raise the size of the crowd", () => {
  expect([[], [1_000, 3], [4, 1_000, 3]].map(estimateCrowdSize)).toEqual([1, 3, 4]);
});

test("a stranger gets one answer, and does not count for those who are signed in", async () => {
  let caller: object | null = null;
  const reports = createHealthReports(
    () => ({ ok: true }),
    async () => caller,
  );
  const { sockets, health, member } = await startMember(reports.serve);
  const identity = { secureContext: createSecureContext(), expiresAtMs: 0 };
  const stranger = createMemberHealth();
  expect(await stranger.askCaller(member, identity)).toBeNull();
  caller = { roles: [] };
  await health.askCaller(member, identity);
  await expect.poll(health.crowdSize).toBe(1);
  expect(await stranger.askCaller(member, identity)).toBeNull();
  expect(sockets[0]?.destroyed).toBe(true);
});
