/** What a workload gets from its member, and that it can neither get more nor hinder the member's work. */
import { createHash } from "node:crypto";
import { readdir } from "node:fs/promises";
import { createConnection, type Socket } from "node:net";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { memberWord } from "../../../../../node/src/framework/memberWord.ts";
import {
  openWorkloadSocket,
  workloadStatement,
} from "../../../../../node/src/optional/deployments/member/workloadSocket.ts";
import { bootReportData } from "../../../../../node/src/tee/reportData.ts";
import { workloadReportData } from "../../../../../node/src/tee/workload.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

const address = (digit: string) => `0x${digit.repeat(40)}`;
const chain = { chainId: 31_337, contract: address("c"), confirmations: 1 };
const workload = { deployment: "web", replica: "7-0", image: "sha256:1", fence: 7 };
let folder: string;
let requestedSecrets: string[];
/** Quotes are given once this promise resolves. */
let gate: Promise<void>;

beforeEach(async () => {
  folder = temporaryFolder();
  requestedSecrets = [];
  gate = Promise.resolve();
  const at = {
    member: address("a"),
    chain,
    async secret(name: string) {
      requestedSecrets.push(name);
      return `secret of ${name}`;
    },
    async quote(text: string) {
      await gate;
      return { quote: `quote over ${text}`, eventLog: "[]" };
    },
    formerSecrets: async (name: string) => (name.endsWith("/rotated") ? [`former ${name}`] : []),
  };
  const workloadSocket = await openWorkloadSocket(join(folder, "7-0"), at, workload);
  return () => workloadSocket.close();
});

function call(): Socket {
  const caller = createConnection(join(folder, "7-0", "member.sock"));
  // Tests detect a closed socket by the missing response.
  caller.on("error", () => undefined);
  onTestFinished(() => void caller.destroy());
  return caller;
}

const waitForClose = (caller: Socket) => new Promise((resolve) => caller.once("close", resolve));

/** @returns everything that arrived until the member closed the connection */
async function sendRaw(sent: string): Promise<string> {
  const caller = call();
  let response = "";
  caller.on("data", (chunk) => {
    response += chunk;
  });
  caller.write(sent);
  await waitForClose(caller);
  return response;
}

const get = (path: string) => sendRaw(`GET ${path} HTTP/1.1\r\nHost: member\r\n\r\n`);
const parseBody = (response: string) => JSON.parse(response.split("\r\n\r\n")[1] ?? "");

test("the workload socket returns the workload's identity, and only its own deployment's secrets", async () => {
  for (const path of ["/", "//", "/secrets/.."]) {
    expect(parseBody(await get(path))).toMatchObject({ ...workload, member: address("a") });
  }
  expect(parseBody(await get("/secrets/database"))).toEqual({
    secret: "secret of workload/web/database",
  });
  expect(parseBody(await get("/secrets/rotated")).former).toEqual(["former workload/web/rotated"]);
});

test.each([
  ...["/secrets/", "/secrets/../api/x", "/secrets/..%2Fapi%2Fx"],
  ...["/secrets/%2e%2e/env", "/secrets/a/b", "/secrets//env", `/secrets/${"a".repeat(65)}`],
  ...["/secrets/a%00", "/secret/a", "/quote/a", "http://member/secrets/a", "*", "\0", ""],
])("the workload socket refuses the path %j", async (path) => {
  expect(await get(path)).toMatch(/^HTTP\/1\.1 (400|404) /);
  expect(requestedSecrets).toEqual([]);
});

test("an invalid nonce, another method and an oversized request head are refused", async () => {
  expect(await get(`/quote?nonce=${"00".repeat(33)}`)).toContain("at most 32 bytes");
  expect(await get("/quote?nonce=xy")).toContain("HTTP/1.1 400 Bad Request");
  expect(await sendRaw("POST / HTTP/1.1\r\n\r\n")).toContain("HTTP/1.1 405");
  expect(await sendRaw(`GET / HTTP/1.1\r\nA: ${"a".repeat(10_000_000)}`)).toContain("at most 4096");
});

test("pipelined requests get one response, and do not block the member", async () => {
  const many = "GET /secrets/a HTTP/1.1\r\n\r\n".repeat(100_000);
  expect((await sendRaw(many)).match(/HTTP\/1\.1/g)).toHaveLength(1);
  expect(requestedSecrets).toHaveLength(1);
});

test("a thousand idle connections are dropped, and the next caller is served", async () => {
  const callers = Array.from({ length: 1_000 }, call);
  const closed = callers.map(waitForClose);
  const countOpen = () => callers.filter(({ destroyed }) => !destroyed).length;
  await expect.poll(countOpen).toBeLessThanOrEqual(16);
  for (const caller of callers) caller.destroy();
  await Promise.all(closed);
  await expect.poll(() => get("/").catch(() => "")).toContain("200 OK");
  expect(await readdir(join(folder, "7-0"))).toEqual(["member.sock"]);
});

test("a workload gets at most two quotes at a time", async () => {
  const { promise, resolve: open } = Promise.withResolvers<void>();
  gate = promise;
  const responses = [get("/quote"), get("/quote"), get("/quote")];
  expect(await Promise.race(responses)).toMatch(/^HTTP\/1\.1 503 .*retry-after: 1/s);
  open();
  const all = await Promise.all(responses);
  expect(all.filter((response) => response.startsWith("HTTP/1.1 200"))).toHaveLength(2);
});

test("a workload's quote cannot be used as a member's quote, or to sign in as the members' app", async () => {
  const { text } = parseBody(await get(`/quote?nonce=${"ab".repeat(32)}`));
  const nonce = "ab".repeat(32);
  expect(text).toBe(workloadStatement({ member: address("a"), chain }, workload, nonce));
  expect(JSON.parse(text)).toMatchObject({ ...workload, member: address("a"), nonce });
  const reportData = createHash("sha256").update(memberWord("deployments", text)).digest("hex");
  const key = nonce;
  const boot = bootReportData({
    ...chain,
    wallet: address("a"),
    bootKey: key,
    tlsKey: key,
    blockNumber: 1n,
    blockHash: `0x${key}`,
  });
  for (const other of [boot, workloadReportData(chain, { publicKey: key, nonce })]) {
    expect(Buffer.from(other).toString("hex")).not.toContain(reportData);
  }
});
