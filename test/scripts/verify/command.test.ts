/** `dstack-cluster verify` without a cluster. */
import { spawn } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, test } from "vitest";
import { sharedFolder } from "../../support/folders.ts";
import { freePort } from "../../support/processes.ts";
import { run } from "./run.ts";

const contract = `0x${"5f".repeat(20)}`;
const closedPortUrl = "http://127.0.0.1:1";
const directory = sharedFolder();
let chain: Server;
let rpc: string;
/** The chain's responses, by method. */
let responses: Readonly<Record<string, unknown>> = {};

beforeAll(async () => {
  await writeFile(join(directory, "text"), "no certificate");
  chain = createServer(async (request, response) => {
    const { method } = JSON.parse(await text(request)) as { method: string };
    response.end(JSON.stringify({ jsonrpc: "2.0", id: 1, ...(responses[method] ?? {}) }));
  });
  await new Promise<void>((resolve) => chain.listen(0, "127.0.0.1", resolve));
  rpc = `http://127.0.0.1:${(chain.address() as AddressInfo).port}`;
});
afterAll(() => void chain.close());

test.each<readonly [args: () => readonly string[], complaint: RegExp]>([
  [() => ["ftp://x"], /expected a node's http URL or a contract's address .*, got ftp:\/\/x/],
  [() => ["0x12"], /expected a node's http URL or a contract's address .*, got 0x12/],
  [() => [closedPortUrl, contract], /too many arguments/],
  [() => [contract, "--contract", contract], /with --contract, the argument must be a node's URL/],
  [
    () => [contract],
    /expected --rpc URL, the chain of 0x(5f){20}: it does not belong to a local cluster in /,
  ],
  [
    () => [closedPortUrl],
    /expected --rpc URL, the chain of http:\/\/127\.0\.0\.1:1: it does not belong/,
  ],
  [() => ["--data-dir", directory], /there is no local cluster in .*: expected a node's URL/],
  [() => [contract, "--rpc", "x"], /Expected an http or https URL/],
  [() => [contract, "--rpc", closedPortUrl, "--rpc", closedPortUrl], /Expected different URLs/],
  [() => [closedPortUrl, "--contract", "0x12"], /Expected 0x and 40 hex digits/],
  [() => [contract, "--compose-hash", "12"], /Expected 64 hex digits/],
  [
    () => [contract, "--tcb-policy", "UpToDate,Fine"],
    /Expected one or more of UpToDate, SWHardening/,
  ],
  [() => [contract, "--tcb-policy", "Revoked"], /Expected one or more of UpToDate, /],
  [() => [contract, "--tcb-grace-days", "91"], /Expected a whole number of days from 0 to 90/],
  [() => [contract, "--max-age", "0"], /Expected a whole number of seconds from 1/],
  [() => [contract, "--timeout", "1.5"], /Expected a whole number of seconds from 1/],
  [() => [contract, "--root", "dev", "--data-dir", directory], /--root dev is a local cluster's/],
  [() => [contract, "--root", join(directory, "none")], /none: there is no such file/],
  [
    () => [contract, "--root", join(directory, "text")],
    /\/text is not a root certificate in PEM or DER format: expected a certificate in PEM/,
  ],
  [
    () => [contract, "--measurements", "package.json"],
    /measurements in package\.json cannot be used: expected a list of images\n$/,
  ],
  [() => [contract, "--measurements", join(directory, "text")], /measurements cannot be read/],
])("invalid arguments exit with 2", async (args, complaint) => {
  const result = await run(...args(), ...(args().includes("--data-dir") ? [] : noCluster()));
  expect(result.complaint).toMatch(complaint);
  expect(result.code).toBe(2);
  expect(result.output).toBe("");
});

const noCluster = () => ["--data-dir", directory];

test.each<readonly [string, Readonly<Record<string, unknown>>, RegExp]>([
  [
    "an address without code",
    { eth_chainId: { result: "0x1" }, eth_getCode: { result: "0x" } },
    /error: 0x(5f){20} is not the membership contract: there is no code at that address on chain 1/,
  ],
  [
    "another contract",
    {
      eth_chainId: { result: "0x1" },
      eth_getCode: { result: "0x60" },
      eth_getBlockByNumber: {
        result: { number: "0x1", hash: "0xaa", parentHash: "0xbb", timestamp: "0x1" },
      },
      eth_call: { error: { code: 3, message: "execution reverted", data: "0x" } },
    },
    /is not the membership contract: on chain 1, it does not implement mandate\(\)/,
  ],
  ["an unreachable chain", {}, /error: the chain cannot be reached: rpc 1 /],
])("verify exits with 1 and prints no result for %s", async (_what, rpcResponses, complaint) => {
  responses = rpcResponses;
  const result = await run(contract, "--rpc", rpc, "--timeout", "5", ...noCluster());
  expect(result.complaint).toMatch(complaint);
  expect(result.code).toBe(1);
  expect(result.output).toBe("");
});

test("verify fails if the node that should report the contract's address is unreachable", async () => {
  const unreachableUrl = `http://127.0.0.1:${await freePort()}`;
  const result = await run(unreachableUrl, "--rpc", rpc, ...noCluster());
  expect(result.complaint).toMatch(/ does not name its contract: \/status: .*ECONNREFUSED/);
  expect(result.code).toBe(1);
});

test("--help exits with 0", async () => {
  const { code, output } = await run("--help");
  expect(code).toBe(0);
  expect(output).toMatch(/^Usage: dstack-cluster verify \[options\] \[target\]/);
});

test("the process exits with the command's exit code", async () => {
  const child = spawn(process.execPath, ["scripts/main.ts", "verify", "ftp://x"]);
  const exited = new Promise<number | null>((resolve) => child.once("close", resolve));
  const [output, complaint] = await Promise.all([text(child.stdout), text(child.stderr)]);
  expect({ output, code: await exited }).toEqual({ output: "", code: 2 });
  expect(complaint).toMatch(/expected a node's http URL/);
});
