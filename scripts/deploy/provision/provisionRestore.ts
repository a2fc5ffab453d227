/** Sends the backup of a recovery to the new CVMs, over connections that end in verified enclaves. */

import assert from "node:assert";
import { z } from "zod";
import type { BackupSource } from "../../backup/backupFile.ts";
import { restoreDeclared } from "../../backup/restoreDeclared.ts";
import { formatCounts } from "../../backup/source.ts";
import { trySeal } from "../../backup/trySeal.ts";
import { hasCondition } from "../../clusterAccess/conditions.ts";
import { UnavailableError } from "../../clusterAccess/request.ts";
import { listAllowedEntries } from "../../deploymentState/membership.ts";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { setProgress } from "../../lib/progress.ts";
import { printLine, printPhase } from "../../lib/terminal.ts";
import { type Etcd, type Member, openEtcd } from "../../store/etcd.ts";
import { openContract } from "../../verify/contract.ts";
import { loadTrust } from "../../verify/findTarget.ts";
import { createNodeClient } from "../../verify/node.ts";
import { type ExpectedMember, verifyEnclave } from "../../verify/verifyEnclave.ts";
import { awaitResponse } from "../cvms/awaitMember.ts";
import { awaitWallet, createCvm } from "../cvms/newMembers.ts";
import { HopelessError, waitUntilSolved } from "../cvms/wait.ts";
import type { ProvisionPlan } from "./provisionPlan.ts";
import { type Progress, saveHosting } from "./provisionProgress.ts";
import { chooseVerifyOptions } from "./provisionVerify.ts";

const responseTimeoutMs = 10_000;
const statusSchema = z.object({
  role: z.string(),
  waitingFor: z.string().optional(),
  recovery: z.object({ number: z.number() }).optional(),
});

/**
 * A declaration cannot be undone, so one new CVM first shows that it boots and has the backup's keys. That is not possible
 * while the machines of all new members wait for the owner's approval.
 */
export async function proveBackup(progress: Progress, source: BackupSource): Promise<void> {
  const { plan } = progress;
  const { rollout, existing } = plan;
  const placement = existing.length > 0 ? undefined : await findAllowedPlacement(plan);
  const name = existing[0]?.name ?? placement?.member;
  if (name === undefined) {
    printLine(
      "  Skipped, because the new machines, their image or their file are not allowed yet. If the new members refuse the file, you can declare another.",
    );
    return;
  }
  if (placement !== undefined) {
    await createCvm(rollout, progress.choices.hosting.members, placement, (members) =>
      saveHosting(progress, { members }),
    );
  }
  const member = await awaitWallet(rollout, progress.choices.hosting.members, name);
  await withEnclaves(plan, [member], async (etcd) => {
    let refusal: string | null = null;
    await waitUntilSolved(name, async () => {
      const { problem, text } = await trySeal(etcd, source);
      if (problem !== null) refusal = text;
      return null;
    });
    if (refusal !== null)
      throw new UsageError(
        `${name} cannot use the backup, so this run has declared nothing: ${refusal}`,
      );
  });
  printLine(`  ${name} can open the backup`);
}

async function findAllowedPlacement(plan: ProvisionPlan) {
  const {
    devices = [],
    osImages = [],
    composeHashes = [],
  } = (await listAllowedEntries(plan.run.rpc, plan.rollout.contract)) ?? {};
  if (!composeHashes.includes(plan.rollout.composeHash)) return undefined;
  // A dead machine must not keep the delay from beginning. The run that declares the recovery does try it.
  const isDelayed = (plan.chain.operation?.state ?? "ready") !== "ready";
  // A VMM does not report its device, which may be any of those that the operator has named.
  return plan.placements.find(
    ({ machine: { name, device }, image }) =>
      !(isDelayed && plan.deadMachines.includes(name)) &&
      osImages.includes(image.hash) &&
      (device === null ? plan.run.options.device : [device]).every((one) => devices.includes(one)),
  );
}

/** Waits until the new members have formed their cluster, and runs or resumes the restore. */
export async function restoreBackup({ plan, choices }: Progress): Promise<void> {
  const { run, rollout, deployment } = plan;
  if (run.recovery === undefined) return;
  printPhase("Restore");
  const { source } = run.recovery.plan;
  const placed = choices.hosting.members;
  const members = [];
  for (const name of rollout.members)
    members.push({ name, ...(await awaitResponse(rollout, placed, name)) });
  for (const { name, url } of members) {
    await waitUntilSolved(name, async () => {
      const status = await createNodeClient(url, responseTimeoutMs).fetchJson(
        statusSchema,
        "/status",
      );
      if (status.kind === "none") return status.reason;
      const { role, recovery, waitingFor = "a leader" } = status.value;
      if (recovery?.number !== deployment.recovery?.number)
        return "it has not read the declaration";
      return role === "leader" || role === "follower" ? null : `it is waiting for ${waitingFor}`;
    });
  }
  const onPosition = (position: number) =>
    setProgress(`${position} of ${source.request.itemCount} items written`);
  const { revision, notes } = await withEnclaves(plan, members, (etcd) => {
    printLine("  The new members are verified, and get the backup.");
    return restoreDeclared(etcd, source, { onPosition }).catch((error: unknown) => {
      // This file has the declared state hash, so another reader of the backup has staged wrong records.
      if (!hasCondition(error, "backupDamaged")) throw error;
      return restoreDeclared(etcd, source, { onPosition, startsOver: true });
    });
  });
  const sealed = source.sealed
    ? `, and ${formatCounts({ keys: source.sealed.keys })} of private state`
    : "";
  printLine(
    `  Restored ${formatCounts(source.counts)}${sealed}. The cluster is at revision ${revision}.`,
  );
  for (const note of [...notes, ...source.notes]) printLine(`  - ${note}`);
}

async function withEnclaves<Value>(
  plan: ProvisionPlan,
  members: readonly ExpectedMember[],
  use: (etcd: Etcd) => Promise<Value>,
): Promise<Value> {
  const { PCCS_URL } = plan.deployment.values;
  const options = { ...chooseVerifyOptions(plan), ...(PCCS_URL ? { pccs: PCCS_URL } : {}) };
  const contract = openContract([plan.run.rpc], plan.rollout.contract, 1);
  const sources = { options, contract, trust: loadTrust(options, null) };
  const verified: Member[] = [];
  for (const member of members) {
    await waitUntilSolved(member.url, async () => {
      const pin = await verifyEnclave(member, sources, "the backup").catch((cause: unknown) => {
        throw cause instanceof UnavailableError
          ? cause
          : new HopelessError(describeError(cause), { cause });
      });
      verified.push({ url: member.url, pin });
      return null;
    });
  }
  const [first, ...others] = verified;
  assert(first !== undefined);
  const etcd = await openEtcd({ ...first, others, user: null });
  return await use(etcd).finally(() => etcd.close());
}
