/**
 * Evidence that a member signed two different logs. Anyone may submit it, and the cluster then removes the member.
 */

import * as AbiFunction from "ox/AbiFunction";
import { pino } from "pino";
import { expect, test } from "vitest";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import {
  createCheckpointSigner,
  toContractCheckpoint,
} from "../../node/src/chain/signed/checkpointTypedData.ts";
import type { Checkpoint } from "../../node/src/consensus/checkpoints/checkpoint.ts";
import { hash } from "../../node/src/consensus/state/ids.ts";
import { openEnclave } from "../../node/src/tee/own/enclave.ts";
import { guestSocket } from "../../scripts/clusterAccess/layout.ts";
import { readRecord } from "../../scripts/clusterAccess/record.ts";
import { readRoster } from "../../scripts/verify/receipts/roster.ts";
import { getJson, increment, type Status } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

const cluster = useCluster();
const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const patience = { timeout: 60_000 };

const report = AbiFunction.fromAbi(membershipAbi, "reportEquivocation");

test("a member that signed two roots for one index is revoked and removed", async () => {
  const before = await increment(url(0));
  const slots = await slotsAt(0);
  const culprit = (await getJson<Status>(`${url(2)}/status`)).node.slot;
  await reportFor(2, [await checkpointWith("11"), await checkpointWith("22")]);

  const others = slots.filter((slot) => slot !== culprit);
  await expect.poll(() => slotsAt(0), patience).toEqual(others);
  await expect.poll(() => roleAt(2), patience).toBe("unregistered");
  await expect.poll(() => valueAfterIncrement(1), patience).toBeGreaterThan(before.value);

  await cluster.kill(2, "SIGTERM");
  await cluster.restart(2);
  await expect.poll(() => waitsFor(2), patience).toMatch(/revoked token \d+/);
});

test("signing the same checkpoint root twice is not equivocation", async () => {
  const same = [await checkpointWith("11"), await checkpointWith("11")] as const;
  await expect(reportFor(1, same)).rejects.toThrow("reverted");
  expect(await slotsAt(0)).toHaveLength(2);
});

/** The contract accepts evidence only about a beginning that it has recorded. */
async function checkpointWith(logRoot: string): Promise<Checkpoint> {
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const { beginning } = await readRoster(rpc, cluster.deployment.contract);
  return {
    beginning: hash(beginning.slice(2)),
    index: 5,
    logRoot: hash(logRoot.repeat(32)),
    stateHash: hash("33".repeat(32)),
  };
}

/**
 * Signs with the key of the member at this position, from its enclave, and submits both checkpoints to the contract.
 */
async function reportFor(position: number, pair: readonly [Checkpoint, Checkpoint]): Promise<void> {
  const { socketDir } = readRecord(cluster.layout.record) ?? { socketDir: "" };
  const endpoint = guestSocket(socketDir, cluster.nodes[position]?.name ?? "");
  const { wallet } = await openEnclave({ endpoint, log: pino({ level: "silent" }) });
  const { contract } = cluster.deployment;
  const sign = createCheckpointSigner({ ...cluster.deployment, contractVersion: 2 }, wallet);
  const [a, b] = pair;
  const data = AbiFunction.encodeData(report, [
    toContractCheckpoint(a),
    (await sign(a)) as `0x${string}`,
    toContractCheckpoint(b),
    (await sign(b)) as `0x${string}`,
  ]);
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const [from] = (await rpc.call("eth_accounts", [])) as readonly string[];
  const transaction = { from, to: contract, data, gas: "0x7a120" };
  const sent = await rpc.call("eth_sendTransaction", [transaction]);
  const receipt = () => rpc.call("eth_getTransactionReceipt", [sent]);
  await expect.poll(receipt, patience).not.toBeNull();
  const { status } = (await receipt()) as { readonly status: string };
  if (status !== "0x1") throw new Error("the report was reverted");
}

async function slotsAt(position: number): Promise<readonly number[]> {
  const members = await getJson<readonly { readonly slot: number }[]>(`${url(position)}/members`);
  return members.map(({ slot }) => slot);
}

const roleAt = async (position: number) => (await getJson<Status>(`${url(position)}/status`)).role;

async function waitsFor(position: number): Promise<string> {
  try {
    const status = await getJson<{ readonly waitingFor?: string }>(`${url(position)}/status`);
    return status.waitingFor ?? "nothing";
  } catch {
    return "it does not answer yet";
  }
}

async function valueAfterIncrement(position: number): Promise<number> {
  try {
    return (await increment(url(position))).value;
  } catch {
    return 0;
  }
}
