/** Local programs reach only verified enclaves, even after members have restarted. */
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { createServer, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { createTlsIdentity } from "../../../../node/src/transport/identity.ts";
import {
  createIdentityLoader,
  type Identity,
} from "../../../../scripts/operations/connect/identity.ts";
import {
  type Member,
  openTunnel,
  type TrustedMembers,
} from "../../../../scripts/operations/connect/tunnel.ts";
import { formatPin } from "../../../../scripts/operations/verify/channel.ts";
import { createAuthority } from "../../../support/authority.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { listenLocally, portOf } from "../../../support/servers.ts";

const host = "127.0.0.1";
const againMs = 1_000_000;

/**
 * Answers with its own name, or that of the client's certificate if there is one, the protocol, and the first bytes
 * received.
 */
async function startMember(name: string): Promise<Member & { heard: () => number }> {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity(host);
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  let heard = 0;
  const answer = (socket: TLSSocket) =>
    socket.on("data", (bytes) => {
      heard += 1;
      socket.write(
        `${socket.getPeerCertificate().subject?.CN ?? name} ${socket.alpnProtocol} ${bytes}`,
      );
    });
  const asking = { requestCert: true, rejectUnauthorized: false };
  const server = createServer({ cert, key, ALPNProtocols: ["h2", "http/1.1"], ...asking }, answer);
  return {
    endpoint: `https://${host}:${await listenLocally(server)}`,
    pin: formatPin(tlsKey),
    heard: () => heard,
  };
}

async function open(
  members: readonly Member[],
  look: () => Promise<TrustedMembers>,
  identity?: () => Identity,
) {
  const server = await openTunnel(0, { members, againMs }, look, identity);
  onTestFinished(() => void server.close());
  return (words: string) => {
    const client = connect(portOf(server), host);
    onTestFinished(() => void client.destroy());
    client.write(words);
    return client;
  };
}

async function answerTo(client: ReturnType<typeof connect>): Promise<string> {
  const [answer] = await once(client, "data");
  return String(answer);
}

const unasked = () => expect.unreachable("nobody had started anew");

test("connections go to members round-robin, with the client's HTTP version", async () => {
  const [a, b] = [await startMember("a"), await startMember("b")];
  const say = await open([a, b], unasked);
  const answers = [await answerTo(say("GET /")), await answerTo(say("PRI * HTTP/2.0"))];
  expect(answers.sort()).toEqual(["a h2 PRI * HTTP/2.0", "b http/1.1 GET /"]);
});

test("an unreachable member is skipped", async () => {
  const [a, gone] = [await startMember("a"), { endpoint: "https://127.0.0.1:1", pin: "" }];
  const say = await open([a, gone], unasked);
  for (const words of ["1", "2"]) expect(await answerTo(say(words))).toBe(`a http/1.1 ${words}`);
});

test("a member with a new TLS key receives nothing until it is verified", async () => {
  const a = await startMember("a");
  let found: readonly Member[] = [];
  const say = await open([{ ...a, pin: "sha256//of another start" }], async () => ({
    members: found,
    againMs,
  }));
  await once(say("secret"), "close");
  expect(a.heard()).toBe(0);
  found = [a];
  expect(await answerTo(say("secret"))).toBe("a http/1.1 secret");
});

test("a member that fails verification loses its connections, but an unavailable verifier closes none", async () => {
  const [a, b] = [await startMember("a"), await startMember("b")];
  const restarted = { ...b, pin: "sha256//of another start" };
  let looks = 0;
  const say = await open([restarted, a], async () => {
    looks += 1;
    if (looks === 1) throw new Error("the chain is away");
    return { members: [b], againMs };
  });
  const client = say("1");
  expect(await answerTo(client)).toBe("a http/1.1 1");
  // Every second connection reaches the restarted member, and is followed by a new check.
  expect(await answerTo(say("2"))).toBe("a http/1.1 2");
  client.write("3");
  expect(await answerTo(client)).toBe("a http/1.1 3");
  expect(await answerTo(say("4"))).toBe("a http/1.1 4");
  const closed = once(client, "close");
  say("5");
  await closed;
  expect(await answerTo(say("6"))).toBe("b http/1.1 6");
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
  const say = await open([await startMember("a")], unasked, createIdentityLoader(files));
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const first = say("1");
  expect(await answerTo(first)).toBe("ada http/1.1 1");
  const finish = await write("bob");
  expect(await answerTo(say("2")), "half-way through a renewal").toBe("ada http/1.1 2");
  await finish();
  expect(await answerTo(say("3"))).toBe("bob http/1.1 3");
  const ended = once(first, "close");
  vi.advanceTimersByTime(endsInMs);
  await ended;
});
