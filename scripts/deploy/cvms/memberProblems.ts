/** Finds what a run would take from the existing members unasked, or would report as applied without effect. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Deployment, Hosting } from "../../deploymentState/deployment.ts";
import { readEnvironment } from "../../deploymentState/files.ts";
import {
  chooseMachineSize,
  choosePhalaMemory,
  phalaGibibytesMin,
} from "../../deploymentState/machineSize.ts";
import { compareWithProcess, readLocalRecord, readSharedRecord } from "./bootRecords.ts";
import { type EnvironmentSource, listUsedSecrets, optionalSettings } from "./memberEnvironment.ts";
import type { Member } from "./rollout.ts";

type Source = Omit<EnvironmentSource, "composeHash">;
type Existing = Pick<Member, "name" | "variables" | "url">;

/** No sentence contains a value. */
export async function findEnvironmentProblems(
  source: Source,
  members: readonly Existing[],
): Promise<readonly string[]> {
  const checks = [findLostVariables, findIgnoredEdits, findOutdatedFile];
  return (
    await Promise.all(members.flatMap((member) => checks.map((check) => check(source, member))))
  ).flat();
}

async function findLostVariables(
  { dir, values, unset = [] }: Source,
  { name, variables }: Existing,
): Promise<readonly string[]> {
  const file = join(dir, `${name}.env`);
  const shared = readSharedRecord(dir, name);
  const recorded = shared?.secretNames ?? Object.keys(await readLocalRecord(dir, name));
  const isKnown = shared !== null || recorded.length > 0;
  const secrets = listUsedSecrets(values);
  const possible = [...secrets, ...(existsSync(file) ? [] : optionalSettings)];
  const lost = (isKnown ? secrets.filter((secret) => recorded.includes(secret)) : possible).filter(
    (variable) => !variables[variable] && !unset.includes(variable),
  );
  if (lost.length === 0) return [];
  return [
    `${name} ${isKnown ? "has" : "may have"} ${lost.join(", ")}, for which this run has no value: ` +
      `restore ${file}, give secrets in this command's environment, or pass --unset ${lost.join()} to do without`,
  ];
}

async function findIgnoredEdits(
  { dir, environment, values, unset = [] }: Source,
  { name, variables }: Existing,
): Promise<readonly string[]> {
  const file = join(dir, `${name}.env`);
  const [stored, booted] = [await readEnvironment(dir, name), await readLocalRecord(dir, name)];
  const secrets = listUsedSecrets(values);
  return [...secrets, ...optionalSettings].flatMap((variable) => {
    const [edited, before] = [stored[variable], booted[variable]];
    const isIgnored =
      edited !== undefined &&
      before !== undefined &&
      edited !== before &&
      variables[variable] === before;
    if (!isIgnored || unset.includes(variable)) return [];
    const isGiven = secrets.includes(variable) && Boolean(environment[variable]);
    if (edited === "")
      return isGiven
        ? []
        : `${variable} is empty in ${file}, which does not clear it: give it a value, or pass --unset ${variable}`;
    return isGiven
      ? `${variable} has changed in ${file}, but this command's environment has its old value: change or remove one of them`
      : [];
  });
}

/** Somebody has deployed other variables from another checkout, and the unchanged file here would undo that. */
async function findOutdatedFile(
  { dir }: Source,
  { name, variables, url }: Existing,
): Promise<readonly string[]> {
  const shared = readSharedRecord(dir, name);
  const booted = await readLocalRecord(dir, name);
  if (shared === null || Object.keys(booted).length === 0) return [];
  const source = { dir, composeHash: shared.composeHash };
  if ((await compareWithProcess(source, name, booted, url)) !== false) return [];
  if ((await compareWithProcess(source, name, variables, url)) !== false) return [];
  return [
    `${name} was last given its variables from another checkout: bring ${join(dir, `${name}.env`)} up to date, ` +
      `or delete ${join(dir, `.${name}.booted.env`)} to deploy those that are here`,
  ];
}

/** `deploy` resizes no CVM. A node uses the lower of its limit and its CVM's memory, and does not start with too high a quota. */
export function findSizeProblems(
  deployment: Pick<Deployment, "values" | "furtherServices">,
  provider: Hosting["provider"],
  members: readonly Pick<Member, "name" | "cvm">[],
): readonly string[] {
  const { values } = deployment;
  const needed = chooseMachineSize(values);
  // At a VMM, CVM_MEMORY and CVM_DISK may have chosen less than the default size.
  const smallest = chooseMachineSize({});
  if (provider === "phala") {
    needed.memory = choosePhalaMemory(deployment);
    smallest.memory = phalaGibibytesMin;
  }
  const isLimitLow =
    choosePhalaMemory({ values: { ...values, DOCKER_SOCKET: "" } }) === phalaGibibytesMin;
  const lower = "pass a lower value";
  const causes = [
    isLimitLow
      ? (["memory", "a node beside other containers", "run it alone"] as const)
      : (["memory", "NODE_MEMORY_LIMIT", lower] as const),
    ["disk", "STORE_DISK_QUOTA", lower],
  ] as const;
  return members.flatMap(({ name, cvm: { id, size } }) =>
    causes.flatMap(([resource, cause, remedy]) =>
      size === undefined || needed[resource] <= Math.max(size[resource], smallest[resource])
        ? []
        : `${cause} needs ${needed[resource]} GB of ${resource}, and the CVM of ${name}, ${id}, has ${size[resource]}: ` +
          `first resize the CVMs at your provider, one at a time, or ${remedy}`,
    ),
  );
}
