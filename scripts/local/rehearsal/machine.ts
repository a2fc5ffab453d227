/**
 * One simulated CVM. At each boot it asks the KMS contract for permission, starts a guest agent that measures the
 * deployment's app-compose.json, and runs the node as a process with the variables of its container.
 */
import { randomUUID } from "node:crypto";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { simulatedVariables } from "../../../node/src/config/measuredVariables.ts";
import { makeFolder } from "../../../node/src/lib/folder.ts";
import { createGuestAgent } from "../../../node/src/tee/own/agent.ts";
import { attestationRoot, guestSocket } from "../../clusterAccess/layout.ts";
import { getNodePorts, host } from "../../clusterAccess/ports.ts";
import { fetchMemberState } from "../../operations/provision/memberState.ts";
import { areAgentsListening } from "../agents.ts";
import { checkHealth } from "../node.ts";
import type { Container } from "./container.ts";
import { type Boot, findKmsRefusal, readRootEpoch, requireKeyProvider } from "./kms.ts";
import { localhostNamesModule } from "./localhostNames.ts";
import type { Exit, Processes } from "./processes.ts";
import type { FindNodeArguments } from "./serviceFiles.ts";

export type MachineOptions = Boot & {
  readonly name: string;
  /** node1 has number 1. */
  readonly number: number;
  /** The folder for all machines' sockets and disks. */
  readonly scratch: string;
  readonly basePort: number;
  readonly findNodeArguments: FindNodeArguments;
};

export type Machine = {
  /** Its node's process has this name too. */
  readonly name: string;
  readonly dataDir: string;
  /** Its addresses on this machine, as the variables of a member without a gateway. */
  readonly addresses: { readonly ENDPOINT: string; readonly PEER_ENDPOINT: string };
  /** Boots the file without starting a container. @returns the instance id. @throws Error if the KMS refuses the boot */
  startGuest(appCompose: string, osImageHash?: Boot["osImageHash"]): Promise<string>;
  /** Runs another container in place of the node, under the same measured file, and resolves once it has exited. */
  runInstead(container: Container): Promise<Exit>;
  /** Resolves once the node has its wallet. */
  startNode(container: Container): Promise<void>;
  /** Resolves once the node reports itself healthy. */
  waitUntilHealthy(): Promise<void>;
  /** Keeps the disk. */
  stop(): Promise<void>;
  deleteDisk(): Promise<void>;
};

export async function createMachine(
  processes: Processes,
  options: MachineOptions,
): Promise<Machine> {
  const { name, number, scratch, basePort, contract, device } = options;
  const { http, peer } = getNodePorts(basePort, number);
  const [url, agent, disk] = [`https://${host}:${http}`, `${name}-agent`, join(scratch, name)];
  const { programs } = processes;
  await makeFolder(join(disk, "keys"));

  // These replace the ports, volumes and mounts that a container would have.
  const ownVariables = {
    ...Object.fromEntries(simulatedVariables.map((variable) => [variable, ""])),
    HTTP_HOST: host,
    HTTP_PORT: `${http}`,
    PEER_HOST: host,
    PEER_PORT: `${peer}`,
    DATA_DIR: join(disk, "data"),
    WALLET_SECRET: join(disk, "keys", "wallet"),
    DSTACK_SIMULATOR_ENDPOINT: guestSocket(scratch, name),
    ATTESTATION_ROOT: attestationRoot(scratch),
  };

  async function startGuest(
    appCompose: string,
    osImageHash = options.osImageHash,
  ): Promise<string> {
    const refusal = await findKmsRefusal({ ...options, osImageHash }, appCompose);
    if (refusal !== null) throw new Error(`the KMS gives ${name} no keys: ${refusal}`);
    const rootEpoch = await readRootEpoch(options);
    requireKeyProvider(appCompose, rootEpoch);
    const file = join(disk, "app-compose.json");
    await writeFile(file, appCompose);
    await processes.start(agent, [
      ...[programs.simulatorMain, "--socket-dir", scratch, "--instance", name, "--device", device],
      ...["--app-id", contract, "--app-compose", file, "--os-image-hash", osImageHash.slice(2)],
      ...["--root-epoch", `${rootEpoch}`],
    ]);
    const agents = { socketDir: scratch, nodes: [name], pccsPort: null };
    await processes.waitFor(agent, async () =>
      (await areAgentsListening(agents)) ? null : "does not listen",
    );
    return (await createGuestAgent(guestSocket(scratch, name)).info()).instanceId;
  }

  const findNodeArguments = async (image: string) =>
    (await options.findNodeArguments(image)) ?? [programs.nodeMain];

  async function startNode({ image, environment }: Container): Promise<void> {
    const { HEALTH_FILE } = environment;
    const health = HEALTH_FILE ? { HEALTH_FILE: join(disk, "health") } : {};
    // A real node tells the boots of its CVM apart by the kernel's boot id, which never changes here.
    const env = { ...environment, ...ownVariables, ...health, HOSTNAME: randomUUID() };
    await processes.start(
      name,
      ["--import", localhostNamesModule, ...(await findNodeArguments(image))],
      {
        env,
        restartsOnFailure: true,
      },
    );
    await processes.waitFor(name, async () => {
      const { wallet, problem, cannotStart } = await fetchMemberState(url);
      if (cannotStart) throw new Error(`${name}: ${problem}`);
      return wallet === null ? problem : null;
    });
  }

  return {
    name,
    dataDir: ownVariables.DATA_DIR,
    startNode,
    startGuest,
    addresses: { ENDPOINT: url, PEER_ENDPOINT: `${host}:${peer}` },
    async runInstead({ image, environment }) {
      await processes.stop(name);
      return await processes.run(await findNodeArguments(image), {
        ...environment,
        ...ownVariables,
      });
    },
    waitUntilHealthy: () => processes.waitFor(name, async () => (await checkHealth(url)).problem),
    deleteDisk: () => rm(disk, { recursive: true, force: true }),
    async stop() {
      await processes.stop(name);
      await processes.stop(agent);
    },
  };
}

/** The simulated machines fetch Intel's collateral from this service. */
export async function startPccs(
  processes: Processes,
  scratch: string,
  pccsPort: number,
): Promise<void> {
  await processes.start("pccs", [
    ...[processes.programs.simulatorMain, "--socket-dir", scratch],
    ...["--instances", "0", "--pccs-port", `${pccsPort}`, "--fault-control"],
  ]);
  await processes.waitFor("pccs", async () =>
    (await areAgentsListening({ socketDir: scratch, nodes: [], pccsPort }))
      ? null
      : "does not listen",
  );
}
