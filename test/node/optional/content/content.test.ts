import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { deflateRawSync } from "node:zlib";
import { afterAll, expect, test } from "vitest";
import { protectServices } from "../../../../node/src/framework/protection.ts";
import { service, table, value, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import { createDiskFileStore } from "../../../../node/src/optional/content/files.ts";
import { content } from "../../../../node/src/optional/content/index.ts";
import { signUpload } from "../../../../node/src/optional/content/uploaders.ts";
import { workers } from "../../../../node/src/optional/workers/index.ts";
import { computeCid } from "../../../../node/src/services/cid.ts";
import { signCall, signerAddress } from "../../../../node/src/services/signed.ts";
import { secrecyVersion } from "../../../../node/src/stateMachine/clusterVersion.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../../http/fixture.ts";
import { start } from "../../http/wire.ts";

/** Writes to the tables of the service `content` from outside it. */
const smuggler = service("smuggler", {
  files: table(z.any(), { key: "dstack-cluster/content/files" }),
  taken: value(z.int(), { key: "dstack-cluster/content/taken" }),
  strangers: value(z.int(), { key: "dstack-cluster/content/takenByStrangers" }),
  lookup: table(z.string(), { key: "dstack-cluster/jobs/lookup" }),
})
  .command("POST /taken", { body: z.int() }, ({ taken, body }) => taken.set(body))
  .command("POST /smuggled", { body: z.any() }, ({ files, body }) =>
    files.set(body.name, { bytes: 1, copies: 1, holders: [], expiresMs: 0, ...body.its }),
  )
  .command("POST /strangers", { body: z.int() }, ({ strangers, body }) => strangers.set(body))
  .command("POST /found", { body: z.string() }, ({ lookup, body }) =>
    lookup.set(`${body}/000000000001`, "j1"),
  );
const cluster = inMemory([content, smuggler, workers]);
const [a = "", b = "", c = ""] = cluster.cluster.members;
const at = (member: string) => cluster.at(content, member, () => expect.unreachable("no chain"));
const openFiles = (folder: string) => createDiskFileStore(folder, () => true);
const findRoute = (route: string) =>
  content.calls.find((call) => call.route === route) ?? expect.fail();
const refuse = (status: number, code: string) => {
  throw new Error(`${status} ${code}`);
};

/** An upload by a caller with the permission. */
const createUploadContext = (body: string) => ({
  request: new Request("http://node/api/v1/content", { method: "POST", body }),
  params: {},
  caller: null,
  refuse,
  unavailable,
  requirePermission,
  read: async () => Buffer.from(body),
});
const unavailable = (code: string) => refuse(503, code);
const requirePermission = async () => undefined;

afterAll(() =>
  Promise.all([a, b, c].map((each) => rm(at(each).folder, { recursive: true, force: true }))),
);

async function uploadFile(
  member: string,
  bytes: Uint8Array,
): Promise<{ cid: string; copies: number }> {
  const request = new Request("http://node/api/v1/content");
  const context = {
    request,
    params: {},
    caller: null,
    refuse,
    unavailable,
    read: async () => bytes,
    requirePermission,
  };
  const response = (await findRoute("POST /api/v1/content").run(context, at(member))) as Response;
  return (await response.json()) as { cid: string; copies: number };
}

/** Runs one round of the member's daemon. */
async function runDaemonOnce(member: string): Promise<void> {
  const once = { ...at(member), signal: AbortSignal.abort() };
  await expect(content.daemons.get("tending")?.(once)).rejects.toThrow("aborted");
}

async function downloadFile(member: string, cid: string): Promise<Uint8Array> {
  const request = new Request(`http://node/ipfs/${cid}`);
  const context = {
    request,
    params: { cid },
    caller: null,
    refuse,
    unavailable,
    requirePermission,
  };
  const response = (await findRoute("GET /ipfs/:cid").run(context, at(member))) as Response;
  return new Uint8Array(await response.arrayBuffer());
}

test("a file can be read at every member, and survives losing the first copy", async () => {
  const bytes = Buffer.alloc(5_000_000, "attested ");
  const { cid, copies } = await uploadFile(a, bytes);
  expect(copies).toBe(2);
  expect(Buffer.from(await downloadFile(c, cid)).equals(bytes)).toBe(true);
  await rm(join(at(a).folder, `${cid}.masked`));
  expect(Buffer.from(await downloadFile(a, cid)).equals(bytes)).toBe(true);
});

test("a file that the host has replaced is not served", async () => {
  const { cid } = await uploadFile(a, Buffer.from("true"));
  await Promise.all(
    [a, b, c].map(async (member) => {
      const { folder } = at(member);
      await mkdir(folder, { recursive: true });
      await writeFile(join(folder, cid), "forged");
    }),
  );
  await expect(downloadFile(b, cid)).rejects.toThrow("503 content.away");
  expect(await readFile(join(at(b).folder, cid), "utf8")).toBe("forged");
  await uploadFile(c, Buffer.from("true"));
  expect(Buffer.from(await downloadFile(b, cid)).toString()).toBe("true");
});

test("a table row cannot point outside the content folder", async () => {
  expect(protectServices([content]).guarded.map(({ from }) => String(from))).toContain(
    "dstack-cluster/content/files/",
  );
  const { folder } = at(a);
  const outside = join(folder, "..", "precious");
  await mkdir(folder, { recursive: true });
  await writeFile(outside, "kept");
  expect(cluster.call("POST /smuggled", { body: { name: "../precious" } }).status).toBe(204);
  await runDaemonOnce(a);
  await expect(openFiles(folder).delete("../precious")).rejects.toThrow("expected a CID");
  expect(await readFile(outside, "utf8")).toBe("kept");
  await rm(outside);
});

test("workers upload results with a signature, and anyone can read by CID, while authentication is enabled", async () => {
  const store = loneStore({ rootPassword: "its hash" });
  const app = createApp({
    ...fixture({ store, getServiceContext: () => at(a) as never }),
    services: [content],
  });
  const upload = async (query: string, body = "a result") =>
    (await app.request(`/api/v1/content?${query}`, { method: "POST", body })).status;
  const key = `0x${"a7".repeat(32)}`;
  const cid = await computeCid(Buffer.from("a result"));
  const signed = signUpload(key, cluster.cluster, cid);
  expect(await upload("")).toBe(401);
  expect(await upload(signed)).toBe(401);
  // The worker that signed has a job now.
  cluster.call("POST /found", { body: `held/${signerAddress(key)}` });
  expect(await upload(signed)).toBe(200);
  expect(await upload(signed, "another's result")).toBe(401);
  expect(await (await app.request(`/ipfs/${cid}`)).text()).toBe("a result");
  const creator = `0x${"c4".repeat(32)}`;
  cluster.call("POST /found", { body: `asks/${signerAddress(creator)}` });
  expect(await upload(signUpload(creator, cluster.cluster, cid))).toBe(200);
  expect(await upload(`${signed}&days=31`)).toBe(400);
  // The last quarter of the space for signed uploads is kept for proven workers.
  cluster.call("POST /strangers", { body: 1.5 * 1_024 ** 3 });
  const late = signUpload(key, cluster.cluster, await computeCid(Buffer.from("late")));
  expect(await upload(late, "late")).toBe(413);
  const route = "POST /api/v1/workers/register";
  const body = { capabilities: { cpu: 1, memoryMb: 64, docker: false, wasm: true } };
  cluster.call(route, { body: signCall(key, cluster.cluster, { route, body }) });
  cluster.call("POST /api/v1/workers/:address/verify", { params: { address: signerAddress(key) } });
  expect(await upload(late, "late")).toBe(200);
  // Half of the space is reserved for callers with the permission.
  cluster.call("POST /strangers", { body: 2 * 1_024 ** 3 });
  const more = "one more result";
  const another = signUpload(key, cluster.cluster, await computeCid(Buffer.from(more)));
  expect(await upload(another, more)).toBe(413);
  const { status } = (await findRoute("POST /api/v1/content").run(
    createUploadContext(more),
    at(a),
  )) as Response;
  expect(status).toBe(200);
});

test("a slow client gets a file part by part, and never a part that has changed", async () => {
  const { cid } = await uploadFile(a, Buffer.alloc(2_000_000, "slow "));
  const request = new Request(`http://node/ipfs/${cid}`);
  const context = {
    request,
    params: { cid },
    caller: null,
    refuse,
    unavailable,
    requirePermission,
  };
  const response = (await findRoute("GET /ipfs/:cid").run(context, at(a))) as Response;
  expect(response.headers.get("content-length")).toBe("2000000");
  const reader = response.body?.getReader() ?? expect.fail();
  expect((await reader.read()).value).toHaveLength(524_288);
  await writeFile(join(at(a).folder, cid), Buffer.alloc(2_000_000, "forged "));
  await expect(reader.read()).rejects.toThrow("changed");
});

test("an upload over the quota is refused with 413 and is not left on disk", async () => {
  const fullBytes = 4 * 1_024 ** 3;
  const bytes = Buffer.from("one too many");
  // Even the smallest file takes as much space as a block.
  cluster.call("POST /taken", { body: fullBytes - 262_143 });
  await expect(uploadFile(a, bytes)).rejects.toThrow("413 content.full");
  expect(await openFiles(at(a).folder).has(await computeCid(bytes))).toBe(false);
  cluster.call("POST /taken", { body: fullBytes - 262_144 });
  const { cid } = await uploadFile(a, bytes);
  // A file that is stored already takes no more space.
  expect(await uploadFile(b, bytes)).toMatchObject({ cid });
  await expect(uploadFile(a, Buffer.from("another"))).rejects.toThrow("413 content.full");
  cluster.call("POST /taken", { body: fullBytes / 2 });
});

test("an upload that too few members store returns 503, and can be retried", async () => {
  const here = { ...at(a), ask: async () => expect.unreachable("they are away") };
  const app = createApp({
    ...fixture({ getServiceContext: () => here as never }),
    services: [content],
  });
  const upload = () => app.request("/api/v1/content", { method: "POST", body: "for two" });
  const response = await upload();
  expect(response.status).toBe(503);
  expect(response.headers.get("retry-after")).toBe("1");
  expect(await response.json()).toMatchObject({
    code: "content.tooFew",
    outcome: "indefinite",
    detail: "1 of 2 members have stored the file",
  });
  here.ask = at(a).ask as never;
  expect(await (await upload()).json()).toMatchObject({ copies: 2 });
});

test("concurrent uploads use bounded memory", async () => {
  const sent = Promise.withResolvers<Uint8Array>();
  const upload = (bytes: number | string) => {
    const headers = { "content-length": String(bytes) };
    const request = new Request("http://node/api/v1/content", { method: "POST", headers });
    const callbacks = { refuse, unavailable, requirePermission, read: () => sent.promise };
    return findRoute("POST /api/v1/content").run(
      { request, ...callbacks },
      at(a),
    ) as Promise<Response>;
  };
  for (const none of ["abc", "-5", "1, 1"]) {
    await expect(upload(none)).rejects.toThrow("400 request.invalid");
  }
  const large = [1, 2, 3].map(() => upload(64 * 1_048_576));
  const small = upload(1_000);
  await expect(upload(64 * 1_048_576)).rejects.toThrow("503 content.busy");
  sent.resolve(Buffer.from("sent"));
  await Promise.all([...large, small]);
  expect((await upload(64 * 1_048_576)).status).toBe(200);
});

test("an expired file stays listed until each member that stores it has deleted it", async () => {
  const dayMs = 86_400_000;
  const before = inMemory([content], Date.now() - 40 * dayMs);
  const there = (member: string) =>
    before.at(content, member, () => expect.unreachable("no chain"));
  const cid = await computeCid(Buffer.from("for a month"));
  const reports = {
    given: { report: "given", schema: z.any() },
    held: { report: "held", schema: z.any() },
  };
  for (const member of [a, b])
    await openFiles(there(member).folder).write(cid, [Buffer.from("for a month")]);
  before.report(reports.given, { cid, bytes: 11, copies: 2, seconds: 30 * 86_400 }, [a]);
  before.report(reports.held, { cid, isHeld: true }, [b]);
  await before.advance(40 * dayMs);
  const known = () => before.call("GET /api/v1/content").body;
  const runDaemonThere = (member: string) =>
    content.daemons.get("tending")?.({ ...there(member), signal: AbortSignal.abort() });
  for (const member of [c, a, a]) await expect(runDaemonThere(member)).rejects.toThrow("aborted");
  expect(known()).toMatchObject([{ cid, holders: [b] }]);
  expect(await openFiles(there(a).folder).has(cid)).toBe(false);
  await expect(runDaemonThere(b)).rejects.toThrow("aborted");
  expect(await openFiles(there(b).folder).has(cid)).toBe(false);
  expect(known()).toEqual([]);
});

test("a member detects that its copy is corrupt, and fetches another", async () => {
  const bytes = Buffer.from("whole");
  const { cid } = await uploadFile(a, bytes);
  for (const { cid: other } of cluster.call("GET /api/v1/content").body) {
    if (other !== cid) cluster.call("POST /smuggled", { body: { name: other } });
  }
  await writeFile(join(at(a).folder, `${cid}.masked`), "hole");
  await runDaemonOnce(a);
  expect(await openFiles(at(a).folder).readPart(cid, 0)).toEqual(bytes);
});

test("a download may be larger than the limit on unsent bytes for all clients", async () => {
  const bytes = Buffer.alloc(12_000_000, "large ");
  const { cid } = await uploadFile(a, bytes);
  const limits = { ...httpLimits, unsentBytesMax: 4_000_000, checkMs: 5 };
  const serving = { services: [content], limits };
  const { server } = await start({ getServiceContext: () => at(a) as never }, serving);
  const response = await fetch(`http://127.0.0.1:${server.port}/ipfs/${cid}`);
  expect(Buffer.from(await response.arrayBuffer()).equals(bytes)).toBe(true);
});

test("a member deletes no file because of a wrong wall clock, or before its time is confirmed", async () => {
  const cluster = inMemory([content], Date.now() - 2 * 86_400_000);
  const at = cluster.at(content, a, () => expect.unreachable("no chain"));
  const bytes = Buffer.from("for a day");
  const cid = await computeCid(bytes);
  await openFiles(at.folder).write(cid, [bytes]);
  const uploadReport = { report: "given", schema: z.any() };
  cluster.report(uploadReport, { cid, bytes: bytes.length, copies: 1, seconds: 86_400 }, [a]);
  async function isKeptBy(member: typeof at): Promise<boolean> {
    const tending = content.daemons.get("tending")?.({ ...member, signal: AbortSignal.abort() });
    await expect(tending).rejects.toThrow("aborted");
    return openFiles(at.folder).has(cid);
  }
  expect(await isKeptBy(at)).toBe(true);
  await cluster.advance(86_400_000);
  expect(await isKeptBy({ ...at, hasPassed: () => false })).toBe(true);
  expect(await isKeptBy(at)).toBe(false);
});

test("a masked file cannot be compressed, and can be read from any offset", async () => {
  const folder = temporaryFolder();
  const bytes = Buffer.alloc(600_000, "guessed ");
  const cid = await computeCid(bytes);
  await openFiles(folder).write(cid, [bytes.subarray(0, 7), bytes.subarray(7)]);
  const stored = await readFile(join(folder, `${cid}.masked`));
  expect(deflateRawSync(stored).length).toBeGreaterThan(bytes.length);
  for (const offset of [0, 21, 524_288, 600_000]) {
    const part = (await openFiles(folder).readPart(cid, offset)) ?? expect.fail();
    expect(bytes.subarray(offset, offset + 524_288).equals(part)).toBe(true);
  }
});

test("a file stays readable for 0.7.0 until the cluster version rises, and is then masked", async () => {
  const cluster = inMemory([content]);
  const folder = temporaryFolder();
  const at = { ...cluster.at(content, a, () => expect.unreachable("no chain")), folder };
  const bytes = Buffer.from("from before");
  const cid = await computeCid(bytes);
  await createDiskFileStore(folder, () => false).write(cid, [bytes]);
  const row = { cid, bytes: bytes.length, copies: 1, seconds: 86_400 };
  cluster.report({ report: "given", schema: z.any() }, row, [a]);
  async function tend(version: number): Promise<void> {
    const ask = (_: string, request: Uint8Array) => content.answering.run?.(request, context);
    const context = {
      ...at,
      ask,
      clusterVersion: () => version,
      signal: AbortSignal.abort(),
    } as typeof at;
    await expect(content.daemons.get("tending")?.(context)).rejects.toThrow("aborted");
  }
  await tend(secrecyVersion - 1);
  expect(await readFile(join(folder, cid))).toEqual(bytes);
  await tend(secrecyVersion);
  expect(await readdir(folder)).toEqual([`${cid}.masked`]);
  expect(await openFiles(folder).readPart(cid, 0)).toEqual(bytes);
});

test("the frozen sample of a masked file opens", async () => {
  const bytes = Buffer.from("uploaded ".repeat(10));
  const files = openFiles(join(import.meta.dirname, "../../released/value-mask-1/uploads"));
  expect(await files.readPart(await computeCid(bytes), 0)).toEqual(bytes);
});
