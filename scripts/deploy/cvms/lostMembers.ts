/** Finds the members whose CVMs are gone or unreachable, and what repairs that. This file does no I/O. */
import type { Hosting } from "../../deploymentState/deployment.ts";
import type { Cvm } from "./provider.ts";
import { HopelessError } from "./wait.ts";

export type LostMember = {
  readonly name: string;
  /** If so, its CVM may only be restarting. */
  readonly isListed: boolean;
  readonly description: string;
};

/** What was lost before a run began, so that none of the run's own restarts explains it. */
export type Loss = {
  readonly members: readonly LostMember[];
  /** Names these members, and the options that repair the cluster. */
  readonly advice: string;
};

/** The same command would fail again, so the message names another. */
export class LossError extends HopelessError {}

export function findLostMembers(
  names: readonly string[],
  placed: Hosting["members"],
  cvms: readonly Cvm[],
  providerName: string,
): readonly LostMember[] {
  return names.flatMap((name) => {
    const { cvm: id = null, machine } = placed[name] ?? {};
    const cvm = cvms.find((one) => one.id === id);
    if (id === null || (cvm !== undefined && cvm.state !== "unreachable")) return [];
    const state =
      cvm === undefined
        ? `is not among those of ${providerName}`
        : `is unreachable, with the status "${cvm.status}"`;
    const description = `the CVM of ${name}, ${id} on ${machine}, ${state}`;
    return { name, isListed: cvm !== undefined, description };
  });
}

/** A wrong account or host would show none of the CVMs, so nothing is replaced unasked. */
export function describeLoss(lost: readonly LostMember[], remedy: string): string {
  const check = lost.every(({ isListed }) => isListed)
    ? "check at the provider"
    : "check the account or the host";
  return `${lost.map(({ description }) => description).join("; ")}: ${check}; ${remedy}`;
}

export function formatReplacement(names: readonly string[], memberCount: number): string {
  return `${names.map((name) => `--remove ${name}`).join(" ")} --members ${memberCount}`;
}

export function adviseReplacement(names: readonly string[], memberCount: number): string {
  const options = formatReplacement(names, memberCount);
  return names.length === 1
    ? `if the CVM is lost, replace it with ${options}`
    : `if these CVMs are lost, replace them with ${options}`;
}

/**
 * A provider may go on offering a machine that is dead.
 *
 * @param booting the ids of the CVMs that may be in their first boot
 */
export function findDeadMachines(
  cvms: readonly Cvm[],
  booting: readonly string[],
): readonly string[] {
  return [...Map.groupBy(cvms, ({ machine }) => machine)]
    .filter(([, own]) => own.every(({ state }) => state !== "running"))
    .filter(([, own]) =>
      own.some(({ id, state }) => state === "unreachable" && !booting.includes(id)),
    )
    .map(([machine]) => machine);
}
