/** The plan's check of RPC endpoints, against a real chain behind providers that each lack something. */

import { globSync, readFileSync } from "node:fs";
import { json } from "node:stream/consumers";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { probeEndpoint } from "../../../../scripts/deploy/checks/endpointProbes.ts";
import { findQuorumProblem } from "../../../../scripts/deploy/checks/endpointQuorum.ts";
import { findEndpointProblems } from "../../../../scripts/deploy/checks/nodeEndpoints.ts";
import { checkRequests } from "../../../../scripts/doctor/chain.ts";
import { errorResponse } from "../../../../scripts/local/network/providers.ts";
import type { RpcCall } from "../../../../scripts/local/network/rpcProxy.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { patienceMs } from "../../../support/patience.ts";
import { serveHttp } from "../../../support/servers.ts";

const chainId = 31_337;
const use = { user: "members", confirmations: 3, hasTimelock: true } as const;
const noMethod = errorResponse(-32_601, "the method does not exist");
/** The helpers of the commands that read the chain, and the whole node. */
const sources = [
  "node/src/**/*.ts",
  "scripts/{verify,connect}/**/*.ts",
  "scripts/lib/listStorage.ts",
];
let anvil: Anvil;

beforeAll(async () => {
  anvil = await startAnvil();
});
afterAll(() => anvil?.stop());

/** @param respond returns null to let the chain respond */
function startProvider(respond: (call: RpcCall, path: string) => string | null): Promise<string> {
  return serveHttp(async (request, response) => {
    const call = (await json(request)) as RpcCall;
    const headers = { "content-type": "application/json" };
    const forward = () => fetch(anvil.url, { method: "POST", headers, body: JSON.stringify(call) });
    response.end(respond(call, request.url ?? "") ?? (await (await forward()).text()));
  });
}

function open(url: string) {
  return createRpcEndpoint(url, 0, patienceMs);
}

test("a chain with only its first block passes, and gets no transaction", async () => {
  expect(await probeEndpoint(open(anvil.url), use)).toEqual([]);
  expect(await anvil.rpc("eth_blockNumber")).toBe("0x0");
});

test("the lack of any method or block tag that the node, verify or connect names is found", async () => {
  const code = globSync(sources)
    .map((path) => readFileSync(path, "utf8"))
    .join();
  const names = new Set(
    code.match(
      /(?<=["'])((eth|net|web3|debug|trace|txpool)_[a-z][A-Za-z]+|pending|finalized|safe|earliest)(?=["'])/g,
    ),
  );
  // The node's client names it only to refuse its repetition.
  names.delete("eth_sendTransaction");
  expect(names).toContain("eth_sendRawTransaction");
  const url = await startProvider(({ method, params }, path) =>
    [method, ...params].includes(path.slice(1)) ? noMethod : null,
  );
  for (const name of names) {
    const gaps = await probeEndpoint(open(`${url}/${name}`), use);
    expect(gaps[0]?.result, `endpointProbes.ts needs a request with ${name}`).toBe("refused");
  }
});

test.each([
  [200, 127, ["a header from ten minutes ago"]],
  [200, 4_000, []],
  [12_000, 127, []],
])("with blocks of %i ms, an endpoint that keeps %i lacks %j", async (blockMs, kept, lacking) => {
  const real = open(anvil.url);
  const first = await anvil.rpc<object>("eth_getBlockByNumber", ["latest", false]);
  const newest = 50_000_000;
  async function call(method: string, params: readonly unknown[]) {
    if (method === "eth_getLogs") return [];
    if (method === "eth_call") return "0x";
    if (method !== "eth_getBlockByNumber") return await real.call(method, params);
    const number = Number(params[0]) || newest;
    const timestamp = `0x${Math.floor((number * blockMs) / 1_000).toString(16)}`;
    return newest - number > kept
      ? null
      : { ...first, number: `0x${number.toString(16)}`, timestamp };
  }
  const gaps = await probeEndpoint({ name: "rpc", call }, { ...use, hasTimelock: false });
  expect(gaps.map(({ request }) => request)).toEqual(lacking);
});

test("doctor warns of a refused request, and does not judge one that met a rate limit", async () => {
  async function diagnose(response: string | null) {
    const url = await startProvider(({ method }) => (method === "eth_getProof" ? response : null));
    return await checkRequests(open(url), use);
  }
  expect((await diagnose(null)).result).toBe("well");
  expect((await diagnose(noMethod)).found).toMatch(/^it refuses eth_getProof, needed for listing/);
  expect((await diagnose(errorResponse(429, "rate limit"))).isUnjudged).toBe(true);
});

test("a gap refuses new endpoints without a quorum, and is only a warning for those in use", async () => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const rpc = await startProvider(({ method }, path) => (path === `/${method}` ? noMethod : null));
  function check(paths: readonly string[], isInUse = false) {
    write.mockClear();
    const values = { RPC_URLS: paths.map((path) => `${rpc}/${path}`).join() };
    const options = { rpc, despiteSilence: false };
    return findEndpointProblems({ chainId, values }, options, [""], isInUse ? { values } : null);
  }
  expect((await check(["eth_estimateGas"])).join()).toContain(
    "entry 1: it refuses eth_estimateGas",
  );
  for (const [paths, isInUse] of [
    [["eth_estimateGas"], true],
    [["eth_estimateGas", "b", "c"], false],
    [["eth_getLogs"], false],
  ] as const) {
    expect(await check(paths, isInUse)).toEqual([]);
    expect(write.mock.calls.join()).toContain(`warning: RPC_URLS: entry 1: it refuses ${paths[0]}`);
  }
});

test("the members' endpoints must take their keys, and be on the cluster's chain", async () => {
  const rpc = await startProvider((_, path) => (path === "/right" ? null : "unauthorized"));
  async function check(id: number, key: string, despiteSilence: boolean) {
    const deployment = { chainId: id, values: { RPC_URLS: `${rpc}/{key}` } };
    return (await findEndpointProblems(deployment, { rpc, despiteSilence }, [key], null)).join();
  }
  expect(await check(chainId, "right", false)).toBe("");
  expect(await check(8, "right", true)).toBe(
    "RPC_URLS: entry 1 is on chain 31337; expected chain 8",
  );
  expect(await check(chainId, "hunter2", false)).toMatch(
    /^(?!.*hunter2).*members need 1 that work/,
  );
  expect(await check(chainId, "hunter2", true)).toBe("");
});

test("an endpoint of another chain confirms no value", async () => {
  const values = { RPC_URLS: anvil.url };
  // It is never called, because it has reported the value already.
  const endpoints = { rpcUrl: "https://rpc.example", dir: temporaryFolder(), isUnlocked: false };
  const confirm = (id: number) =>
    findQuorumProblem(
      { ...endpoints, deployment: { chainId: id, values, members: {} } },
      "1",
      async () => "1",
    );
  expect(await confirm(chainId)).toBeNull();
  expect(await confirm(8)).toContain("is on chain 31337");
});

test("a result of another form counts as a gap", async () => {
  const text = '{"jsonrpc":"2.0","id":1,"result":true}';
  const url = await startProvider(({ method }) => (method === "eth_getLogs" ? text : null));
  expect(JSON.stringify(await probeEndpoint(open(url), use))).toContain("has another form");
});

test("a real chain's members get no endpoint on loopback", async () => {
  const deployment = { chainId, values: { RPC_URLS: anvil.url } };
  const options = { rpc: "https://rpc.example", despiteSilence: false };
  expect((await findEndpointProblems(deployment, options, [""], null)).join()).toContain(
    "entry 1 is the node's own container",
  );
});
