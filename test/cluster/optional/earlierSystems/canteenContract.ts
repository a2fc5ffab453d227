/** The calls of Canteen's `check_members.py` and of its dashboard, against the contract that `canteen` creates. */
import { join } from "node:path";
import * as Abi from "ox/Abi";
import * as AbiFunction from "ox/AbiFunction";
import * as Address from "ox/Address";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { createPublicClient, http, parseAbi } from "viem";
import { expect, onTestFinished } from "vitest";
import { decodeResult } from "../../../../node/src/lib/abiDecoding.ts";
import { developmentBookCreation } from "../../../../scripts/optional/contracts/deploymentBook.ts";
import { command } from "../../../../scripts/optional/earlierSystems/canteen/main.ts";
import { startReporter } from "../../../../scripts/optional/earlierSystems/canteen/reporter.ts";
import { chain, cluster, expectEventually, type Json, pluck, soon } from "./fixture.ts";
import { image, transact } from "./scenarios.ts";

/** Written from Canteen's side, so that a change of our contract cannot change both sides. */
const canteenAbi: Abi.Abi = Abi.from([
  "function getMembersCount() view returns (uint256)",
  "function members(uint256) view returns (string)",
  "function getMemberDetails(string) view returns (string, bool, bytes)",
  "function getMemberEncryptedMemory(string) view returns (bytes)",
  "function memberContainerCount(bytes32) view returns (uint256)",
  "function memberContainers(bytes32, uint256) view returns (string)",
  "function getImagesCount() view returns (uint256)",
  "function images(uint256) view returns (string)",
  "function getImageDetails(string) view returns (uint256, uint256, bool)",
  "function addImage(string, uint256)",
  "function addPortForImage(string, uint256, uint256)",
  "function removeImage(string)",
  // These lend the deployment book, and are not Canteen's.
  "function transferOwnership(address)",
  "function acceptOwnership()",
  "function acceptBook()",
  "function returnBook()",
  "function deploymentName(string) view returns (string)",
] as string[]);

const canteenEvents = parseAbi([
  "event DeploymentQueued(string image, uint256 remaining)",
  "event DeploymentCompleted(string image)",
]);

/** @returns the events about our image, which grow until the test ends */
function watchEvents(address: Hex.Hex): readonly object[] {
  const events: object[] = [];
  const client = createPublicClient({ transport: http(cluster.rpcUrl), pollingInterval: 100 });
  const stop = client.watchContractEvent({
    address,
    abi: canteenEvents,
    fromBlock: 1n,
    onLogs: (logs) => events.push(...logs.filter(({ args }) => args.image === image)),
  });
  onTestFinished(stop);
  return events;
}

function bind(to: string) {
  const find = (name: string) => AbiFunction.fromAbi(canteenAbi, name);
  const encode = (name: string, args: readonly unknown[]) => ({
    to,
    data: AbiFunction.encodeData(find(name), args),
  });
  return {
    async view(name: string, ...args: readonly unknown[]): Promise<Json> {
      const result = await chain().call("eth_call", [encode(name, args), "latest"]);
      return decodeResult(find(name), result as Hex.Hex);
    },
    send: (name: string, ...args: readonly unknown[]) => transact(encode(name, args)),
  };
}
type View = ReturnType<typeof bind>["view"];

const mapPositions = <Item>(count: bigint, read: (position: bigint) => Promise<Item>) =>
  Promise.all(Array.from({ length: Number(count) }, (_, position) => read(BigInt(position))));

async function listMembers(view: View) {
  return mapPositions(await view("getMembersCount"), async (position) => {
    const host = await view("members", position);
    const hash = Hash.keccak256(Hex.fromString(host));
    const count = await view("memberContainerCount", hash);
    return {
      host,
      active: (await view("getMemberDetails", host))[1],
      memory: await view("getMemberEncryptedMemory", host),
      containers: await mapPositions(count, (nth) => view("memberContainers", hash, nth)),
    };
  });
}

async function listImages(view: View) {
  return mapPositions(await view("getImagesCount"), async (position) => {
    const name = await view("images", position);
    return [name, ...(await view("getImageDetails", name))];
  });
}

export async function replayCanteen(): Promise<void> {
  const { dataDir } = cluster.layout;
  const args = ["--data-dir", dataDir, "--key", join(dataDir, "canteen.key"), "--interval", "1"];
  const start = () => startReporter(command().parse(args, { from: "user" }).opts(), () => null);
  let reporter = await start();
  onTestFinished(() => reporter.stop());
  const events = watchEvents(reporter.address);
  expect(reporter.address).toBe(Address.checksum(reporter.address));
  const { view, send } = bind(reporter.address);
  const book = bind(developmentBookCreation(cluster.deployment.contract).address);

  await book.send("transferOwnership", reporter.address);
  await send("acceptBook");
  await send("addImage", image, 2n);
  await send("addPortForImage", image, 80n, 8_080n);
  await expectEventually(`/api/v1/deployments/${await view("deploymentName", image)}`, {
    spec: { image, replicas: 2, ports: [{ port: 80, published: 8_080 }] },
  });
  // These members have no container engine, so nothing may be shown as running.
  await soon(() => listImages(view)).toContainEqual([image, 2n, 0n, true]);
  const wallets = await pluck("/members", "wallet");
  expect(await listMembers(view)).toEqual(
    wallets.map((host) => ({ host, active: true, memory: "0x", containers: [] })),
  );

  // A restart repeats no event.
  await reporter.stop();
  reporter = await start();
  await send("removeImage", image);
  await soon(() => view("getImageDetails", image)).toEqual([0n, 0n, false]);
  await soon(() => events).toMatchObject([
    { eventName: "DeploymentQueued", args: { remaining: 2n } },
    { eventName: "DeploymentQueued", args: { remaining: 0n } },
  ]);
  await send("returnBook");
  await book.send("acceptOwnership");
  await reporter.stop();
  await expect(view("getImagesCount")).rejects.toThrow("no current report");
}
