/** Local programs reach only verified enclaves, even after members have restarted. */
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer as createHttpServer } from "node:http";
import { syncBuiltinESMExports } from "node:module";
import { connect } from "node:net";
import { join } from "node:path";
import timers from "node:timers/promises";
import { createServer, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { findTunnel, parseTunnelProtocol } from "../../../node/src/http/tunnelProtocol.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { healthTimeoutMs } from "../../../scripts/clusterAccess/health.ts";
import { drawBackOffMs } from "../../../scripts/connect/crowd.ts";
import { dial } from "../../../scripts/connect/dialer.ts";
import { createIdentityLoader, type Identity } from "../../../scripts/connect/identity.ts";
import { createMemberHealth, type MemberHealth } from "../../../scripts/connect/memberHealth.ts";
import {
  type Member,
  openTunnel,
  type Reverify,
  type TrustedMembers,
} from "../../../scripts/connect/tunnel.ts";
import { formatPin } from "../../../scripts/verify/channel.ts";
import { createAuthority } from "../../support/authority.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { listenLocally, portOf } from "../../support/servers.ts";

const host = "127.0.0.1";
const reverifyAfterMs = 1_000_000;

/**
 * Answers with its own name, or that of the client's certificate if there is one, the protocol, and the first bytes
 * received.
 */
async function startMember(name: string): Promise<Member & { heard: () => number }> {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity(host);
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  let heard = 0;
  const respond = (socket: TLSSocket) =>
    socket.on("data", (bytes) => {
      heard += 1;
      socket.write(
        `${socket.getPeerCertificate().subject?.CN ?? name} ${findTunnel(socket)?.protocol} ${bytes}`,
      );
    });
  const clientAuth = { requestCert: true, rejectUnauthorized: false };
  const server = createServer(
    {
      cert,
      key,
      ALPNCallback: ({ protocols }) => protocols.find(parseTunnelProtocol),
      ...clientAuth,
    },
    respond,
  );
  return {
    endpoint: `https://${host}:${await listenLocally(server)}`,
    pin: formatPin(tlsKey),
    heard: () => heard,
  };
}

async function open(
  members: readonly Member[],
  verifyMembers: () => Promise<TrustedMembers>,
  identity?: () => Identity,
) {
  const server = await openTunnel(0, { members, reverifyAfterMs }, verifyMembers, identity);
  onTestFinished(() => void server.close());
  return (payload: string) => {
    const client = connect(portOf(server), host);
    onTestFinished(() => void client.destroy());
    client.write(payload);
    return client;
  };
}

async function readResponse(client: ReturnType<typeof connect>): Promise<string> {
  const [response] = await once(client, "data");
  return String(response);
}

const neverCalled = () => expect.unreachable("nobody had started anew");

test("connections go to members round-robin, with the client's HTTP version", async () => {
  const [a, b] = [await startMember("a"), await startMember("b")];
  const send = await open([a, b], neverCalled);
  const responses = [await readResponse(send("GET /")), await readResponse(send("PRI * HTTP/2.0"))];
  expect(responses.sort()).toEqual(["a h2 PRI * HTTP/2.0", "b http/1.1 GET /"]);
});

test("a server that does not confirm the namespace gets no connection for it", async () => {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity(host);
  const server = createServer({ cert, key: privateKey.export({ type: "pkcs8", format: "pem" }) });
  const endpoint = `https://${host}:${await listenLocally(server)}`;
  const tunnel = { protocol: "h2", port: 2379, hasNamespace: true } as const;
  await expect(dial({ endpoint, pin: formatPin(tlsKey) }, tunnel, null)).rejects.toThrow(
    "has not confirmed the namespace",
  );
  (await dial(await startMember("a"), tunnel, null)).destroy();
});

test("an unreachable member is skipped", async () => {
  const [a, gone] = [await startMember("a"), { endpoint: "https://127.0.0.1:1", pin: "" }];
  const send = await open([a, gone], neverCalled);
  for (const payload of ["1", "2"])
    expect(await readResponse(send(payload))).toBe(`a http/1.1 ${payload}`);
});

test("a member with a new TLS key receives nothing until it is verified", async () => {
  const a = await startMember("a");
  let found: readonly Member[] = [];
  const send = await open([{ ...a, pin: "sha256//of another start" }], async () => ({
    members: found,
    reverifyAfterMs,
  }));
  await once(send("secret"), "close");
  expect(a.heard()).toBe(0);
  found = [a];
  expect(await readResponse(send("secret"))).toBe("a http/1.1 secret");
});

test("a member that fails verification loses its connections, but an unavailable verifier closes none", async () => {
  const [a, b] = [await startMember("a"), await startMember("b")];
  const restarted = { ...b, pin: "sha256//of another start" };
  let verifications = 0;
  const send = await open([restarted, a], async () => {
    verifications += 1;
    if (verifications === 1) throw new Error("the chain is away");
    return { members: [b], reverifyAfterMs };
  });
  const client = send("1");
  expect(await readResponse(client)).toBe("a http/1.1 1");
  // Every second connection reaches the restarted member, and is followed by a new check.
  expect(await readResponse(send("2"))).toBe("a http/1.1 2");
  client.write("3");
  expect(await readResponse(client)).toBe("a http/1.1 3");
  expect(await readResponse(send("4"))).toBe("a http/1.1 4");
  const closed = once(client, "close");
  send("5");
  await closed;
  expect(await readResponse(send("6"))).toBe("b http/1.1 6");
});

test("a member that failed verification is verified again once it is healthy, and only once", async () => {
  let [status, checkCount] = [503, 0];
  const member = createHttpServer((_, response) => {
    checkCount += 1;
    response.writeHead(status).end();
  });
  const untrusted = [`http://${host}:${await listenLocally(member)}`];
  const trusted = { members: [], untrusted, reverifyAfterMs };
  const verify = vi.fn(async () => trusted);
  const server = await openTunnel(0, trusted, verify, undefined, {
    everyMs: 1,
    report: () => undefined,
  });
  onTestFinished(() => void server.close());
  await expect.poll(() => checkCount).toBeGreaterThan(3);
  expect(verify).not.toHaveBeenCalled();
  [status, checkCount] = [200, 0];
  await expect.poll(() => checkCount).toBeGreaterThan(3);
  expect(verify).toHaveBeenCalledOnce();
});

/** Opens a tunnel without health checks, as one of 1,000. @returns a function that sends a request on a new connection */
async function openInCrowd(members: readonly Member[], verify: () => Promise<TrustedMembers>) {
  const memberHealth = { ...createMemberHealth(), crowdSize: () => 1_000 };
  const server = await openTunnel(0, { members, reverifyAfterMs }, verify, undefined, null, {
    memberHealth,
  });
  onTestFinished(() => void server.close());
  return () => {
    const client = connect(portOf(server), host);
    onTestFinished(() => void client.destroy());
    client.write("1");
    return client;
  };
}

test("in a crowd, a client that keeps finding no member does not cause a verification each time", async () => {
  const now = vi.spyOn(performance, "now").mockReturnValue(0);
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  onTestFinished(() => void vi.restoreAllMocks());
  const verify = vi.fn(async () => ({ members: [], reverifyAfterMs }));
  const send = await openInCrowd([], verify);
  const counts: number[] = [];
  for (const nowMs of [0, 1_000, 100_000, 150_000]) {
    now.mockReturnValue(nowMs);
    await once(send(), "close");
    counts.push(verify.mock.calls.length);
  }
  expect(counts).toEqual([1, 1, 1, 2]);
});

test.for([
  { size: 5, expected: [true, true] },
  { size: 6, expected: [false, true] },
])(
  "one of $size sidecars repeats rounds for a starting and for a healthy member: $expected",
  async ({ size, expected }) => {
    let status = 503;
    const member = createHttpServer((_, response) => response.writeHead(status).end());
    const untrusted = [`http://${host}:${await listenLocally(member)}`];
    const trusted = { members: [], untrusted, reverifyAfterMs };
    const decisions: unknown[] = [];
    const verify: Reverify = async (_, mayRepeatRounds) => {
      decisions.push(mayRepeatRounds?.());
      return trusted;
    };
    const health = { everyMs: 1, report: () => undefined };
    const memberHealth = { ...createMemberHealth(), crowdSize: () => size };
    const server = await openTunnel(0, trusted, verify, undefined, health, { memberHealth });
    onTestFinished(() => void server.close());
    await once(connect(portOf(server), host).end("1"), "close");
    status = 200;
    await expect.poll(() => decisions).toEqual(expected);
  },
);

test("in a crowd, the clients of one member reconnect to different members", async () => {
  const members = await Promise.all(["a", "b", "c"].map(startMember));
  const moves = new Set<string>();
  // A common order allows only three of the six moves.
  for (let count = 0; count < 100 && moves.size <= 3; count += 1) {
    const send = await openInCrowd(members, neverCalled);
    const [first, second] = [await readResponse(send()), await readResponse(send())];
    expect(second).not.toBe(first);
    moves.add(first + second);
  }
  expect(moves.size).toBeGreaterThan(3);
});

const everyMs = 1;
const crowdSize = 100;

/** Opens a tunnel to the members "a" and "b". Nothing connects to them, and `check` decides their health. */
async function openWithChecks(check: MemberHealth["check"]): Promise<void> {
  const members = ["a", "b"].map((name) => ({ endpoint: name, pin: name }));
  const trusted = { members, reverifyAfterMs };
  const health = { everyMs, report: () => undefined };
  const memberHealth = { ...createMemberHealth(), check, crowdSize: () => crowdSize };
  const server = await openTunnel(0, trusted, async () => trusted, undefined, health, {
    memberHealth,
  });
  onTestFinished(() => void server.close());
}

test("the checks of a member may back off only after it has lost its connections", async () => {
  const mayBackOffByRound: (boolean | undefined)[] = [];
  await openWithChecks(async ({ endpoint }, mayBackOff) => {
    if (endpoint === "a") return null;
    mayBackOffByRound.push(mayBackOff);
    return "it is unreachable";
  });
  await expect.poll(() => mayBackOffByRound.length).toBeGreaterThanOrEqual(3);
  expect(mayBackOffByRound.slice(0, 3)).toEqual([false, false, true]);
});

test.each([
  ["backs off if it times out with no healthy member", healthTimeoutMs, "no leader", true],
  ["does not back off if it times out with a healthy member", healthTimeoutMs, null, false],
  ["does not back off if it fails before the timeout", healthTimeoutMs / 2, "no leader", false],
])("a round of health checks %s", async (_name, tookMs, reasonOfA, backsOff) => {
  let nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  const pause = vi.spyOn(timers, "setTimeout");
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  // The first round runs before the tunnel listens, and never backs off.
  let roundCount = 0;
  const nextPauseMs = Promise.withResolvers<number | undefined>();
  await openWithChecks(async ({ endpoint }) => {
    if (endpoint === "a") return reasonOfA;
    nowMs += tookMs;
    roundCount += 1;
    if (roundCount === 2)
      pause.mockImplementationOnce((ms) => {
        nextPauseMs.resolve(ms);
        return new Promise<never>(() => undefined);
      });
    return "it is unreachable";
  });
  const backOffMs = drawBackOffMs("handshake", crowdSize, tookMs);
  expect(await nextPauseMs.promise).toBe(backsOff ? backOffMs : everyMs);
});

test("the tunnel presents the current client certificate, until it expires", async () => {
  const directory = temporaryFolder();
  const files = { cert: join(directory, "c.pem"), key: join(directory, "k.pem") };
  const authority = await createAuthority();
  const endsInMs = 3_600_000;
  const write = async (name: string) => {
    const { cert, key } = await authority.issue({ subject: `CN=${name}`, endsInMs });
    await writeFile(files.key, key);
    return () => writeFile(files.cert, cert);
  };
  expect(() => createIdentityLoader(files)).toThrow("c.pem: there is no such file");
  await (await write("ada"))();
  const send = await open([await startMember("a")], neverCalled, createIdentityLoader(files));
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const first = send("1");
  expect(await readResponse(first)).toBe("ada http/1.1 1");
  const finish = await write("bob");
  expect(await readResponse(send("2")), "half-way through a renewal").toBe("ada http/1.1 2");
  await finish();
  expect(await readResponse(send("3"))).toBe("bob http/1.1 3");
  const ended = once(first, "close");
  vi.advanceTimersByTime(endsInMs);
  await ended;
});

test("a request whose client gives up while the tunnel looks for a member reaches none", async () => {
  const member = await startMember("a");
  const [isPreparing, prepared] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const prepare = () => {
    isPreparing.resolve();
    return prepared.promise;
  };
  const trusted = { members: [member], reverifyAfterMs };
  const server = await openTunnel(0, trusted, neverCalled, undefined, null, { prepare });
  onTestFinished(() => void server.close());
  const [leaving, staying] = [connect(portOf(server), host), connect(portOf(server), host)];
  onTestFinished(() => void staying.destroy());
  for (const client of [leaving, staying]) client.write("head ");
  await isPreparing.promise;
  staying.write("body");
  await once(leaving.resume().end("body"), "close");
  prepared.resolve();
  let response = "";
  staying.on("data", (bytes) => {
    response += bytes;
  });
  await expect.poll(() => response).toMatch(/head .*body$/);
  expect(member.heard()).toBe(response.split("http/1.1").length - 1);
});

test.for([
  { reason: null, response: "HTTP/1.1 200 OK" },
  { reason: "no leader", response: "a http/1.1 GET /readyz" },
])(
  "the tunnel answers the image's health check itself only if a member is healthy: $reason",
  async ({ reason, response }) => {
    const trusted = { members: [await startMember("a")], reverifyAfterMs };
    const health = { everyMs: reverifyAfterMs, report: () => undefined };
    const memberHealth = { ...createMemberHealth(), check: async () => reason };
    const server = await openTunnel(0, trusted, neverCalled, undefined, health, { memberHealth });
    onTestFinished(() => void server.close());
    const client = connect(portOf(server), host);
    onTestFinished(() => void client.destroy());
    client.write("GET /readyz?reported HTTP/1.1");
    expect(await readResponse(client)).toContain(response);
    await expect(openTunnel(portOf(server), trusted, neverCalled)).rejects.toThrow(
      "expected another --port",
    );
  },
);

test("members whose membership a recovery has ended get no connection", async () => {
  const a = await startMember("a");
  const send = await open([], async () => ({
    members: [a],
    reverifyAfterMs,
    ended: AbortSignal.abort(),
  }));
  await once(send("secret"), "close");
  expect(a.heard()).toBe(0);
});
