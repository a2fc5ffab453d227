/** Grants a workload roles on the local chain, on which the contract's owner is an unlocked account. */
import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { StorageError } from "../../../node/src/storage/faults.ts";
import { type DirectoryLock, lockDirectory } from "../../../node/src/storage/lock.ts";
import { findContract } from "../../clusterAccess/find.ts";
import type { Layout } from "../../clusterAccess/layout.ts";
import { formatCommand } from "../../clusterAccess/runningCluster.ts";
import { sendSteps } from "../../deploy/transactions/sendSteps.ts";
import { isUnlocked, openSigner } from "../../deploy/transactions/signer.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { printError } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import { planRoleChange, readRoles } from "../../owner/workloadRoles.ts";

const callTimeoutMs = 30_000;
const lockRetryMs = 100;

type Grant = {
  readonly contract: Address;
  readonly user: string;
  readonly roles: readonly string[];
};

/** Sends nothing for the roles that the workload has. @throws Error if the owner cannot sign here */
export async function grantRoles(
  layout: Layout,
  user: string,
  roles: readonly string[],
): Promise<void> {
  const { rpc, contract } = await findContract({ dataDir: layout.dataDir }, callTimeoutMs);
  const missing = await inTurn(dirname(layout.chainState), () =>
    grantIfUnlocked(rpc, { contract: contract as Address, user, roles }),
  );
  if (missing !== null) {
    const command = formatCommand(`workload ${user} --role ${missing.role} --calldata`, layout);
    throw new Error(
      `the contract's owner ${missing.owner} is not an account of the local chain: have it send the calls that ${command} prints, and run this again`,
    );
  }
  const others = (await readRoles(rpc, contract, user)).filter((role) => !roles.includes(role));
  if (others.length === 0) return;
  const command = formatCommand(`workload ${user} --remove`, layout);
  printError(
    `warning: the app keeps its earlier roles, ${others.join(", ")}; ${command} revokes all`,
  );
}

/** @returns the first role that is missing because the owner cannot sign here; null if the workload has all */
export async function grantIfUnlocked(
  rpc: Endpoint,
  { contract, user, roles }: Grant,
): Promise<{ readonly role: string; readonly owner: Address } | null> {
  const granted = await readRoles(rpc, contract, user);
  if (roles.every((role) => granted.includes(role))) return null;
  const viem = createViemActions(rpc);
  const read = { address: contract, abi: membershipAbi, functionName: "owner" } as const;
  const owner = (await viem.readContract(read)).toLowerCase() as Address;
  for (const role of roles) {
    const steps = await planRoleChange(rpc, { contract, owner, user, role });
    if (steps.length === 0) continue;
    if (!(await isUnlocked(rpc, owner))) return { role, owner };
    const account = { unlocked: owner, ledger: false, trezor: false, calldata: false };
    const signer = await openSigner(account, { rpc, priceMax: 2n * (await viem.getGasPrice()) });
    await sendSteps(rpc, steps, { signer, log: () => undefined });
  }
  return null;
}

/** Locks the folder during `work`. Apps that start together would otherwise send different transactions with the same nonce. */
export async function inTurn<Value>(folder: string, work: () => Promise<Value>): Promise<Value> {
  const lock = await waitForLock(folder);
  return await work().finally(() => lock.release());
}

async function waitForLock(folder: string): Promise<DirectoryLock> {
  for (; ; await pause(lockRetryMs)) {
    try {
      return lockDirectory(folder);
    } catch (error) {
      if (!(error instanceof StorageError && error.fault.code === "storage.locked")) throw error;
    }
  }
}
