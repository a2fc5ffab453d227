import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { openLink, stallMs } from "../../../../scripts/local/network/link.ts";
import {
  listen,
  type PeerProxy,
  startPeerProxy,
} from "../../../../scripts/local/network/peerProxy.ts";
import { patience } from "../../../support/patience.ts";

const host = "127.0.0.1";
const cut = { ...openLink, isCut: true };

type Side = { readonly socket: Socket; received(): string; ended(): boolean };
type Fixture = {
  readonly proxy: PeerProxy;
  /** Connects from node 0 to node 1, or to the node that advertises that port. */
  dial(at?: number): Promise<{ readonly dialler: Side; readonly listener: () => Side | undefined }>;
};

/** Node 1 listens behind the proxy. Connections count as node 0's while `findSourceNode` returns 0. */
async function startFixture(dialler: () => number | null = () => 0): Promise<Fixture> {
  const accepted: Side[] = [];
  const server: Server = createServer((socket) => accepted.push(trackSocket(socket)));
  const port = await listen(server, host);
  const proxy = await startPeerProxy({
    host,
    count: 2,
    getBackendPort: () => port,
    findSourceNode: dialler,
  });
  onTestFinished(async () => {
    for (const { socket } of accepted) socket.destroy();
    await proxy.close();
    server.close();
  });
  return {
    proxy,
    async dial(at = proxy.ports[1] ?? 0) {
      const before = accepted.length;
      const socket = connect({ host, port: at });
      onTestFinished(() => void socket.destroy());
      await once(socket, "connect");
      return { dialler: trackSocket(socket), listener: () => accepted[before] };
    },
  };
}

function trackSocket(socket: Socket): Side {
  let text = "";
  let isClosed = false;
  socket.on("data", (bytes: Buffer) => {
    text += bytes.toString();
  });
  socket.on("error", () => undefined);
  socket.on("close", () => {
    isClosed = true;
  });
  return { socket, received: () => text, ended: () => isClosed };
}

test("a node that is added later is proxied, and connections to it go through a simulated link", async () => {
  const { proxy, dial } = await startFixture(() => 7);
  const front = createServer();
  const free = await listen(front, host);
  await new Promise<void>((resolve) => front.close(() => resolve()));
  await proxy.open(5, free);
  const delivered: number[] = [];
  proxy.link(7, 5).onDelivery((bytes) => delivered.push(bytes));

  const { dialler, listener } = await dial(free);
  dialler.socket.write("there");
  await vi.waitFor(() => expect(listener()?.received()).toBe("there"), patience);
  expect(delivered).toEqual([5]);
});

test("bytes pass both ways over an open link", async () => {
  const { dial } = await startFixture();
  const { dialler, listener } = await dial();
  dialler.socket.write("there");
  await vi.waitFor(() => expect(listener()?.received()).toBe("there"), patience);
  listener()?.socket.write("back");
  await vi.waitFor(() => expect(dialler.received()).toBe("back"), patience);
});

test("a cut link holds back one direction, and healing it delivers everything in order", async () => {
  const { proxy, dial } = await startFixture();
  const { dialler, listener } = await dial();
  proxy.link(0, 1).set(cut);
  dialler.socket.write("one ");
  dialler.socket.write("two");
  listener()?.socket.write("the other way");
  await vi.waitFor(() => expect(listener()).toBeDefined(), patience);
  listener()?.socket.write(" is open");
  await vi.waitFor(() => expect(dialler.received()).toContain("is open"), patience);
  expect(listener()?.received()).toBe("");
  proxy.link(0, 1).set(openLink);
  await vi.waitFor(() => expect(listener()?.received()).toBe("one two"), patience);
});

test("a closed connection reaches the other end only after the link is healed", async () => {
  const { proxy, dial } = await startFixture();
  const { dialler, listener } = await dial();
  dialler.socket.write("x");
  await vi.waitFor(() => expect(listener()?.received()).toBe("x"), patience);
  proxy.link(0, 1).set(cut);
  dialler.socket.resetAndDestroy();
  // A later connection gets through, so the end of this one has already reached the proxy.
  const later = await dial();
  await vi.waitFor(() => expect(later.listener()).toBeDefined(), patience);
  expect(listener()?.ended()).toBe(false);
  proxy.link(0, 1).set(openLink);
  await vi.waitFor(() => expect(listener()?.ended()).toBe(true), patience);
});

test("a reset ends both sides at once", async () => {
  const { proxy, dial } = await startFixture();
  const { dialler, listener } = await dial();
  dialler.socket.write("x");
  await vi.waitFor(() => expect(listener()?.received()).toBe("x"), patience);
  proxy.reset(1, 0);
  await vi.waitFor(
    () => expect([dialler.ended(), listener()?.ended()]).toEqual([true, true]),
    patience,
  );
});

test("a delay in one direction does not affect the other", async () => {
  const { proxy, dial } = await startFixture();
  const { dialler, listener } = await dial();
  await vi.waitFor(() => expect(listener()).toBeDefined(), patience);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  // Each check of `waitFor` advances the clock a little, but never this far.
  const delayMs = 2 * patience.timeout;
  proxy.link(0, 1).set({ ...openLink, delayMs });
  dialler.socket.write("first");
  listener()?.socket.write("second");
  await vi.waitFor(() => expect(dialler.received()).toBe("second"), patience);
  expect(listener()?.received()).toBe("");
  await vi.waitFor(() => {
    vi.advanceTimersByTime(delayMs);
    expect(listener()?.received()).toBe("first");
  }, patience);
});

test("data much larger than a link's buffer arrives intact", async () => {
  const { proxy, dial } = await startFixture();
  const { dialler, listener } = await dial();
  proxy.link(0, 1).set({ ...openLink, delayMs: 2, jitterMs: 4 });
  const text = Array.from({ length: 200_000 }, (_, at) => `${at},`).join("");
  dialler.socket.end(text);
  await vi.waitFor(() => expect(listener()?.received().length).toBe(text.length), patience);
  expect(listener()?.received()).toBe(text);
});

test("a connection from a process that is not a node is closed", async () => {
  const { dial } = await startFixture(() => null);
  const { dialler, listener } = await dial();
  await vi.waitFor(() => expect(dialler.ended()).toBe(true), patience);
  expect(listener()).toBeUndefined();
});

test("delivery listeners are called before the bytes arrive", async () => {
  const { proxy, dial } = await startFixture();
  const { dialler, listener } = await dial();
  const seen: string[] = [];
  const end = proxy
    .link(0, 1)
    .onDelivery((bytes) => seen.push(`${bytes}, ${listener()?.received()}`));
  dialler.socket.write("abc");
  await vi.waitFor(() => expect(listener()?.received()).toBe("abc"), patience);
  end();
  dialler.socket.write("d");
  await vi.waitFor(() => expect(listener()?.received()).toBe("abcd"), patience);
  expect(seen).toHaveLength(1);
  expect(seen[0]).toMatch(/^3, (undefined)?$/);
});

test("a lost chunk is delayed by retransmission timeouts that double", () => {
  const draws =
    (...values: number[]) =>
    () =>
      values.shift() ?? 1;
  expect(stallMs(0.1, draws(0.5))).toBe(0);
  expect(stallMs(0.1, draws(0.05, 0.5))).toBe(200);
  expect(stallMs(0.1, draws(0.05, 0.05, 0.5))).toBe(600);
  expect(stallMs(1, () => 0)).toBe(200 + 400 + 800 + 1_600 + 3_200);
});

test("the proxy frees no bytes that a slow receiver has yet to get", async () => {
  const { dialler, listener } = await (await startFixture()).dial();
  await expect.poll(listener, patience).toBeDefined();
  const socket = listener()?.socket;
  socket?.on("data", () => {
    socket.pause();
    setTimeout(() => socket.resume(), 1);
  });
  const text = randomBytes(4_000_000).toString("hex");
  dialler.socket.end(text);
  await expect.poll(() => listener()?.ended(), patience).toBe(true);
  expect(listener()?.received() === text).toBe(true);
});
