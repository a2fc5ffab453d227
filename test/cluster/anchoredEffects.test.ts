/** The hosts of all members try to undo a bid and to repeat a payment. The tests continue one history. */
import { execFile } from "node:child_process";
import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { createWalletClient, type Hex, http, parseAbi, publicActions } from "viem";
import { foundry } from "viem/chains";
import { expect, test } from "vitest";
import { createClient } from "../../node/client/index.ts";
import packageJson from "../../package.json" with { type: "json" };
import { anyKey } from "../../scripts/clusterAccess/tls.ts";
import { createTransport } from "../../scripts/clusterAccess/transport.ts";
import { foundryProgram } from "../../scripts/lib/foundry.ts";
import { rpc } from "../support/anvil.ts";
import { sharedFolder } from "../support/folders.ts";
import type { lots } from "../support/services/sealedBids.ts";
import { patience, waitForNewestVersion } from "./privateData/clients.ts";
import { useHosts } from "./rollbacks/hosts.ts";

const root = join(import.meta.dirname, "../..");
const { cluster, listEndpoints, signalAll, copyDisks, startFrom } = useHosts({
  SERVICES: join(root, "test/support/services/sealedBids.ts"),
  ANCHOR_EVERY_MS: "3600000",
  COLD_START: "all",
});
const { fetch: fetchMember } = createTransport({ pin: anyKey });
const project = sharedFolder();
const seller = `0x${"5e".repeat(20)}`;
const params = { id: "lamp" };
const testMs = 600_000;

const connect = () =>
  createClient({ members: listEndpoints(), fetch: fetchMember, timeoutMs: patience.timeout });
const call: ReturnType<typeof connectLots>["call"] = (...args) => connectLots().call(...args);
const connectLots = () => connect().service<typeof lots>();
const askChain = (method: string, ...args: readonly unknown[]) => rpc(cluster.rpcUrl, method, args);
const waitFor = (id: string, state: object) =>
  expect.poll(() => call("GET /lots/:id", { params: { id } }), patience).toMatchObject(state);

test(
  "members do not start on disks that lack an acknowledged bid",
  async () => {
    await waitForNewestVersion(cluster);
    await call("PUT /lots/:id", { params, body: { endsMs: Date.now() + 86_400_000, seller } });
    await saveDisks("before bid");
    expect(await call("POST /lots/:id/bids", { params, body: 70 })).toBe(1);
    await signalAll("SIGKILL");
    await copyDisks("after bid");
    await startFrom(Array(3).fill("before bid"));
    await expect.poll(readHealth, patience).toMatch(/entries before the anchor/);
    await serveFrom("after bid");
  },
  testMs,
);

test(
  "the seller is paid once, although the hosts go back to the last anchor",
  async () => {
    const wallet = await connect().service().call("GET /lots-wallet");
    // The chain makes no blocks meanwhile.
    await call("PUT /lots/:id", { params, body: { endsMs: Date.now() + 3_000, seller } });
    await waitFor("lamp", { isClosed: true });
    await expect(call("POST /lots/:id/bids", { params, body: 90 })).rejects.toMatchObject({
      code: "lot.closed",
    });
    // The payment has no nonce yet, because the wallet is empty.
    await saveDisks("before payment");
    await askChain("anvil_setBalance", wallet, "0xde0b6b3a7640000");
    await waitFor("lamp", { isFinished: true });
    await signalAll("SIGKILL");
    await copyDisks("after payment");
    await startFrom(Array(3).fill("before payment"));
    await expect.poll(readHealth, patience).toMatch(/entries before the anchor/);
    await serveFrom("after payment");
    await waitFor("lamp", { isFinished: true });
    expect(Number(await askChain("eth_getBalance", seller, "latest"))).toBe(70);
  },
  testMs,
);

test(
  "a user's contract accepts a true proof, and refuses a changed, foreign or undone one",
  async () => {
    const read = await deployReader();
    const prove = (id: string) => call("GET /lots/:id/proof", { params: { id } });
    const [older, { row, proof }] = [await prove("lamp"), await prove("lamp")];
    expect(Number(row)).toBe(70);
    const changed = proof.replace(/343622/, "343722") as Hex;
    await expect(read("lamp", changed)).rejects.toThrow("RowNotProved");
    await expect(read("vase", proof)).rejects.toThrow("RowNotProved");
    // The first proof becomes the anchor, and that covers the older one.
    expect([await read("lamp", proof), await read("lamp", older.proof)]).toEqual([70n, 70n]);
    await call("PUT /lots/:id", { params: { id: "vase" }, body: { endsMs: 0, seller } });
    await waitFor("vase", { isFinished: true });
    await saveDisks("before proof");
    const undone = await prove("vase");
    await serveFrom("before proof");
    await expect(read("vase", undone.proof)).rejects.toThrow("StaleBeginning");
    expect(await read("vase", (await prove("vase")).proof)).toBe(0n);
  },
  testMs,
);

const readerSource = `// SPDX-License-Identifier: MIT
pragma solidity ^0.8.30;
import {ProvableRows} from "dstack-cluster/contracts/src/ProvableRows.sol";
contract Reader {
    function price(address cluster, string calldata id, bytes calldata proof) external returns (uint256) {
        string memory key = string.concat("dstack-cluster/lots/prices/", id);
        (bytes calldata json,) = ProvableRows.read(cluster, key, proof);
        return abi.decode(ProvableRows.decodeHex(json), (uint256));
    }
}`;
const readerAbi = parseAbi([
  "function price(address cluster, string id, bytes proof) returns (uint256)",
  "error RowNotProved(string key)",
  "error StaleBeginning(bytes32 beginning, bytes32 newestBeginning)",
]);

/** Builds a Foundry project that has only the package's Solidity files. */
async function deployReader() {
  for (const file of packageJson.files.filter((name) => name.endsWith(".sol")))
    await cp(join(root, file), join(project, "node_modules/dstack-cluster", file));
  await writeFile(join(project, "Reader.sol"), readerSource);
  const settings = `[profile.default]
src = "."
remappings = ["dstack-cluster/=node_modules/dstack-cluster/"]
solc = "${join(root, "contracts/solc.cjs")}"
offline = true`;
  await writeFile(join(project, "foundry.toml"), settings);
  await promisify(execFile)(foundryProgram("forge"), ["build", "Reader.sol"], { cwd: project });
  const built = JSON.parse(await readFile(join(project, "out/Reader.sol/Reader.json"), "utf8"));
  const account = ((await askChain("eth_accounts")) as Hex[]).at(-1) ?? expect.unreachable();
  const transport = http(cluster.rpcUrl);
  const chain = createWalletClient({ account, chain: foundry, transport }).extend(publicActions);
  const mined = async (hash: Promise<Hex>) => chain.waitForTransactionReceipt({ hash: await hash });
  const deployed = await mined(chain.deployContract({ abi: [], bytecode: built.bytecode.object }));
  return async (id: string, proof: Hex) => {
    const { request, result } = await chain.simulateContract({
      address: deployed.contractAddress ?? expect.unreachable(),
      abi: readerAbi,
      functionName: "price",
      args: [cluster.contracts.contract as Hex, id, proof],
    });
    expect((await mined(chain.writeContract(request))).status).toBe("success");
    return result;
  };
}

async function saveDisks(name: string): Promise<void> {
  await signalAll("SIGSTOP");
  await copyDisks(name);
  await signalAll("SIGCONT");
}

async function serveFrom(name: string): Promise<void> {
  await signalAll("SIGKILL");
  await startFrom(Array(3).fill(name));
  await cluster.waitUntilServing(patience.timeout);
}

async function readHealth(): Promise<string> {
  const read = (url: string) =>
    fetchMember(`${url}/health`).then((response) => response.text(), String);
  return (await Promise.all(listEndpoints().map(read))).join();
}
