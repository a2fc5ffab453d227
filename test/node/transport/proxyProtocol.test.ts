/** The member port behind a proxy that names its clients. */
import { once } from "node:events";
import { connect as connectTls } from "node:tls";
import { expect, test } from "vitest";
import { connectForClient } from "../../support/proxyProtocol.ts";
import { connectTcp } from "./fakePeers.ts";
import { alice, eventually, startPeer } from "./support.ts";

const proxyProtocolFrom = ["127.0.0.1"];

test.each([
  ["one address", () => "192.0.2.66", "192.0.2.66"],
  ["one IPv6 network", (nth: number) => `2001:db8:1:2::${nth + 1}`, "2001:db8:1:2"],
])("a flood from %s does not displace another client's handshake", async (_, flooder, address) => {
  const a = await startPeer(alice, { proxyProtocolFrom, limits: { unverifiedConnectionsMax: 4 } });
  const socket = await connectForClient(a.peers.port, "192.0.2.1");
  for (let nth = 0; nth < 8; nth += 1) await connectForClient(a.peers.port, flooder(nth));
  await eventually(() => a.rejected("crowded") === 5);
  expect(a.lines[0]?.fields).toMatchObject({ reason: "crowded", address });

  await once(connectTls({ socket, rejectUnauthorized: false }), "secureConnect");
  await eventually(() => a.rejected("certificate") === 1);
  expect(a.lines.at(-1)?.fields).toMatchObject({ reason: "certificate", address: "192.0.2.1" });
});

test("a failed TLS handshake is logged with the client's address", async () => {
  const a = await startPeer(alice, { proxyProtocolFrom });
  (await connectForClient(a.peers.port, "192.0.2.1")).write("GET / HTTP/1.1\r\n\r\n");
  await eventually(() => a.rejected("garbage") === 1);
  expect(a.lines).toMatchObject([{ fields: { address: "192.0.2.1" } }]);
});

test("a proxy that sends no header is rejected, and the log names the variable", async () => {
  const a = await startPeer(alice, { proxyProtocolFrom });
  const { socket, closed } = connectTcp(a);
  socket.write(Buffer.of(0x16));
  await closed;
  expect(a.rejected("proxy-header")).toBe(1);
  expect(a.lines).toMatchObject([
    { fields: { detail: expect.stringContaining("PROXY_PROTOCOL_FROM") } },
  ]);
});
