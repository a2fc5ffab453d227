/** Follows docs/deploy/by-hand.md to the end of an upgrade, and prints each step. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { attestationRoot } from "../../../clusterAccess/layout.ts";
import { getChainPort, getPccsPort } from "../../../clusterAccess/ports.ts";
import { writeEnvironment } from "../../../deploy/cvms/memberEnvironment.ts";
import type { DeployOptions } from "../../../deploy/options.ts";
import {
  type Deploy,
  placeholderRecord,
  recordPlaceholderRelease,
} from "../../../deploy/rehearse.ts";
import { address, fileNames, readDeployment } from "../../../deploymentState/deployment.ts";
import { readEnvironment } from "../../../deploymentState/files.ts";
import { exitCodes, type Result } from "../../../lib/command.ts";
import { printLine } from "../../../lib/terminal.ts";
import { computeComposeHash } from "../../../release/composeHash.ts";
import { type Container, createNodeContainer } from "../container.ts";
import { findKmsRefusal, osImageHash } from "../kms.ts";
import { createMachine, type Machine, startPccs } from "../machine.ts";
import { createOperator, type Operator } from "../operator.ts";
import type { Processes } from "../processes.ts";
import { createServiceFiles } from "../serviceFiles.ts";

export type Rehearsal = {
  readonly options: DeployOptions;
  readonly deploy: Deploy;
  readonly processes: Processes;
  /** The members' names. */
  readonly names: readonly string[];
  /** The folder for the machines' sockets and disks. */
  readonly scratch: string;
  readonly basePort: number;
  readonly rootPassword: string;
};

type Cluster = Rehearsal & {
  readonly kms: `0x${string}`;
  readonly contract: `0x${string}`;
  readonly machines: readonly Machine[];
  readonly operator: Operator;
};

/** An app-compose.json, and the container of each machine that has booted it. */
type Rollout = {
  readonly appCompose: string;
  readonly composeHash: string;
  readonly containers: readonly Container[];
};

const [key, value] = ["greeting", "hello"];
const planSchema = z.object({ missing: z.array(z.unknown()) });

/** @throws Error if a step fails */
export async function followGuide(rehearsal: Rehearsal): Promise<Result> {
  const { options, deploy } = rehearsal;
  printLine("Deploy the contract");
  const created = await deploy(options);
  if (created.exitCode !== exitCodes.success) return created;

  printLine("\nStart the CVMs");
  const cluster = await createCluster(rehearsal);
  const { machines, operator } = cluster;
  const file = await readAppCompose(options.dir);
  const containers = await Promise.all(
    machines.map((machine) => boot(machine, options.dir, file.appCompose)),
  );
  const first = { ...file, containers };
  printLine(`  ${rehearsal.names.join(", ")} booted the compose hash ${first.composeHash}`);

  printLine("\nAdmit the members");
  const admitted = await redeploy(cluster, {});
  await waitUntilHealthy(machines);

  printLine("\nCheck it, and write");
  await operator.connect();
  await check(operator, first);
  await operator.put(key, value);
  printLine(`  connect: wrote ${key}`);

  const { second, pruned } = await upgrade(cluster);
  printLine("\nTry to bring the old release back");
  await tryOldRelease(cluster, first, second);

  printLine("\nCheck it again, and read");
  await check(operator, second);
  const read = await operator.get(key);
  if (read !== value) throw new Error(`after the upgrade, ${key} is ${read}; expected ${value}`);
  printLine(`  connect: ${key} has kept its value`);

  const missing = [created, admitted].flatMap(({ document }) => planSchema.parse(document).missing);
  const composeHashes = [first.composeHash, second.composeHash];
  return { ...pruned, document: { ...pruned.document, missing, composeHashes } };
}

async function createCluster(rehearsal: Rehearsal): Promise<Cluster> {
  const { options, processes, names, scratch, basePort, rootPassword } = rehearsal;
  const { dir, rpc } = options;
  const addresses = z.object({ kms: address, contract: address }).parse(await readDeployment(dir));
  await startPccs(processes, scratch, getPccsPort(basePort));
  const findNodeArguments = createServiceFiles(
    [options.record, join(dir, placeholderRecord)],
    scratch,
  );
  const common = { ...addresses, dir, rpc, scratch, basePort, findNodeArguments };
  const machines = await Promise.all(
    names.map((name, index) =>
      createMachine(processes, { ...common, name, device: name, osImageHash, number: index + 1 }),
    ),
  );
  for (const machine of machines) await writeEnvironment(dir, machine.name, machine.addresses);
  const operator = createOperator(processes, {
    ...common,
    attestationRoot: attestationRoot(scratch),
    // This port of the block is free, because the rehearsal's chain has a port of its own.
    connectPort: getChainPort(basePort),
    rootPassword,
  });
  return { ...rehearsal, ...addresses, machines, operator };
}

/** Resolves once the node has started. */
async function boot(machine: Machine, dir: string, appCompose: string): Promise<Container> {
  await machine.startGuest(appCompose);
  const container = createNodeContainer(appCompose, await readEnvironment(dir, machine.name));
  await machine.startNode(container);
  return container;
}

async function upgrade(
  cluster: Cluster,
): Promise<{ readonly second: Rollout; readonly pruned: Result }> {
  const { options, machines } = cluster;
  const release = (options.release ?? "").replace(/(\+core)?$/, "-next$1");
  const next = { release, record: await recordPlaceholderRelease(options.dir, release) };
  printLine(`\nUpgrade to ${release}, one member at a time`);
  await redeploy(cluster, next);
  const file = await readAppCompose(options.dir);
  const containers: Container[] = [];
  for (const machine of machines) {
    await machine.stop();
    containers.push(await boot(machine, options.dir, file.appCompose));
    await waitUntilHealthy(machines);
    printLine(`  ${machine.name} is healthy with the compose hash ${file.composeHash}`);
  }
  printLine("\nPrune the old compose hash");
  const pruned = await redeploy(cluster, { ...next, prune: true });
  return { second: { ...file, containers }, pruned };
}

/** Does to the first machine what a hostile host would, and then starts it normally. */
async function tryOldRelease(cluster: Cluster, old: Rollout, current: Rollout): Promise<void> {
  const { machines, options } = cluster;
  const [[machine], [container], [successor]] = [machines, old.containers, current.containers];
  if (!(machine && container && successor)) throw new Error("a cluster has at least one member");

  const measured = { ...cluster, device: machine.name, osImageHash, rpc: options.rpc };
  const refusal = await findKmsRefusal(measured, old.appCompose);
  if (refusal === null) throw new Error(`the KMS still gives keys to ${old.composeHash}`);
  printLine(`  under the old hash, the KMS gives it no keys: ${refusal}`);

  if (container.service === successor.service) {
    throw new Error(`dstack would keep the old container: both files have ${container.service}`);
  }
  printLine(
    `  under the new hash, dstack deletes it: the file has no service ${container.service}`,
  );
  const { code, output } = await machine.runInstead(container);
  if (code === null || !output.includes("MEASURED_SERVICE")) {
    throw new Error(`the old node did not refuse to start under the new hash:\n${output}`);
  }
  printLine("  if Docker restarts it anyway, the node exits: it differs from the measured file");
  await machine.startNode(successor);
  await waitUntilHealthy(machines);
}

async function check(operator: Operator, { composeHash }: Rollout): Promise<void> {
  const [summary] = await Promise.all([operator.doctor(), operator.verify(composeHash)]);
  printLine(`  doctor: ${summary}`);
  printLine(`  verify: every member runs ${composeHash}`);
}

/** Runs `deploy` again, which prints its own errors. */
async function redeploy(
  { deploy, options }: Cluster,
  changes: Partial<DeployOptions>,
): Promise<Result> {
  const result = await deploy({ ...options, ...changes }, true);
  if (result.exitCode === exitCodes.success) return result;
  throw new Error(`\`deploy\` did not finish:\n${result.text}`);
}

async function waitUntilHealthy(machines: readonly Machine[]): Promise<void> {
  for (const machine of machines) await machine.waitUntilHealthy();
}

async function readAppCompose(dir: string): Promise<Omit<Rollout, "containers">> {
  const bytes = await readFile(join(dir, fileNames.appCompose));
  return { appCompose: bytes.toString(), composeHash: `0x${computeComposeHash(bytes)}` };
}
