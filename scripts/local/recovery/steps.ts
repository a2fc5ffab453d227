/** The steps of a local cluster's recovery: declare it, start new members, and restore the backup. */
import { existsSync } from "node:fs";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { requireBackup } from "../../backup/backupFile.ts";
import { withSource } from "../../backup/openSource.ts";
import { planRecovery, type RecoveryPlan, toRecoveryRequest } from "../../backup/planRecovery.ts";
import type { RestoreResult } from "../../backup/restore.ts";
import { restoreDeclared } from "../../backup/restoreDeclared.ts";
import { formatCounts, type RestoreSource } from "../../backup/source.ts";
import { nodeName, nodeUrl } from "../../clusterAccess/addresses.ts";
import { nodeNumbers } from "../../clusterAccess/record.ts";
import { anyKey } from "../../clusterAccess/tls.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { StartError } from "../../lib/failure.ts";
import { createViemActions } from "../../lib/viem.ts";
import { openEtcd } from "../../store/etcd.ts";
import { setUp } from "../chain/setup.ts";
import type { RecoverySteps } from "../clusterType.ts";
import type { Context } from "../context.ts";
import { isReady } from "../node.ts";
import {
  blockDelayMs,
  startNode,
  startTimeoutMs,
  waitUntilReachable,
  waitUntilServing,
} from "../nodes.ts";
import { provision } from "../provision.ts";
import { listStayingNumbers, replaceAbandonedMachines } from "./machines.ts";
import { openLocalContract, sendAsOwner } from "./owner.ts";

const declareRecovery = AbiFunction.fromAbi(membershipAbi, "declareRecovery");
const validSeconds = 86_400;

/** The steps for a cluster whose chain keeps running. */
export function createRecoverySteps(context: Context): RecoverySteps {
  const { rpc, contract } = openLocalContract(context);
  return {
    declare: (file) =>
      withSource(file, async (source) =>
        declare(context, await planRecovery(rpc, contract, source)),
      ),
    async replaceMembers(options) {
      await replaceAbandonedMachines(context, options);
      const numbers = nodeNumbers(await provision(context, setUp));
      await Promise.all(numbers.map((number) => startNode(context, number)));
      await waitUntilServing(context, numbers, 2 * startTimeoutMs + blockDelayMs(context));
    },
    restore: (file) => withSource(file, (source) => restore(context, source)),
  };
}

/** @throws Error before anything is sent, if the cluster cannot be recovered from this file */
export async function declareOrResume(context: Context, source: RestoreSource): Promise<void> {
  const { rpc, contract } = openLocalContract(context);
  const plan = await planRecovery(rpc, contract, source);
  if (plan.declared === null || (await isLostAgain(context))) return await declare(context, plan);
  context.report(`recovery   number ${plan.declared.number} is already declared for this file`);
}

/** Whether a cluster has formed since the last declaration, and has lost most of its disks too. */
async function isLostAgain(context: Context): Promise<boolean> {
  const { rpc, contract } = openLocalContract(context);
  const { members } = await membershipReader(rpc, contract).membership();
  const disks = nodeNumbers(context.record()).map(nodeName).map(context.layout.nodeDir);
  return members.length > 0 && disks.filter(existsSync).length < quorumSize(members.length);
}

async function declare(context: Context, plan: RecoveryPlan): Promise<void> {
  const { rpc, contract } = openLocalContract(context);
  for (const line of [`from ${plan.source.description}`, ...plan.losses])
    context.report(`recovery   ${line}`);
  // The latest block of a chain that was stopped may be weeks old.
  const { timestamp } = await createViemActions(rpc).getBlock({ blockTag: "pending" });
  const request = toRecoveryRequest(plan, {
    genesisSize: listStayingNumbers(context.record()).length,
    expiry: Number(timestamp) + validSeconds,
  });
  const data = AbiFunction.encodeData(declareRecovery, [request]);
  await sendAsOwner(context, (outbox) =>
    outbox.send("declare the recovery", { to: contract, data }),
  );
  context.report(`recovery   number ${plan.number} is declared`);
}

/** Resolves once every member serves the restored state. */
export async function restore(context: Context, source: RestoreSource): Promise<RestoreResult> {
  const { record, report } = context;
  // This process has started the members, and their simulated quotes would prove nothing more.
  const members = listStayingNumbers(record()).map((number) => ({
    name: nodeName(number),
    url: nodeUrl(record(), number),
    pin: record().tls ? anyKey : null,
  }));
  const [first, ...others] = members;
  if (first === undefined) throw new StartError("a cluster needs at least one member");
  const backup = requireBackup(source);
  const etcd = await openEtcd({ ...first, others, user: null });
  const result = await restoreDeclared(etcd, backup).finally(etcd.close);
  if (result.wasFinished) {
    report("recovery   it was already complete, so nothing was changed");
    return result;
  }
  for (const { name, url } of members) await waitUntilReachable(context, name, () => isReady(url));
  const summary = `restored ${formatCounts(source.counts)}; the cluster is at revision ${result.revision}`;
  for (const line of [summary, ...result.notes]) report(`recovery   ${line}`);
  return result;
}
