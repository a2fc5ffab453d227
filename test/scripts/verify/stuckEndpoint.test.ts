/** A stuck endpoint agrees with the others on the cluster's state, so its old block can be the one that a command reads. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { afterAll, beforeAll, expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../../scripts/deploymentState/deployment.ts";
import { falsifyResult } from "../../../scripts/local/network/lies.ts";
import { stuckAtHead } from "../../../scripts/local/network/stuckProvider.ts";
import { planRoleChange } from "../../../scripts/owner/workloadRoles.ts";
import { buildContractQuery } from "../../../scripts/verify/audit/audit.ts";
import { readContractFacts } from "../../../scripts/verify/audit/readContractFacts.ts";
import { type ClusterOnChain, openContract } from "../../../scripts/verify/contract.ts";
import { listPrivateGrants } from "../../../scripts/verify/grants/listPrivateGrants.ts";
import { readAgreedRoster } from "../../../scripts/verify/receipts/roster.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { deployMembership, transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";
import { type RpcProxy, startRpcProxy } from "../../support/rpcProxy.ts";

const laterHash = Hex.padLeft("0xc1");
const [revokedApp, grantedApp] = ["a1".repeat(20), "a2".repeat(20)];
let anvil: Anvil;
let proxy: RpcProxy;
let endpoints: readonly Endpoint[];
let cluster: ClusterOnChain;
let agreed: ClusterOnChain;

beforeAll(async () => {
  anvil = await startAnvil();
  proxy = await startRpcProxy(anvil.url);
  const healthy = createRpcEndpoint(anvil.url, 0, patienceMs);
  const stuck = createRpcEndpoint(proxy.url, 1, patienceMs);
  endpoints = [healthy, stuck, createRpcEndpoint(anvil.url, 2, patienceMs)];
  const [owner = "0x"] = await anvil.rpc<readonly Address[]>("eth_accounts");
  // This release's contract has its past grants only in events.
  const settings = { kmsRoot: owner, appId: owner, genesisSize: 3, release: "0082f1d0" } as const;
  const contract = (await deployMembership(anvil, settings)).contract as Address;

  async function setRoles(appId: string, roles: readonly (string | null)[]): Promise<void> {
    const user = `${appId}/${"c0".repeat(32)}`;
    for (const role of roles) {
      for (const { to, data } of await planRoleChange(healthy, { contract, owner, user, role }))
        await transact(anvil, { from: owner, to, data });
    }
  }

  await setRoles("a0".repeat(20), ["private", null]);
  proxy.tamper(stuckAtHead(anvil.url));
  cluster = await openContract([stuck], contract).read();
  await setRoles(revokedApp, ["private", null]);
  const data = AbiFunction.encodeData(membershipAbi, "addComposeHash", [laterHash]);
  await transact(anvil, { from: owner, to: contract, data });
  agreed = await openContract(endpoints, contract).read();
  await anvil.rpc("evm_increaseTime", [60]);
  await setRoles(grantedApp, ["private"]);
});
afterAll(() => Promise.all([proxy?.stop(), anvil?.stop()]));

test("the cluster's state does not show that an endpoint is stuck", () => {
  expect(agreed.view).toEqual(cluster.view);
});

test("a compose hash that was allowed later is seen, or the endpoints are disputed", async () => {
  const query = buildContractQuery({ cluster, members: [], composeHashes: [laterHash] });
  expect(await readContractFacts(endpoints, query, 2)).toMatchObject({
    composeHashes: [laterHash],
  });
  await expect(readContractFacts(endpoints, query, 3)).rejects.toThrow("disputed");
});

test("a dispute names the endpoint that is behind", async () => {
  await expect(openContract(endpoints, cluster.contract).read()).rejects.toThrow(
    `behind another endpoint: ${endpoints[1]?.name}. Compare`,
  );
});

test("the first endpoint cannot choose the roster against which a deployment is verified", async () => {
  const honest = createRpcEndpoint(anvil.url, 0, patienceMs);
  const lie = falsifyResult("cluster", (truth) => ({ ...truth, mandate: 7n }));
  async function call(method: string, params: readonly unknown[]): Promise<unknown> {
    const truth = JSON.stringify({ result: await honest.call(method, params) });
    return JSON.parse(lie({ method, params }, truth)).result;
  }
  const read = (first: Endpoint) =>
    readAgreedRoster([first, honest], cluster.contract, Number(cluster.block.number));
  expect(await read(honest)).toMatchObject({ mandate: 0 });
  await expect(read({ name: "liar", call })).rejects.toThrow("disputed");
});

test("later grants are listed, and only a revoked one counts as removed", async () => {
  const list = await listPrivateGrants({ endpoints, cluster, members: [], timeoutMs: patienceMs });
  expect(list.apps.slice(1)).toMatchObject([
    { appId: revokedApp, grants: [{ standing: "removed" }] },
    { appId: grantedApp, grants: [{ standing: "present" }] },
  ]);
});
