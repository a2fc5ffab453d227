import { hexToBytes } from "@noble/hashes/utils.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { recoverTextSigner } from "../../../../node/src/chain/signed/signatures.ts";
import { memberWord } from "../../../../node/src/framework/memberWord.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import {
  type BinaryRequest,
  readResponse,
  writeRequest,
} from "../../../../node/src/sealed/binaryHttp.ts";
import {
  mediaTypes,
  readKeyConfig,
  sealRequest,
} from "../../../../node/src/sealed/encapsulation.ts";
import { type KeyStatement, keyStatementText } from "../../../../node/src/sealed/keyStatement.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { type Member, startMembers } from "./members.ts";

const fetchKeys = async ({ app }: Member) =>
  (await (await app.request("/api/v1/privacy/keys")).json()) as {
    readonly relay: string;
    readonly keys: readonly KeyStatement[];
  };

async function fetchGatewayKey({ wallet }: Member, relay: Member) {
  const { keys } = await fetchKeys(relay);
  const { config } = keys.find(({ member }) => member === wallet) ?? expect.fail();
  return readKeyConfig(hexToBytes(config));
}

/** @param address the caller's address */
function postToRelay(
  { app }: Member,
  gateway: string,
  body: Uint8Array<ArrayBuffer>,
  address = "",
) {
  const headers = { "content-type": mediaTypes.request };
  const env = { incoming: { socket: { remoteAddress: address } } };
  return app.request(
    `/api/v1/privacy/relay/${gateway}`,
    { method: "POST", headers, body },
    env as never,
  );
}

const plain = { method: "GET", scheme: "http", authority: "", fields: [], body: new Uint8Array() };

async function sendOblivious(relay: Member, gateway: Member, overrides: Partial<BinaryRequest>) {
  const key = await fetchGatewayKey(gateway, relay);
  const request = { ...plain, path: "/", ...overrides };
  const { sealed, openResponse } = await sealRequest(key, writeRequest(request));
  const response = await postToRelay(relay, gateway.wallet, sealed);
  expect(response.status).toBe(200);
  expect(response.headers.get("content-type")).toBe(mediaTypes.response);
  const result = readResponse(await openResponse(new Uint8Array(await response.arrayBuffer())));
  return { status: result.status, body: JSON.parse(Buffer.from(result.body).toString("utf8")) };
}

test("one member relays a request, and another member responds using only the encrypted content", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const fields = [["authorization", "token"]] as const;
  const body = new Uint8Array(Buffer.from("hello"));
  const result = await sendOblivious(a, b, { method: "POST", path: "/echo", fields, body });
  expect(result).toEqual({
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
  expect(relays.slice(0, 2)).toMatchObject([
    { member: a.wallet, endpoint: "http://node1.test", ...counted, relayed: 1, answered: 0 },
    { member: b.wallet, endpoint: "http://node2.test", ...counted, relayed: 0, answered: 1 },
  ]);
});

test("the gateway sets content-length itself, ignoring the client's", async () => {
  const [a, b] = startMembers() as [Member, Member];
  for (const length of ["abc", "1", "-5"]) {
    const post = { method: "POST", path: "/echo", fields: [["content-length", length]] } as const;
    const short = await sendOblivious(a, b, {
      ...post,
      body: new Uint8Array(Buffer.from("hello")),
    });
    expect(short.body.headers).toEqual([["content-length", "5"]]);
    const long = await sendOblivious(a, b, { ...post, body: new Uint8Array(101) });
    expect(long).toMatchObject({ status: 413, body: { code: "request.tooLarge" } });
  }
});

test("a member with relaying turned off still acts as a gateway", async () => {
  const [a, b, c] = startMembers() as [Member, Member, Member];
  const setRelaying = (relays: boolean) => a.tell({ member: a.wallet, relays });
  expect(setRelaying(false)).toMatchObject({
    status: 200,
    body: { member: a.wallet, relays: false },
  });
  const { sealed } = await sealRequest(
    await fetchGatewayKey(b, a),
    writeRequest({ ...plain, path: "/" }),
  );
  const refused = await postToRelay(a, b.wallet, sealed);
  expect([refused.status, await refused.json()]).toMatchObject([503, { code: "privacy.resting" }]);
  expect((await sendOblivious(b, a, { path: "/" })).status).toBe(200);
  const asked = async (path: string) => (await c.app.request(`/api/v1/privacy${path}`)).json();
  expect(await asked("")).toEqual({
    members: 3,
    healthy: 3,
    relays: 2,
    relayed: 1,
    failed: 0,
    answered: 1,
  });
  const circuits = (await asked("/circuits")) as { relay: object; gateway: object }[];
  const [atA, atB, atC] = [a, b, c].map(({ wallet, url }) => ({ member: wallet, endpoint: url }));
  const unused = { relayed: 0, failed: 0, isInUse: false };
  expect(circuits).toEqual([
    { relay: atB, gateway: atA, relayed: 1, failed: 0, isInUse: true },
    { relay: atB, gateway: atC, ...unused },
    ...[atA, atB].map((gateway) => ({ relay: atC, gateway, ...unused })),
  ]);
  expect(setRelaying(true).status).toBe(200);
  expect((await postToRelay(a, b.wallet, sealed)).status).toBe(200);
  const nobody = { member: `0x${"99".repeat(20)}` };
  expect(a.tell(nobody)).toMatchObject({ status: 404, body: { code: "privacy.unknown" } });
});

test("/api/privacy/circuits lists a path only for ten minutes after it relayed a request", async () => {
  const [a, b, c] = startMembers() as [Member, Member, Member];
  const listInUse = async () => (await c.app.request("/api/privacy/circuits")).json();
  expect(await listInUse()).toEqual([]);
  await sendOblivious(b, a, { path: "/" });
  expect(await listInUse()).toMatchObject([
    { relay: { member: b.wallet }, gateway: { member: a.wallet }, relayed: 1 },
  ]);
  const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 600_000);
  onTestFinished(() => clock.mockRestore());
  expect(await listInUse()).toEqual([]);
});

test("a request for one more relay is refused if all members relay, even with a new region", () => {
  const [a, b] = startMembers() as [Member, Member];
  const deploy = () => a.tell({ nodeType: "mixnode", region: "us-east" });
  expect(deploy()).toMatchObject({ status: 409, body: { code: "privacy.allRelay" } });
  a.tell({ member: b.wallet, relays: false });
  expect(deploy()).toMatchObject({ status: 200, body: { member: b.wallet, relays: true } });
  expect(deploy().status).toBe(409);
  expect(a.tell({ region: "eu" })).toMatchObject({ status: 200, body: { member: a.wallet } });
});

test("members sign their gateway keys and attach a quote", async () => {
  const [a] = startMembers() as [Member];
  const { relay, keys } = await fetchKeys(a);
  expect(relay).toBe(a.wallet);
  expect(keys).toHaveLength(3);
  const { chainId, contract } = inMemory([]).cluster;
  for (const { member, config, signature, quote } of keys) {
    const statement = keyStatementText({ chainId, contract, member, config });
    expect(recoverTextSigner(memberWord("privacy", statement), signature)).toBe(member);
    expect(quote).toBe(Buffer.from(statement).toString("hex"));
    const own = await a.app.request(`/api/v1/privacy/keys/${member}`);
    expect(own.headers.get("content-type")).toBe(mediaTypes.keys);
    expect(Buffer.from(await own.arrayBuffer()).toString("hex")).toBe(`0029${config}`);
  }
});

test("a relay forwards requests only to other members", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const { sealed } = await sealRequest(
    await fetchGatewayKey(b, a),
    writeRequest({ ...plain, path: "/" }),
  );
  const elsewhere = `0x${"99".repeat(20)}`;
  for (const recipient of [a.wallet, elsewhere]) {
    const refused = await postToRelay(a, recipient, sealed);
    expect(refused.status).toBe(404);
    expect(await refused.json()).toMatchObject({ code: "privacy.unknown" });
  }
  const untyped = await a.app.request(`/api/v1/privacy/relay/${b.wallet}`, { method: "POST" });
  expect(untyped.status).toBe(415);
  const large = await postToRelay(a, b.wallet, new Uint8Array(1_048_577));
  expect(large.status).toBe(413);
});

test("a member's address may have capital letters, as in a checksum", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const request = writeRequest({ ...plain, path: "/" });
  const { sealed } = await sealRequest(await fetchGatewayKey(b, a), request);
  const address = `0x${b.wallet.slice(2).toUpperCase()}`;
  expect(address).not.toBe(b.wallet);
  expect((await a.app.request(`/api/v1/privacy/keys/${address}`)).status).toBe(200);
  expect((await postToRelay(a, address, sealed)).status).toBe(200);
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
  expect(await Promise.race([first, sendOblivious(a, b, { path: "/" })])).toMatchObject({
    status: 200,
  });
});

test("one address cannot take all slots of a relay", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const key = await fetchGatewayKey(b, a);
  const from = async (address: string, path: string) => {
    const { sealed } = await sealRequest(key, writeRequest({ ...plain, path }));
    return postToRelay(a, b.wallet, sealed, address);
  };
  const flood = Array.from({ length: 100 }, () => from("192.0.2.1", "/never"));
  expect((await Promise.race(flood)).status).toBe(503);
  expect((await from("192.0.2.1", "/")).status).toBe(503);
  expect((await from("192.0.2.2", "/")).status).toBe(200);
});

test("a replayed request is refused, and a wrong key returns the RFC's problem type", async () => {
  const [a, b, c] = startMembers() as [Member, Member, Member];
  const { sealed } = await sealRequest(
    await fetchGatewayKey(b, a),
    writeRequest({ ...plain, path: "/" }),
  );
  const both = await Promise.all([
    postToRelay(a, b.wallet, sealed),
    postToRelay(c, b.wallet, sealed),
  ]);
  expect(both.map(({ status }) => status).toSorted()).toEqual([200, 409]);
  const misled = await postToRelay(a, c.wallet, sealed);
  expect(misled.status).toBe(400);
  const type = "https://iana.org/assignments/http-problem-types#ohttp-key";
  expect(await misled.json()).toMatchObject({ type, code: "privacy.key" });
});

test("a gateway's errors are encrypted, so only the client can read them", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const refused = async (overrides: Partial<BinaryRequest>) => {
    const { status, body } = await sendOblivious(a, b, overrides);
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
  expect((await sendOblivious(a, b, { path: "/", authority: "node2.test" })).status).toBe(200);
});

test("encrypted requests have the same header size limit as plain HTTP", async () => {
  const [a, b] = startMembers() as [Member, Member];
  const half = "a&".repeat(httpLimits.headerBytesMax / 4);
  const tooLarge = { status: 431, body: { code: "request.headersTooLarge" } };
  expect(await sendOblivious(a, b, { path: `/?${half}${half}` })).toMatchObject(tooLarge);
  expect(await sendOblivious(a, b, { path: `/?${half}`, fields: [["x", half]] })).toMatchObject(
    tooLarge,
  );
  expect(await sendOblivious(a, b, { path: `/?${half}` })).toMatchObject({ status: 200 });
});
