/** Grants a workload roles on the local chain, on which the contract's owner is an unlocked account. */
import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { StorageError } from "../../../node/src/storage/faults.ts";
import { type DirectoryLock, lockDirectory } from "../../../node/src/storage/lock.ts";
import { findContract } from "../../clusterAccess/find.ts";
import type { Layout } from "../../clusterAccess/layout.ts";
import { formatCommand } from "../../clusterAccess/runningCluster.ts";
import { printError } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { Address } from "../../operations/deploy/deployment.ts";
import { sendSteps } from "../../operations/deploy/sendSteps.ts";
import { isUnlocked, openSigner } from "../../operations/deploy/signer.ts";
import { planRoleChange, readRoles } from "../../operations/deploy/workloadRoles.ts";

const callTimeoutMs = 30_000;
const lockRetryMs = 100;

/** Sends nothing for the roles that the workload has. @throws Error if the owner cannot sign here */
export async function grantRoles(
  layout: Layout,
  user: string,
  roles: readonly string[],
): Promise<void> {
  const lock = await waitForTurn(layout);
  try {
    for (const role of roles) await grantRole(layout, user, role);
  } finally {
    lock.release();
  }
  const { rpc, contract } = await findContract({ dataDir: layout.dataDir }, callTimeoutMs);
  const others = (await readRoles(rpc, contract, user)).filter((role) => !roles.includes(role));
  if (others.length === 0) return;
  const command = formatCommand(`workload ${user} --remove`, layout);
  printError(
    `warning: the app keeps its earlier roles, ${others.join(", ")}; ${command} revokes all`,
  );
}

async function grantRole(layout: Layout, user: string, role: string): Promise<void> {
  const { rpc, ...found } = await findContract({ dataDir: layout.dataDir }, callTimeoutMs);
  const contract = found.contract as Address;
  const viem = createViemActions(rpc);
  const read = { address: contract, abi: membershipAbi, functionName: "owner" } as const;
  const owner = (await viem.readContract(read)).toLowerCase() as Address;
  const steps = await planRoleChange(rpc, { contract, owner, user, role });
  if (steps.length === 0) return;
  if (!(await isUnlocked(rpc, owner))) {
    const command = formatCommand(`workload ${user} --role ${role} --calldata`, layout);
    throw new Error(
      `the contract's owner ${owner} is not an account of the local chain: have it send the calls that ${command} prints, and run this again`,
    );
  }
  const account = { unlocked: owner, ledger: false, trezor: false, calldata: false };
  const signer = await openSigner(account, { rpc, priceMax: 2n * (await viem.getGasPrice()) });
  await sendSteps(rpc, steps, { signer, log: () => undefined });
}

/** Apps that start together would otherwise send different transactions with the same nonce. */
async function waitForTurn(layout: Layout): Promise<DirectoryLock> {
  for (; ; await pause(lockRetryMs)) {
    try {
      return lockDirectory(dirname(layout.chainState));
    } catch (error) {
      if (!(error instanceof StorageError && error.fault.code === "storage.locked")) throw error;
    }
  }
}
