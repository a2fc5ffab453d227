/** A real chain behind a provider that allows ten blocks in a query, and a server in place of a member. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import * as AbiEvent from "ox/AbiEvent";
import * as AbiParameters from "ox/AbiParameters";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { workloadsAbi } from "../../../../node/src/chain/abi/workloads.abi.ts";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { mandate } from "../../../../node/src/consensus/state/ids.ts";
import { toAnyVersionUser } from "../../../../node/src/stateMachine/etcd/anyVersion.ts";
import { permitHolder } from "../../../../node/src/stateMachine/etcd/reservedNames.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import { checkGrants } from "../../../../scripts/doctor/grants.ts";
import { withinPlan } from "../../../../scripts/local/network/providers.ts";
import { planRoleChange } from "../../../../scripts/owner/workloadRoles.ts";
import { type ClusterOnChain, openContract } from "../../../../scripts/verify/contract.ts";
import {
  describeCoverage,
  describeTrust,
  findGrantWarnings,
  formatGrants,
} from "../../../../scripts/verify/grants/describeGrants.ts";
import { fetchGrantRecord } from "../../../../scripts/verify/grants/fetchGrantRecord.ts";
import { findGrantEvents } from "../../../../scripts/verify/grants/grantEvents.ts";
import {
  type Grant,
  listPrivateGrants,
} from "../../../../scripts/verify/grants/listPrivateGrants.ts";
import { readAppOwner } from "../../../../scripts/verify/grants/readAppOwner.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { deployAppContract } from "../../../support/appContract.ts";
import { deployMembership, transact } from "../../../support/membership.ts";
import { patienceMs } from "../../../support/patience.ts";
import { type RpcProxy, startRpcProxy, type Tamper } from "../../../support/rpcProxy.ts";
import { serveHttp } from "../../../support/servers.ts";

const appId = "a1".repeat(20);
const [oldHash, newHash] = ["c0".repeat(32), "c1".repeat(32)];
const both = [
  {
    appId,
    grants: [
      { composeHash: oldHash, standing: "removed" },
      { composeHash: newHash, standing: "present" },
    ],
  },
];
const blocksPerYear = 15_768_000n;
let anvil: Anvil;
let proxy: RpcProxy;
let rpc: Endpoint;
let cluster: ClusterOnChain;

beforeAll(async () => {
  anvil = await startAnvil();
  rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const [owner = "0x"] = await anvil.rpc<readonly Address[]>("eth_accounts");
  const settings = {
    kmsRoot: `0x${"11".repeat(20)}`,
    appId: "22".repeat(20),
    genesisSize: 3,
    release: "0082f1d0",
  } as const;
  const own = (await deployMembership(anvil, settings)).contract;
  const other = (await deployMembership(anvil, settings)).contract;
  for (const [contract, user, role] of [
    [own, `${appId}/${oldHash}`, "private"],
    [own, `${appId}/${oldHash}`, null],
    [own, `${appId}/${newHash}`, "private"],
    [own, `${"00".repeat(20)}/${"00".repeat(32)}`, `drop:all:apps/${appId}:1`],
    [other, `${"a2".repeat(20)}/${oldHash}`, "private"],
  ] as const) {
    for (const { to, data } of await planRoleChange(rpc, {
      contract: contract as Address,
      owner,
      user,
      role,
    }))
      await transact(anvil, { from: owner, to, data });
  }
  cluster = await openContract([rpc], own).read();
  proxy = await startRpcProxy(anvil.url);
  const gate = withinPlan({ callsPerSecond: 1_000_000, logBlocksMax: 10 }, async () => 0) as Tamper;
  // The blocks of the year that follows are empty.
  proxy.tamper((call, forward) =>
    gate(call, async () => {
      if (call.method === "eth_blockNumber")
        return `{"jsonrpc":"2.0","id":1,"result":"0x${blocksPerYear.toString(16)}"}`;
      if (call.method !== "eth_getLogs") return forward();
      const [{ fromBlock }] = call.params as [{ fromBlock: string }];
      return BigInt(fromBlock) > cluster.block.number
        ? '{"jsonrpc":"2.0","id":1,"result":[]}'
        : forward();
    }),
  );
});
afterAll(() => Promise.all([proxy?.stop(), anvil?.stop()]));

/** @param change to a complete and empty record; null for a member without the route */
async function serveRecord(change: object | null): Promise<string> {
  const record = { isKept: true, upgrade: null, isRestored: false, grants: [], ...change };
  const server = createServer((_, response) =>
    response.writeHead(change === null ? 404 : 200).end(JSON.stringify(record)),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function listWithAllEvents(change: object | null) {
  const members = [{ endpoint: await serveRecord(change) }];
  return listPrivateGrants({ endpoints: [rpc], cluster, members, timeoutMs: patienceMs });
}

async function listAfterYear(
  change: object | null,
  { coldMandate = 0, ...tls }: { coldMandate?: number; pin?: string | null } = {},
) {
  return listPrivateGrants({
    endpoints: [createRpcEndpoint(proxy.url, 0, patienceMs)],
    cluster: {
      ...cluster,
      block: { number: blocksPerYear },
      view: { coldMandate: mandate(coldMandate) },
    },
    members: [{ endpoint: await serveRecord(change), ...tls }],
    timeoutMs: patienceMs,
  });
}

test("the events alone give a complete list, without other roles and other clusters", async () => {
  expect(await listWithAllEvents(null)).toMatchObject({
    apps: both,
    isComplete: true,
    hasAllEvents: true,
  });
});

test.each([
  ["lacks", { composeHash: "c2".repeat(32) }, false],
  ["has only for another app", { appId: "a4".repeat(20) }, false],
  ["has", {}, true],
])(
  "an endpoint that is behind the members and %s their last grant",
  async (_, change, hasAllEvents) => {
    const grants = [
      {
        contract: cluster.contract,
        appId,
        composeHash: newHash,
        timeMs: 1,
        block: 1_000_000,
        ...change,
      },
    ];
    expect(await listWithAllEvents({ grants })).toMatchObject({ hasAllEvents });
  },
);

test("the record alone gives a complete list, after a bounded number of queries", async () => {
  const before = proxy.calls.length;
  const grants = [{ contract: cluster.contract, appId, composeHash: oldHash, timeMs: 1, block: 5 }];
  const list = await listAfterYear({ grants });
  expect(list).toMatchObject({ apps: both, isComplete: true, hasAllEvents: false });
  expect(findGrantWarnings(list)).toEqual([]);
  expect(proxy.calls.length - before).toBe(52);
});

test("one endpoint with all events completes the list, and is named", async () => {
  await anvil.rpc("anvil_mine", [600]);
  const list = await listPrivateGrants({
    endpoints: [createRpcEndpoint(proxy.url, 1, patienceMs), rpc],
    cluster: { ...cluster, block: { number: BigInt(await anvil.rpc<string>("eth_blockNumber")) } },
    members: [],
    timeoutMs: patienceMs,
  });
  expect(list).toMatchObject({ apps: both, isComplete: true, eventSources: [rpc.name] });
});

test("the blocks before an upgrade are searched too", async () => {
  const list = await listAfterYear({ upgrade: { timeMs: 1, block: Number(cluster.block.number) } });
  expect(list).toMatchObject({
    apps: both,
    isComplete: false,
    gaps: [expect.stringContaining("upgrade")],
  });
});

test.for([
  ["until all of them are upgraded", { isKept: false }, {}],
  ["invalid response", { grants: [{}] }, {}],
  ["attested TLS", {}, { pin: null }],
  ["cold start in mandate 4", {}, { coldMandate: 4 }],
] as const)(
  "an incomplete list has the present grants, and a warning: %s",
  async ([reason, change, more]) => {
    const list = await listAfterYear(change, more);
    expect(list).toMatchObject({
      apps: [{ grants: [{ composeHash: newHash }] }],
      isComplete: false,
    });
    expect(findGrantWarnings(list)).toMatchObject([{ found: expect.stringContaining(reason) }]);
  },
);

test("a restored grant names its contract, and makes the list incomplete without a warning", async () => {
  const contract = `0x${"e0".repeat(20)}`;
  const grants = [{ contract, appId, composeHash: newHash, timeMs: 1, block: 0 }];
  const list = await listWithAllEvents({ isRestored: true, grants });
  expect(list.apps[0]?.grants[0]).toEqual({
    contract,
    composeHash: newHash,
    standing: "restored",
    block: 0,
  });
  expect([list.isComplete, findGrantWarnings(list)]).toEqual([false, []]);
});

test("a grant by app id names the owner of the app's contract, and its delay", async () => {
  const app = await deployAppContract(anvil);
  const workloads = [app.appId, "a3".repeat(20)].map((id) => ({
    user: toAnyVersionUser(id),
    role: "private",
  }));
  const sources = {
    endpoints: [rpc],
    cluster: { ...cluster, workloads },
    members: [{ endpoint: await serveRecord({}) }],
    timeoutMs: patienceMs,
  };
  const text = formatGrants(await listPrivateGrants(sources)).join("\n");
  expect(text).toContain("any version that the app's contract allows: present");
  expect(text).toMatch(new RegExp(`${app.owner}, an ordinary account\n +without a delay.*upgrade`));
  expect(text).toContain("who is not known: no contract");
  const returnsOneHour = "0x610e105f5260205ff3";
  await anvil.rpc("anvil_setCode", [app.owner, returnsOneHour]);
  expect(JSON.stringify(await checkGrants(sources))).toContain(
    `${app.owner}, a timelock that reports a delay of`,
  );
});

const down = { name: "down", call: () => Promise.reject(unreachable("status 503")) };

test("a chain that fails leaves the members' grants listed, as present and with an unknown owner", async () => {
  const { contract } = cluster;
  const grants = [{ contract, appId, composeHash: "00".repeat(32), timeMs: 1, block: 1_000_000 }];
  const members = [{ endpoint: await serveRecord({ grants }) }];
  const sources = { cluster: { ...cluster, workloads: [] }, members, timeoutMs: patienceMs };
  expect(await listPrivateGrants({ ...sources, endpoints: [down] })).toMatchObject({
    apps: [
      { grants: [{ standing: "present", appOwner: { unknown: "an endpoint could not read it" } }] },
    ],
    hasAllEvents: false,
  });
});

test("a grant counts as removed although its workload has another role, and only real permits are printed", async () => {
  const workloads = [
    { user: `${appId}/${oldHash}`, role: "reader" },
    { user: `${appId}/${oldHash}`, role: "drop:all:1" },
    { user: permitHolder, role: "drop:all:2" },
    { user: permitHolder, role: "drop:all:3 has been withdrawn" },
  ];
  const sources = { endpoints: [rpc], members: [], timeoutMs: patienceMs };
  expect(await listPrivateGrants({ ...sources, cluster: { ...cluster, workloads } })).toMatchObject(
    {
      apps: [{ grants: [{ standing: "removed" }, { standing: "removed" }] }],
      dropPermits: ["drop:all:2"],
    },
  );
});

test("events are incomplete if the search before an upgrade does not reach the contract's creation", async () => {
  const list = await listAfterYear({ upgrade: { timeMs: 1, block: Number(blocksPerYear) } });
  expect(list).toMatchObject({ isComplete: false, hasAllEvents: false });
});

test("a grant in the name of the contract 0 is neither listed, nor taken for the contract's creation", async () => {
  const zero = `0x${"00".repeat(32)}`;
  const topics = [
    AbiEvent.getSelector(AbiEvent.fromAbi(workloadsAbi, "WorkloadAllowed")),
    zero,
    zero,
    zero,
  ];
  const data = AbiParameters.encode([{ type: "string" }], ["private"]);
  const call = async (method: string) =>
    method === "eth_getLogs" ? [{ topics, data, blockNumber: "0x1" }] : "0x1";
  const recorded = { grants: [], upgradeBlock: undefined };
  expect(await findGrantEvents({ name: "rpc 1", call }, cluster.contract, recorded)).toEqual({
    items: [],
    isComplete: false,
  });
});

test("the owner of an app is known only if all endpoints name the same", async () => {
  const [app, other] = [await deployAppContract(anvil), "a3".repeat(20)];
  const call: Endpoint["call"] = (method, params) =>
    rpc.call(method, JSON.parse(JSON.stringify(params).replace(app.appId, other)));
  expect(await readAppOwner([rpc, rpc], app.appId)).toMatchObject({ address: app.owner });
  expect(await readAppOwner([rpc, { ...rpc, call }], app.appId)).toEqual({
    unknown: "the endpoints disagree",
  });
});

test("a record that comes with an error status does not count", async () => {
  const record = JSON.stringify({ isKept: true, upgrade: null, isRestored: false, grants: [] });
  const endpoint = await serveHttp((_, response) => response.writeHead(503).end(record));
  expect(await fetchGrantRecord([{ endpoint }], patienceMs)).toEqual({
    unknown: expect.stringContaining("status 503"),
  });
});

test("a list that rests on the members' record names that source", async () => {
  expect(describeCoverage(await listAfterYear({}))).toContain("by their record");
});

test("an app's contract that reports no owner is not described as having one", () => {
  expect(describeTrust({ appOwner: { kind: "nobody" } } as Grant)).toEqual([
    expect.stringContaining("no owner; its code is not checked"),
  ]);
});
