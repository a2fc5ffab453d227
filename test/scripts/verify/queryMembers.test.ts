import { hash } from "node:crypto";
import { createServer } from "node:https";
import { expect, test } from "vitest";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { queryMembers } from "../../../scripts/verify/queryMembers.ts";
import { patienceMs } from "../../support/patience.ts";
import { listenLocally, serveHttp } from "../../support/servers.ts";
import { onChain, records, stranger } from "./samples.ts";

const grace = { chainMs: 3_600_000, collateralMs: 0 };

test("a member cannot make the verifier request other paths or hosts", async () => {
  const redirectedRequests: (string | undefined)[] = [];
  const elsewhere = await serveHttp(({ url }, response) => {
    redirectedRequests.push(url);
    response.end("{}");
  });
  const requests: string[] = [];
  const member = await serveHttp(({ method, url = "" }, response) => {
    requests.push(`${method} ${url.replace(/=.*/, "=")}`);
    response.writeHead(307, { location: `${elsewhere}/admin/shutdown` }).end();
  });
  // The member may not choose a path either.
  const members = records.slice(0, 1).map((one) => ({ ...one, endpoint: `${member}/admin?x=1` }));
  const { listedMembers: subjects } = await queryMembers(
    { ...onChain, members },
    { nodeUrl: null, timeoutMs: patienceMs },
  );
  expect(subjects.map(({ attestation }) => attestation.kind)).toEqual(["none"]);
  expect(requests.sort()).toEqual(["GET /attestation?sharedNonce=", "GET /members", "GET /status"]);
  expect(redirectedRequests).toEqual([]);
});

test("an address that the contract does not list is queried over one connection", async () => {
  const { certificate: cert, privateKey } = await createTlsIdentity("127.0.0.1");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const ports: (number | undefined)[] = [];
  const server = createServer({ cert, key }, ({ socket }, response) => {
    ports.push(socket.remotePort);
    response.end("{}");
  });
  const nodeUrl = `https://127.0.0.1:${await listenLocally(server)}`;
  await queryMembers({ ...onChain, members: [] }, { nodeUrl, timeoutMs: patienceMs });
  expect(ports).toEqual(Array(3).fill(ports[0]));
});

test("a member that responds with a protocol upgrade does not block the verifier", async () => {
  const other = { connection: "upgrade", upgrade: "other" };
  const member = await serveHttp((_, response) => response.writeHead(101, other).end());
  const members = records.slice(0, 1).map((one) => ({ ...one, endpoint: member }));
  const { listedMembers: subjects } = await queryMembers(
    { ...onChain, members },
    { nodeUrl: null, timeoutMs: patienceMs },
  );
  const reason = "/attestation: the request ended without an HTTP response";
  expect(subjects.map(({ attestation }) => attestation)).toEqual([{ kind: "none", reason }]);
});

test("a shared quote counts only if it lists the verifier's nonce", async () => {
  const sent: Record<string, string | null> = {};
  const serve = (name: string, listNonces: (own: string) => string[] | undefined) =>
    serveHttp(({ url = "" }, response) => {
      const query = new URLSearchParams(url.split("?")[1]);
      const nonce = query.get("sharedNonce");
      if (nonce === null) return void response.writeHead(400).end();
      sent[name] = nonce;
      response.end(JSON.stringify({ wallet: records[0]?.id, grace, nonces: listNonces(nonce) }));
    });
  const urls = [
    await serve("sharing", (own) => ["01", own]),
    await serve("replaying", () => ["01"]),
    await serve("alone", () => undefined),
  ];
  const members = records.map((one, at) => ({ ...one, endpoint: urls[at] ?? "" }));
  const options = { nodeUrl: null, timeoutMs: patienceMs };
  const { listedMembers } = await queryMembers({ ...onChain, members }, options);
  const { sharing, replaying, alone } = sent;
  const combined = hash("sha256", `dstack-cluster/nonces/v1,01,${sharing}`);
  expect(listedMembers.map(({ nonce }) => nonce)).toEqual([combined, replaying, alone]);
});

test("a silent member gets only silenceMsMax once a quorum has responded", async () => {
  const quote = JSON.stringify({ wallet: records[0]?.id, grace });
  const responding = await serveHttp((_, response) => response.end(quote));
  const silent = await serveHttp(() => undefined);
  const members = records.map((one, at) => ({ ...one, endpoint: at === 0 ? silent : responding }));
  const options = { nodeUrl: null, timeoutMs: patienceMs, silenceMsMax: 0 };
  const { listedMembers } = await queryMembers({ ...onChain, members }, options);
  expect(listedMembers.map(({ attestation }) => attestation)).toMatchObject([
    { kind: "none", reason: "no response, although a quorum has responded" },
    { kind: "answer" },
    { kind: "answer" },
  ]);
});

test("a member that registers no http URL, or refuses every nonce, only lacks its own quote", async () => {
  let requestCount = 0;
  const refusing = await serveHttp((_, response) => {
    requestCount += 1;
    response.writeHead(400).end();
  });
  const urls = ["no URL", "data:,", refusing];
  const members = records.map((one, at) => ({ ...one, endpoint: urls[at] ?? "" }));
  const options = { nodeUrl: null, timeoutMs: patienceMs };
  const { listedMembers } = await queryMembers({ ...onChain, members }, options);
  const invalid = { reason: "its URL is not an http URL" };
  expect(listedMembers.map(({ attestation }) => attestation)).toMatchObject([
    invalid,
    invalid,
    { status: 400 },
  ]);
  expect(requestCount).toBe(3);
});

test("an address that the contract does not list stands for a member only if it names that member's wallet", async () => {
  const query = async (wallet: string | undefined) => {
    const nodeUrl = await serveHttp((_, response) =>
      response.end(JSON.stringify({ wallet, grace })),
    );
    const members = records.map((one) => ({ ...one, endpoint: "no URL" }));
    return (await queryMembers({ ...onChain, members }, { nodeUrl, timeoutMs: patienceMs }))
      .unlistedNode;
  };
  expect(await query(records[1]?.id)).toMatchObject({
    responses: { member: { id: records[1]?.id } },
  });
  expect(await query(stranger)).toMatchObject({ kind: "nobody" });
});
