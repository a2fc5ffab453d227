/** `connect` passes connections on to members that serve. */
import { once } from "node:events";
import { createServer as createHttpServer, get } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { createHealthReports, healthProtocol } from "../../../node/src/http/healthReports.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { type Member, openTunnel } from "../../../scripts/connect/tunnel.ts";
import { formatPin } from "../../../scripts/verify/channel.ts";
import { listenLocally, portOf } from "../../support/servers.ts";

const host = "127.0.0.1";
const reverifyAfterMs = 1_000_000;

type Health = "healthy" | "cut off" | "silent";

/** It reports its health as a node does, and responds to every request with its name. */
async function startMember(name: string, health: Health = "healthy") {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity(host);
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const state = { health };
  const reports = createHealthReports(
    () =>
      state.health === "cut off"
        ? { ok: false, condition: "noLeader", reason: "no leader" }
        : { ok: true },
    async () => null,
  );
  onTestFinished(reports.close);
  const http = createHttpServer({ keepAliveTimeout: reverifyAfterMs }, (_, response) =>
    response.end(name),
  );
  const server = createServer(
    { cert, key, ALPNCallback: ({ protocols }) => protocols[0] },
    (socket) => {
      if (socket.alpnProtocol !== healthProtocol) return void http.emit("connection", socket);
      const write = socket.write.bind(socket);
      socket.write = (lines: Buffer | string) => state.health === "silent" || write(lines);
      reports.serve(socket);
    },
  );
  const endpoint = `https://${host}:${await listenLocally(server)}`;
  return Object.assign(state, { endpoint, pin: formatPin(tlsKey) });
}

async function open(members: readonly Member[], verified = members) {
  const reports: string[] = [];
  const server = await openTunnel(
    0,
    { members, reverifyAfterMs },
    async () => ({ members: verified, reverifyAfterMs }),
    () => null,
    { everyMs: 20, report: (sentence) => reports.push(sentence) },
  );
  onTestFinished(() => void server.close());
  const port = portOf(server);
  /** The members that answer four new connections. */
  async function answering(): Promise<readonly string[]> {
    const names = new Set<string>();
    for (let count = 0; count < 4; count += 1) {
      const [response] = await once(get({ host, port, agent: false }), "response");
      names.add(await text(response));
    }
    return [...names].sort();
  }
  return { port, reports, answering };
}

test("a partitioned member gets no connections until it is healthy again", async () => {
  const [a, b] = [await startMember("a", "cut off"), await startMember("b")];
  const { reports, answering } = await open([a, b]);
  expect(await answering()).toEqual(["b"]);
  expect(reports).toContain(`${a.endpoint} is excluded: no leader`);
  a.health = "healthy";
  await expect.poll(answering).toEqual(["a", "b"]);
  expect(reports).toContain(`${a.endpoint} is healthy again, and gets connections.`);
});

test.each(["cut off", "silent"] as const)(
  "a member that becomes %s loses its connections",
  async (health) => {
    const [a, b] = [await startMember("a"), await startMember("b", "cut off")];
    const { port, answering } = await open([a, b]);
    const client = connect(port, host);
    onTestFinished(() => void client.destroy());
    client.write("GET / HTTP/1.1\r\nhost: any\r\n\r\n");
    expect(String(await once(client, "data"))).toMatch(/a$/);
    a.health = health;
    b.health = "healthy";
    await once(client, "close");
    expect(await answering()).toEqual(["b"]);
  },
);

test("connections are forwarded even if no member is healthy", async () => {
  const members = [await startMember("a", "cut off"), await startMember("b", "cut off")];
  const { reports, answering } = await open(members);
  expect(await answering()).toEqual(["a", "b"]);
  expect(reports).toEqual(["No member is healthy. Connections go to any that accepts them."]);
});

test("a member with a new TLS key is verified and used again before any client tries it", async () => {
  const [a, b] = [await startMember("a"), await startMember("b")];
  const { answering } = await open([{ ...a, pin: "sha256//of another start" }, b], [a, b]);
  await expect.poll(answering).toEqual(["a", "b"]);
});

test("when no member is healthy any more, the members are verified again", async () => {
  const [a, b] = [await startMember("a", "cut off"), await startMember("b")];
  const { answering } = await open([a], [b]);
  await expect.poll(() => answering().catch(() => [])).toEqual(["b"]);
});

test("healthy members lose their connections when a recovery ends them, before any verification ends", async () => {
  const recovery = new AbortController();
  const trusted = { members: [await startMember("a")], reverifyAfterMs, ended: recovery.signal };
  const server = await openTunnel(0, trusted, () => new Promise(() => undefined));
  onTestFinished(() => void server.close());
  const client = connect(portOf(server), host);
  client.write("GET / HTTP/1.1\r\nhost: any\r\n\r\n");
  expect(String(await once(client, "data"))).toMatch(/a$/);
  recovery.abort();
  await expect.poll(() => client.closed).toBe(true);
});
