/** A tunnel keeps no more than its total while its clients wait for a member. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { createServer } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { keptLimits } from "../../../scripts/connect/keptBytes.ts";
import { openTunnel } from "../../../scripts/connect/tunnel.ts";
import { formatPin } from "../../../scripts/verify/channel.ts";
import { listenLocally, portOf } from "../../support/servers.ts";

const host = "127.0.0.1";
const large = randomBytes(500_000);

/** The member echoes. All shares are held by clients that get no member until `unblock` is called. */
async function openFullTunnel() {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity(host);
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const heard: Socket[] = [];
  const member = createServer({ cert, key }, (socket) => {
    socket
      .on("error", () => undefined)
      .once("data", () => heard.push(socket))
      .pipe(socket);
  });
  const endpoint = `https://${host}:${await listenLocally(member)}`;
  const trusted = { members: [{ endpoint, pin: formatPin(tlsKey) }], reverifyAfterMs: 1e6 };
  const blocked = Promise.withResolvers<void>();
  let prepared = blocked.promise;
  const server = await openTunnel(0, trusted, async () => trusted, undefined, null, {
    prepare: () => prepared,
  });
  onTestFinished(() => void server.close());

  /** Resolves once the tunnel has read all of it, or has paused. */
  async function send(bytes: Buffer) {
    const client = connect(portOf(server), host).on("error", () => undefined);
    onTestFinished(() => void client.destroy());
    const chunks: Buffer[] = [];
    client.on("data", (chunk: Buffer) => chunks.push(chunk)).write(bytes);
    const [accepted] = (await once(server, "connection")) as [Socket];
    while (accepted.bytesRead < bytes.length && !accepted.isPaused())
      await new Promise(setImmediate);
    async function expectEcho(): Promise<void> {
      while (client.bytesRead < bytes.length) await once(client, "data");
      expect(Buffer.concat(chunks).equals(bytes)).toBe(true);
    }
    return { client, accepted, expectEcho };
  }

  const holders = [];
  while (holders.length < keptLimits.totalBytes / keptLimits.shareBytes)
    holders.push(await send(large));
  // The last holder asks for a member at the end of its turn.
  await new Promise(setImmediate);
  prepared = Promise.resolve();
  return { send, holders, heard, unblock: blocked.resolve };
}

test("a large request waits unread while the total is used up, and a small one passes", async () => {
  const { send, holders, unblock } = await openFullTunnel();
  const waiter = await send(randomBytes(keptLimits.shareBytes + 500_000));
  await (await send(Buffer.from("keep-alive"))).expectEcho();
  expect(waiter.accepted.bytesRead).toBeLessThan(300_000);
  unblock();
  for (const { expectEcho } of [...holders, waiter]) await expectEcho();
});

test("a request whose client gives up while it is paused reaches no member", async () => {
  const { send, holders, heard } = await openFullTunnel();
  const leaving = await send(large);
  const staying = await send(large);
  leaving.client.end();
  await (await send(Buffer.from("keep-alive"))).expectEcho();
  holders[0]?.client.destroy();
  await staying.expectEcho();
  expect(leaving.accepted.destroyed).toBe(true);
  expect(heard).toHaveLength(2);
});

test("a stalled client loses its share, but only while others wait", async () => {
  const { send, holders } = await openFullTunnel();
  vi.advanceTimersByTime(keptLimits.stallMs);
  expect(holders.some(({ accepted }) => accepted.destroyed)).toBe(false);
  const waiter = await send(large);
  vi.advanceTimersByTime(keptLimits.stallMs);
  await waiter.expectEcho();
  expect(holders.filter(({ accepted }) => accepted.destroyed)).toHaveLength(1);
});
