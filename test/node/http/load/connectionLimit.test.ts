import { Socket } from "node:net";
import { expect, test } from "vitest";
import { createConnectionLimit } from "../../../../node/src/http/load/connectionLimit.ts";

/** Connections that arrive one after another. `cut` returns the positions of those that were closed to make room. */
function open(graceMs: number, addresses: readonly string[], connectionsMax = 10_000) {
  const counted: string[] = [];
  const places = createConnectionLimit(connectionsMax, graceMs, (name) => void counted.push(name));
  const sockets = addresses.map((remoteAddress, remotePort) => {
    const socket = Object.defineProperties(new Socket(), {
      remoteAddress: { value: remoteAddress },
      remotePort: { value: remotePort },
    });
    places.add(socket);
    return socket;
  });
  const cut = () => sockets.flatMap(({ destroyed }, at) => (destroyed ? [at] : []));
  return { places, sockets, counted, cut };
}

test("the address with the most connections loses its oldest idle connections first", () => {
  const many = Array<string>(100).fill("10.0.0.1");
  const { places, sockets, counted, cut } = open(0, ["10.0.0.2", ...many, "10.0.0.3"]);
  for (const socket of sockets.slice(1, 11)) places.setBusyCheck(socket, () => true);
  places.closeIdleConnections();
  expect(cut()).toEqual(Array.from({ length: 64 }, (_, at) => 11 + at));
  expect(counted).toHaveLength(64);
});

test("a new connection is not closed before it has had time to send a request", () => {
  const { places, cut } = open(60_000, ["10.0.0.1", "10.0.0.1"]);
  places.closeIdleConnections();
  expect(cut()).toEqual([]);
});

test("idle connections are closed before the limit is reached", () => {
  const addresses = Array<string>(70).fill("10.0.0.1");
  expect(open(0, addresses, 80).cut()).toEqual([]);
  expect(open(0, [...addresses, "10.0.0.2"], 80).cut()).toHaveLength(64);
});
