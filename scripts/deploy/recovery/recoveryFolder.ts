/**
 * A recovery replaces all members in the deployment's folder. Its plan is made from the changed deployment, which is saved
 * only after the operator has agreed.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import type { RecoveryPlan } from "../../backup/planRecovery.ts";
import {
  type Deployment,
  fileNames,
  type Hosting,
  readDeployment,
  type UnfinishedRecovery,
  writeDeployment,
} from "../../deploymentState/deployment.ts";
import type { ScheduledRecovery } from "./scheduledRecovery.ts";

export type RecoveryRun = {
  readonly plan: RecoveryPlan;
  /** With the new members, and the record of this recovery. */
  readonly deployment: Deployment;
  readonly scheduled?: ScheduledRecovery | null;
  /** The file with the backup's key. */
  readonly identity: string | undefined;
};

/** The deployment that a run starts from. */
export async function readStartingDeployment(
  dir: string,
  recovery: RecoveryRun | undefined,
): Promise<Deployment | null> {
  const saved = await readDeployment(dir);
  if (recovery === undefined) return saved;
  const isSaved = identify(saved?.recovery) === identify(recovery.deployment.recovery);
  return isSaved ? saved : recovery.deployment;
}

function identify(record: Deployment["recovery"]): string {
  return [record?.number, record?.unfinished?.ticketHash, record?.unfinished?.expirySeconds].join();
}

/** The old cluster may come back before the declaration, and the operator then needs its record. */
export async function keepFormerDeployment(dir: string, { recovery }: Deployment): Promise<void> {
  if (recovery === undefined || (await readDeployment(dir))?.recovery?.number === recovery.number)
    return;
  const text = await readFile(join(dir, fileNames.deployment), "utf8");
  await writeDurably(join(dir, fileNames.beforeRecovery), text);
}

export function formatWayBack(dir: string, { operation }: UnfinishedRecovery): string {
  const withdrawal =
    operation === undefined
      ? "make sure that the owner does not send the declaration"
      : `have the multisig call cancel(${operation.id}) if it has scheduled that`;
  return `To give it up, ${withdrawal}, and rename ${join(dir, fileNames.beforeRecovery)} to ${fileNames.deployment}`;
}

export async function finishRecovery(dir: string): Promise<void> {
  const saved = await readDeployment(dir);
  if (saved?.recovery?.unfinished === undefined) return;
  await writeDeployment(dir, { ...saved, recovery: { number: saved.recovery.number } });
}

type Survey = {
  readonly count: number;
  /** An old copy of the folder does not know all tokens and CVMs. */
  readonly tokenNames: readonly string[];
  readonly cvms: readonly {
    readonly id: string;
    readonly name?: string;
    readonly machine: string;
  }[];
};

/** The new members get unused names. Each CVM is recorded as that of a former member, so that no new one takes it. */
export function replaceMembers(saved: Deployment, { count, tokenNames, cvms }: Survey): Deployment {
  const { hosting } = saved;
  const placed: Hosting["members"] = { ...hosting?.members };
  const toNumber = (name = "") => Number(/\bnode(\d{1,6})$/.exec(name)?.[1] ?? 0);
  const names = [...Object.keys({ ...saved.members, ...placed }), ...tokenNames];
  let highest = Math.max(0, ...[...names, ...cvms.map(({ name }) => name)].map(toNumber));
  function takeName(): string {
    highest += 1;
    return `node${highest}`;
  }
  for (const { id, name, machine } of cvms) {
    if (Object.values(placed).some(({ cvm }) => cvm === id)) continue;
    const own = `node${toNumber(name)}`;
    placed[toNumber(name) > 0 && !placed[own]?.cvm ? own : takeName()] = { machine, cvm: id };
  }
  return {
    ...saved,
    members: Object.fromEntries(Array.from({ length: count }, () => [takeName(), null])),
    instances: {},
    // Their tokens become void, so nothing is left to take back.
    lost: [],
    delayedTokens: undefined,
    tokenHolder: undefined,
    ...(hosting && { hosting: { ...hosting, members: placed } }),
  };
}
