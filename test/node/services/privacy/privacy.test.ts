import { hexToBytes } from "@noble/hashes/utils";
import { expect, test } from "vitest";
import { recoverTextSigner } from "../../../../node/src/chain/signed/signatures.ts";
import { memberWord } from "../../../../node/src/framework/memberWord.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import {
  type BinaryRequest,
  readResponse,
  writeRequest,
} from "../../../../node/src/services/privacy/binaryHttp.ts";
import {
  mediaTypes,
  readKeyConfig,
  sealRequest,
} from "../../../../node/src/services/privacy/encapsulation.ts";
import {
  type KeyStatement,
  keyStatementText,
} from "../../../../node/src/services/privacy/keyStatement.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { type Member, startMembers } from "./members.ts";

const keysAt = async ({ app }: Member) =>
  (await (await app.request("/api/v1/privacy/keys")).json()) as {
    readonly relay: string;
    readonly keys: readonly KeyStatement[];
  };

async function keyFor({ wallet }: Member, relay: Member) {
  const { keys } = await keysAt(relay);
  const { config } = keys.find(({ member }) => member === wallet) ?? expect.fail();
  return readKeyConfig(hexToBytes(config));
}

/** @param address the caller's address */
function relayed({ app }: Member, gateway: string, body: Uint8Array<ArrayBuffer>, address = "") {
  const headers = { "content-type": mediaTypes.request };
  const env = { incoming: { socket: { remoteAddress: address } } };
  return app.request(
    `/api/v1/privacy/relay/${gateway}`,
    { method: "POST", headers, body },
    env as never,
  );
}

const plain = { method: "GET", scheme: "http", authority: "", fields: [], body: new Uint8Array() };

async function ask(relay: Member, gateway: Member, asked: Partial<BinaryRequest>) {
  const key = await keyFor(gateway, relay);
  const request = { ...plain, path: "/", ...asked };
  const { sealed, openResponse } = await sealRequest(key, writeRequest(request));
  const response = await relayed(relay, gateway.wallet, sealed);
  expect(response.status).toBe(200);
  expect(response.headers.get("content-type")).toBe(mediaTypes.response);
  const answer = readResponse(await openResponse(new Uint8Array(await response.arrayBuffer())));
  return { status: answer.status, body: JSON.parse(Buffer.from(answer.body).toString("utf8")) };
}

test("one member relays a request, and another responds using only the sealed content", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const fields = [["authorization", "token"]] as const;
  const body = new Uint8Array(Buffer.from("hello"));
  const answer = await ask(a, b, { method: "POST", path: "/echo", fields, body });
  expect(answer).toEqual({
    status: 200,
    body: {
      headers: [
        ["authorization", "token"],
        ["content-length", "5"],
      ],
      body: "hello",
    },
  });
  const relays = (await (await b.app.request("/api/v1/privacy/relays")).json()) as object[];
  const counted = { isHealthy: true, relays: true, failed: 0 };
  expect(relays.slice(0, 2)).toEqual([
    { member: a.wallet, endpoint: "http://node1.test", ...counted, relayed: 1, answered: 0 },
    { member: b.wallet, endpoint: "http://node2.test", ...counted, relayed: 0, answered: 1 },
  ]);
});

test("the gateway sets content-length itself, ignoring the client's", async () => {
  const [a, b] = startMembers() as [Member, Member];
  for (const length of ["abc", "1", "-5"]) {
    const post = { method: "POST", path: "/echo", fields: [["content-length", length]] } as const;
    const short = await ask(a, b, { ...post, body: new Uint8Array(Buffer.from("hello")) });
    expect(short.body.headers).toEqual([["content-length", "5"]]);
    const long = await ask(a, b, { ...post, body: new Uint8Array(101) });
    expect(long).toMatchObject({ status: 413, body: { code: "request.tooLarge" } });
  }
});

test("a member with relaying turned off still acts as a gateway", async () => {
  const [a, b, c] = startMembers() as [Member, Member, Member];
  const tell = (relays: boolean) => a.tell({ member: a.wallet, relays });
  expect(tell(false)).toMatchObject({ status: 200, body: { member: a.wallet, relays: false } });
  const { sealed } = await sealRequest(await keyFor(b, a), writeRequest({ ...plain, path: "/" }));
  const refused = await relayed(a, b.wallet, sealed);
  expect([refused.status, await refused.json()]).toMatchObject([503, { code: "privacy.resting" }]);
  expect((await ask(b, a, { path: "/" })).status).toBe(200);
  const asked = async (path: string) => (await c.app.request(`/api/v1/privacy${path}`)).json();
  expect(await asked("")).toEqual({
    members: 3,
    healthy: 3,
    relays: 2,
    relayed: 1,
    failed: 0,
    answered: 1,
  });
  const ways = (await asked("/circuits")) as { relay: object; gateway: object }[];
  const [atA, atB, atC] = [a, b, c].map(({ wallet, url }) => ({ member: wallet, endpoint: url }));
  expect(ways).toEqual([
    ...[atA, atC].map((gateway) => ({ relay: atB, gateway })),
    ...[atA, atB].map((gateway) => ({ relay: atC, gateway })),
  ]);
  expect(tell(true).status).toBe(200);
  expect((await relayed(a, b.wallet, sealed)).status).toBe(200);
  const nobody = { member: `0x${"99".repeat(20)}` };
  expect(a.tell(nobody)).toMatchObject({ status: 404, body: { code: "privacy.unknown" } });
});

test("members sign their keys and attach a quote", async () => {
  const [a] = startMembers() as [Member];
  const { relay, keys } = await keysAt(a);
  expect(relay).toBe(a.wallet);
  expect(keys).toHaveLength(3);
  const { chainId, contract } = inMemory([]).cluster;
  for (const { member, config, signature, quote } of keys) {
    const word = keyStatementText({ chainId, contract, member, config });
    expect(recoverTextSigner(memberWord("privacy", word), signature)).toBe(member);
    expect(quote).toBe(Buffer.from(word).toString("hex"));
    const own = await a.app.request(`/api/v1/privacy/keys/${member}`);
    expect(own.headers.get("content-type")).toBe(mediaTypes.keys);
    expect(Buffer.from(await own.arrayBuffer()).toString("hex")).toBe(`0029${config}`);
  }
});

test("a relay forwards requests only to other members", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const { sealed } = await sealRequest(await keyFor(b, a), writeRequest({ ...plain, path: "/" }));
  const elsewhere = `0x${"99".repeat(20)}`;
  for (const whom of [a.wallet, elsewhere]) {
    const refused = await relayed(a, whom, sealed);
    expect(refused.status).toBe(404);
    expect(await refused.json()).toMatchObject({ code: "privacy.unknown" });
  }
  const untyped = await a.app.request(`/api/v1/privacy/relay/${b.wallet}`, { method: "POST" });
  expect(untyped.status).toBe(415);
  const large = await relayed(a, b.wallet, new Uint8Array(1_048_577));
  expect(large.status).toBe(413);
});

test("incomplete requests do not block other clients", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const stalled = Array.from({ length: 100 }, () => {
    const body = new ReadableStream({ start: (stream) => stream.enqueue(Uint8Array.of(1)) });
    const headers = { "content-type": mediaTypes.request };
    const sent = { method: "POST", headers, body, duplex: "half" } as const;
    return a.app.request(`/api/v1/privacy/relay/${b.wallet}`, sent);
  });
  const first = Promise.race(stalled).then(({ status }) => expect.unreachable(`${status}`));
  expect(await Promise.race([first, ask(a, b, { path: "/" })])).toMatchObject({ status: 200 });
});

test("one address cannot take all slots of a relay", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const key = await keyFor(b, a);
  const from = async (address: string, path: string) => {
    const { sealed } = await sealRequest(key, writeRequest({ ...plain, path }));
    return relayed(a, b.wallet, sealed, address);
  };
  const flood = Array.from({ length: 100 }, () => from("192.0.2.1", "/never"));
  expect((await Promise.race(flood)).status).toBe(503);
  expect((await from("192.0.2.1", "/")).status).toBe(503);
  expect((await from("192.0.2.2", "/")).status).toBe(200);
});

test("a replayed request is refused, and a wrong key returns the RFC's problem type", async () => {
  const [a, b, c] = startMembers() as [Member, Member, Member];
  const { sealed } = await sealRequest(await keyFor(b, a), writeRequest({ ...plain, path: "/" }));
  const both = await Promise.all([relayed(a, b.wallet, sealed), relayed(c, b.wallet, sealed)]);
  expect(both.map(({ status }) => status).toSorted()).toEqual([200, 409]);
  const misled = await relayed(a, c.wallet, sealed);
  expect(misled.status).toBe(400);
  const type = "https://iana.org/assignments/http-problem-types#ohttp-key";
  expect(await misled.json()).toMatchObject({ type, code: "privacy.key" });
});

test("a gateway's errors are sealed, so only the client reads them", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const refused = async (asked: Partial<BinaryRequest>) => {
    const { status, body } = await ask(a, b, asked);
    return [status, body.code];
  };
  expect(await refused({ path: "/nowhere" })).toEqual([404, "request.unknownPath"]);
  expect(await refused({ path: "nowhere" })).toEqual([400, "privacy.malformed"]);
  expect(await refused({ method: "CONNECT" })).toEqual([400, "privacy.malformed"]);
  expect(await refused({ authority: "bank.example" })).toEqual([421, "privacy.elsewhere"]);
  expect(await refused({ path: "/endless" })).toEqual([400, "privacy.answerTooLong"]);
  const again = { method: "POST", path: `/api/v1/privacy/relay/${a.wallet}` };
  const fields = [["content-type", mediaTypes.request]] as const;
  expect(await refused({ ...again, fields })).toEqual([400, "privacy.nested"]);
  expect((await ask(a, b, { path: "/", authority: "node2.test" })).status).toBe(200);
});

test("sealed requests have the same header size limit as plain HTTP", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const half = "a&".repeat(httpLimits.headerBytesMax / 4);
  const tooLarge = { status: 431, body: { code: "request.headersTooLarge" } };
  expect(await ask(a, b, { path: `/?${half}${half}` })).toMatchObject(tooLarge);
  expect(await ask(a, b, { path: `/?${half}`, fields: [["x", half]] })).toMatchObject(tooLarge);
  expect(await ask(a, b, { path: `/?${half}` })).toMatchObject({ status: 200 });
});
