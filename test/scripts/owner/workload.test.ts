/** On a separate chain, the contract's owner allows a workload, and a node reads it. */

import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, expect, test } from "vitest";
import { workloadsAbi } from "../../../node/src/chain/abi/workloads.abi.ts";
import { createViewCalls } from "../../../node/src/chain/contract/viewCalls.ts";
import { readWorkloads, workloadsContract } from "../../../node/src/chain/contract/workloads.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { getChainPort } from "../../../scripts/clusterAccess/ports.ts";
import { writeRecord } from "../../../scripts/clusterAccess/record.ts";
import { identifyProcess } from "../../../scripts/lib/identity.ts";
import { main } from "../../../scripts/owner/workload.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { deployAppContract } from "../../support/appContract.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { deployMembership, transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";

const user = `${"a1".repeat(20)}/${"c0".repeat(32)}`;
const other = `${"a1".repeat(20)}/${"c1".repeat(32)}`;
let anvil: Anvil;
let contract: string;
let accounts: readonly string[];

beforeAll(async () => {
  anvil = await startAnvil();
  accounts = await anvil.rpc<readonly string[]>("eth_accounts");
  const kmsRoot = `0x${"11".repeat(20)}`;
  ({ contract } = await deployMembership(anvil, {
    kmsRoot,
    appId: "22".repeat(20),
    genesisSize: 3,
  }));
});
afterAll(() => anvil?.stop());

const run = (workload: string, args: readonly string[], account = accounts[0] ?? "") =>
  main([
    ...[workload, ...args, "--contract", contract, "--rpc", anvil.url],
    ...["--unlocked", account, "--yes"],
  ]);
const readAllowedWorkloads = () =>
  readWorkloads(
    createViewCalls(createRpcEndpoint(anvil.url, 0, patienceMs), workloadsContract),
    contract,
    "latest",
  );

test("the owner grants and revokes roles in the contract that nodes read", async () => {
  expect(await readAllowedWorkloads()).toEqual([]);
  expect(await run(user, ["--role", "shop"])).toMatchObject({ exitCode: 0 });
  expect(await run(other, ["--role", "shop"])).toMatchObject({ exitCode: 0 });
  expect(await run(user.toUpperCase(), ["--role", "audit"])).toMatchObject({ exitCode: 0 });
  // The command first checks what is missing.
  expect(await run(user, ["--role", "audit"])).toMatchObject({ document: { missing: [] } });
  expect(await readAllowedWorkloads()).toEqual([
    { user, role: "shop" },
    { user: other, role: "shop" },
    { user, role: "audit" },
  ]);
  expect(await run(user, ["--remove"])).toMatchObject({ exitCode: 0 });
  expect(await readAllowedWorkloads()).toEqual([{ user: other, role: "shop" }]);
});

test("an account other than the owner cannot grant roles", async () => {
  const refused = await run(user, ["--role", "root"], accounts[1]);
  expect(refused).toMatchObject({ exitCode: 1 });
  expect((await readAllowedWorkloads()).filter((each) => each.user === user)).toEqual([]);
});

test("the default contract is the local cluster's, whose owner account is unlocked on the development chain", async () => {
  const dataDir = temporaryFolder();
  const local = () => main([user, "--role", "local", "--data-dir", dataDir, "--yes"]);
  await expect(local()).rejects.toThrow(/^expected --contract and --rpc, or a local cluster: /);
  const self = identifyProcess(process.pid) ?? expect.unreachable();
  await writeRecord(createLayout(dataDir).record, {
    format: 2,
    basePort: anvil.port - getChainPort(0),
    tls: false,
    blockTimeSeconds: null,
    socketDir: "/sockets",
    nodes: [{ number: 1, wallet: null, leaving: false }],
    lastNumber: 1,
    deployment: { chainId: 31_337, contract, appId: "22".repeat(20) },
    supervisor: { ...self, name: "starter" },
    processes: [],
  });
  expect(await local()).toMatchObject({ exitCode: 0 });
  expect(await readAllowedWorkloads()).toContainEqual({ user, role: "local" });
  const rpcAlone = main([user, "--remove", "--rpc", anvil.url]);
  await expect(rpcAlone).rejects.toThrow("--rpc: expected --contract as well");
});

test.each([
  [[], "expected --role or --remove"],
  [["--role", "shop", "--remove"], "expected --role or --remove"],
])("the workload arguments %j are refused before the chain is read", async (args, reason) => {
  await expect(run(user, args)).rejects.toThrow(reason);
});

test("a grant by app id needs the app's contract, and each kind of grant warns of the other", async () => {
  await expect(run("a2".repeat(20), ["--role", "private"])).rejects.toThrow(
    "no dstack app's contract",
  );
  const { appId, send } = await deployAppContract(anvil);
  const hash = "c0".repeat(32);
  const exact = `${appId}/${hash}`;
  const warn = async (name: string, ...args: string[]) =>
    ((await run(name, args)).document as { warnings: string[] }).warnings.join();
  await send("addComposeHash", hash);
  expect(await warn(appId, "--role", "private")).toBe("");
  expect(await warn(exact, "--role", "shop")).toContain("only the roles of its exact grant");
  expect(await warn(`0x${appId}`, "--remove")).toContain(`workload ${exact} --remove`);
  expect(await warn(appId, "--role", "private")).toContain("keeps its exact grant");
  // The second time, there is nothing to send.
  for (const _ of [1, 2]) expect(await warn(exact, "--remove")).toContain("can still sign in");
  await send("removeComposeHash", hash);
  expect(await warn(exact, "--remove")).toBe("");
});

test("an OS image is not added to an empty list, nor together with --remove", async () => {
  const image = ["--os-image", "e1".repeat(32)];
  await expect(run(user, ["--role", "new", ...image])).rejects.toThrow("would lock out members");
  await expect(run(user, ["--remove", ...image])).rejects.toThrow("only revokes roles");
  expect(await readAllowedWorkloads()).not.toContainEqual({ user, role: "new" });
});

test("a grant beyond the contract's limit is refused before anything is sent", async () => {
  for (let count = (await readAllowedWorkloads()).length; count < 64; count += 1) {
    const args = [
      contract as `0x${string}`,
      `0x${"a3".repeat(20)}`,
      `0x${"c0".repeat(32)}`,
      "filler",
    ] as const;
    const data = AbiFunction.encodeData(workloadsAbi, "allow", args);
    await transact(anvil, { from: accounts[0], to: workloadsContract, data });
  }
  await expect(run(user, ["--role", "new"])).rejects.toThrow("is full, with 64 entries");
});
