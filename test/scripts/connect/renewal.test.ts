/** A connection through the tunnel outlives a renewed certificate, but not a revoked one. */

import { generateKeyPairSync } from "node:crypto";
import { connect as connectHttp2 } from "node:http2";
import { createServer } from "node:https";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import {
  computeConnectionId,
  renewalPath,
} from "../../../node/src/http/credentials/connectionId.ts";
import { credentialLifetimeMs } from "../../../node/src/http/credentials/lifetime.ts";
import { httpLimits } from "../../../node/src/http/server.ts";
import { certifyClientAuthority } from "../../../node/src/transport/certificate.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { postPinned } from "../../../scripts/clusterAccess/request.ts";
import { connectTls } from "../../../scripts/clusterAccess/tls.ts";
import { type Identity, parseIdentity } from "../../../scripts/connect/identity.ts";
import { createRenewal } from "../../../scripts/connect/renewal.ts";
import { openTunnel } from "../../../scripts/connect/tunnel.ts";
import { formatPin } from "../../../scripts/verify/channel.ts";
import { client } from "../../node/http/etcd/client.ts";
import { host, start } from "../../node/http/wire.ts";
import { createAuthority } from "../../support/authority.ts";
import { loneStore } from "../../support/loneStore.ts";
import { listenLocally, portOf } from "../../support/servers.ts";

const [ada, bob] = ["a1", "b2"].map((byte) => `${byte.repeat(20)}/${"c0".repeat(32)}`) as [
  string,
  string,
];
const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
const publicKey = keys.publicKey.export({ type: "spki", format: "der" }).toString("hex");
const key = keys.privateKey.export({ type: "pkcs8", format: "pem" }).toString();
const stepMs = 0.6 * credentialLifetimeMs;

/** A member that believes every quote. It shares a clock with the tunnel, which the test moves. */
async function startMember() {
  vi.useFakeTimers({ toFake: ["Date"], shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const store = loneStore({ rootPassword: "" });
  const { ask } = client({ store }, "root");
  for (const name of [ada, bob, "cleo"])
    await ask("etcdserverpb.Auth/UserAdd", { name, options: { no_password: true } });
  const authority = await createAuthority();
  const { certificate, privateKey, tlsKey } = await createTlsIdentity(host);
  const clientAuthorities = [certifyClientAuthority(), authority.certificate];
  const tls = { certificate, privateKey, minVersion: "TLSv1.3", clientAuthorities } as const;
  const { server } = await start(
    {
      store,
      timeMs: () => Date.now(),
      admit: async (proof) => ({ user: Object(proof).user, publicKey }),
    },
    { tls, drainMs: 0, limits: { ...httpLimits, checkMs: 20 } },
  );
  const member = { endpoint: `https://${host}:${server.port}`, pin: formatPin(tlsKey) };
  const post = (path: string, body: object, identity?: Identity) =>
    postPinned(
      new URL(path, member.endpoint),
      body,
      { pin: member.pin, secureContext: identity?.secureContext },
      z.record(z.string(), z.unknown()),
    );
  async function issue(user: string): Promise<Identity> {
    if (user === "cleo") {
      const issued = await authority.issue({ subject: "CN=cleo", endsInMs: credentialLifetimeMs });
      return parseIdentity(issued.cert, issued.key);
    }
    const { nonce } = await post("/admission", {});
    const { certificate: issued } = await post("/admission", { nonce, user });
    return parseIdentity(String(issued), key);
  }
  const revoke = () => ask("etcdserverpb.Auth/UserChangePassword", { name: "root", password: "b" });
  return { member, post, issue, revoke };
}

test.each([
  ["a workload", ada],
  ["a user of an authority", "cleo"],
])("a connection of %s outlives its first certificate, and ends with its last", async (_, user) => {
  const { member, issue } = await startMember();
  let identity = await issue(user);
  let reads = 0;
  const trusted = { members: [member], reverifyAfterMs: 1_000_000 };
  const tunnel = await openTunnel(
    0,
    trusted,
    async () => trusted,
    () => {
      reads += 1;
      return identity;
    },
  );
  onTestFinished(() => void tunnel.close());
  const session = connectHttp2(`http://${host}:${portOf(tunnel)}`).on("error", () => undefined);
  onTestFinished(() => session.destroy());
  async function call(): Promise<string> {
    const stream = session.request({ ":method": "POST", ":path": "/v3/auth/user/get" });
    return Buffer.concat(await stream.end(JSON.stringify({ name: user })).toArray()).toString();
  }
  expect(await call()).toContain('"header"');
  vi.setSystemTime(Date.now() + stepMs);
  identity = await issue(user);
  // The tunnel reads the identity again once it has finished with the previous one.
  reads = 0;
  await expect.poll(() => reads).toBeGreaterThan(1);
  vi.setSystemTime(Date.now() + stepMs);
  expect(await call()).toContain('"header"');
  vi.setSystemTime(Date.now() + stepMs);
  await expect.poll(() => session.destroyed).toBe(true);
});

test("a member moves only the caller's own connections, and none that is revoked", async () => {
  const { member, post, issue, revoke } = await startMember();
  const { secureContext } = await issue(ada);
  const socket = await connectTls(new URL(member.endpoint), {
    pin: member.pin,
    secureContext,
    protocol: "h2",
  });
  onTestFinished(() => void socket.destroy());
  socket.on("error", () => undefined).resume();
  const id = computeConnectionId(socket);
  const move = (identity?: Identity) => post(renewalPath, { connections: [id, "00"] }, identity);

  await expect.poll(async () => move(await issue(ada))).toEqual({ connections: [id] });
  expect(await move(await issue(bob))).toEqual({ connections: [] });
  await expect(move()).rejects.toThrow("status 401");
  await expect(post(renewalPath, { connections: id })).rejects.toThrow("expected a list");
  await revoke();
  expect(await move(await issue(ada))).toEqual({ connections: [] });
  await expect.poll(() => socket.destroyed).toBe(true);
});

test("a renewal is offered again after each failure", async () => {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity(host);
  const pem = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  const statuses = [503, 403, 404, 500, 502];
  const server = createServer({ cert, key: pem }, (_, response) =>
    response.writeHead(statuses.shift() ?? 500).end("{}"),
  );
  const member = {
    endpoint: `https://${host}:${await listenLocally(server)}`,
    pin: formatPin(tlsKey),
  };
  const socket = await connectTls(new URL(member.endpoint), {
    pin: member.pin,
    protocol: "http/1.1",
  });
  onTestFinished(() => void socket.destroy());
  const identity = parseIdentity(cert, pem);
  const renewal = createRenewal();
  renewal.track(socket, member, identity);
  for (const _ of [1, 2, 3, 4])
    await renewal.moveTo({ ...identity, expiresAtMs: identity.expiresAtMs + 1 });
  expect(statuses).toEqual([502]);
});

test("a connection that closes before it is tracked causes no error", async () => {
  const { member, issue } = await startMember();
  const identity = await issue(ada);
  const socket = await connectTls(new URL(member.endpoint), { pin: member.pin, protocol: "h2" });
  expect(() => createRenewal().track(socket.destroy(), member, identity)).not.toThrow();
});
