import { expect, onTestFinished, test } from "vitest";
import { createClientFinder } from "../../../node/src/http/clientAddress.ts";
import { startHttp } from "../../../node/src/http/server.ts";
import { fixture } from "./fixture.ts";

const find = createClientFinder(["10.0.0.0/8", "::1"]);

test.each([
  [
    "the forwarding header of an untrusted sender is ignored",
    "192.0.2.1",
    "192.0.2.9",
    "192.0.2.1",
  ],
  ["a proxy names the client", "10.0.0.1", "192.0.2.9", "192.0.2.9"],
  [
    "entries that the client added itself are ignored",
    "10.0.0.1",
    "10.0.0.7, 192.0.2.9, 10.0.0.2",
    "192.0.2.9",
  ],
  [
    "a proxy may connect over IPv4 to an IPv6 socket",
    "::ffff:10.0.0.1",
    "192.0.2.9:443",
    "192.0.2.9",
  ],
  ["IPv6 addresses are normalized", "::1", "[2001:0DB8:0::1]:80", "2001:db8::1"],
  ["an entry that is not an address ends the list", "10.0.0.1", "192.0.2.9, unknown", "10.0.0.1"],
  [
    "a proxy that sends no forwarding header counts as the client",
    "10.0.0.1",
    undefined,
    "10.0.0.1",
  ],
])("the client's address is determined: %s", (_rule, connectedFrom, header, client) => {
  expect(find(connectedFrom, header)).toBe(client);
});

test.each([
  [["127.0.0.1"], false],
  [[], true],
])(
  "with the trusted proxies %j, clients share a rate limit: %s",
  async (trustedProxies, isShared) => {
    const options = {
      host: "127.0.0.1",
      port: 0,
      tls: null,
      drainMs: 0,
      rateLimit: 1,
      trustedProxies,
    };
    const http = await startHttp({ ...fixture(), ...options });
    onTestFinished(http.close);
    const statuses = Array.from({ length: 30 }, async (_, nth) => {
      const headers = { "x-forwarded-for": `192.0.2.${nth}` };
      return (await fetch(`http://127.0.0.1:${http.port}/status`, { headers })).status;
    });
    expect((await Promise.all(statuses)).includes(429)).toBe(isShared);
  },
);
