/**
 * One simulated CVM. At each boot it asks the KMS contract for permission, starts a guest agent that measures the
 * deployment's app-compose.json, and runs the node as a process with the variables of its container.
 */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { simulatedVariables } from "../../../node/src/config/measuredVariables.ts";
import { makeFolder } from "../../../node/src/lib/folder.ts";
import { attestationRoot, guestSocket } from "../../clusterAccess/layout.ts";
import { getNodePorts, host } from "../../clusterAccess/ports.ts";
import { readEnvironment } from "../../operations/deploy/files.ts";
import { fetchWallet } from "../../operations/deploy/wallets.ts";
import { areAgentsListening } from "../agents.ts";
import { checkHealth, replacedExitCode } from "../node.ts";
import { type Container, createNodeContainer } from "./container.ts";
import { findKmsRefusal } from "./kms.ts";
import type { Exit, Processes } from "./processes.ts";

export type MachineOptions = {
  readonly name: string;
  /** node1 has number 1. */
  readonly number: number;
  /** The deployment's folder. */
  readonly dir: string;
  /** The folder for all machines' sockets and disks. */
  readonly scratch: string;
  readonly basePort: number;
  readonly rpc: string;
  readonly kms: `0x${string}`;
  readonly contract: `0x${string}`;
};

export type Machine = {
  readonly name: string;
  /** Boots the file, and resolves once the node has started. @throws Error if the KMS refuses the boot */
  boot(appCompose: string): Promise<Container>;
  /** Runs another container in place of the node, under the same measured file, and resolves once it has exited. */
  runInstead(container: Container): Promise<Exit>;
  /** Resolves once the node has its wallet. */
  startNode(container: Container): Promise<void>;
  /** Resolves once the node reports itself healthy. */
  waitUntilHealthy(): Promise<void>;
  /** Keeps the disk. */
  stop(): Promise<void>;
};

/** Also writes the machine's addresses into its member's environment file, as an operator without a gateway does. */
export async function createMachine(
  processes: Processes,
  options: MachineOptions,
): Promise<Machine> {
  const { name, number, dir, scratch, basePort, contract } = options;
  const { http, peer } = getNodePorts(basePort, number);
  const [url, agent, disk] = [`https://${host}:${http}`, `${name}-agent`, join(scratch, name)];
  const { nodeMain, simulatorMain } = processes.programs;
  await makeFolder(join(disk, "keys"));
  await writeAddresses(join(dir, `${name}.env`), {
    ENDPOINT: url,
    PEER_ENDPOINT: `${host}:${peer}`,
  });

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

  async function startGuest(appCompose: string): Promise<void> {
    const refusal = await findKmsRefusal(options, appCompose);
    if (refusal !== null) throw new Error(`the KMS gives ${name} no keys: ${refusal}`);
    const file = join(disk, "app-compose.json");
    await writeFile(file, appCompose);
    await processes.start(agent, [
      ...[simulatorMain, "--socket-dir", scratch, "--instance", name, "--device", name],
      ...["--app-id", contract, "--app-compose", file],
    ]);
    const agents = { socketDir: scratch, nodes: [name], pccsPort: null };
    await processes.waitFor(agent, async () =>
      (await areAgentsListening(agents)) ? null : "does not listen",
    );
  }

  async function startNode({ environment }: Container): Promise<void> {
    const env = { ...environment, ...ownVariables };
    await processes.start(name, [nodeMain], { env, restartCode: replacedExitCode });
    await processes.waitFor(name, async () => {
      const wallet = await fetchWallet(url);
      return "reason" in wallet ? wallet.reason : null;
    });
  }

  return {
    name,
    startNode,
    async boot(appCompose) {
      await startGuest(appCompose);
      const container = createNodeContainer(appCompose, await readEnvironment(dir, name));
      await startNode(container);
      return container;
    },
    async runInstead({ environment }) {
      await processes.stop(name);
      return await processes.run([nodeMain], { ...environment, ...ownVariables });
    },
    waitUntilHealthy: () => processes.waitFor(name, async () => (await checkHealth(url)).problem),
    async stop() {
      await processes.stop(name);
      await processes.stop(agent);
    },
  };
}

async function writeAddresses(
  file: string,
  addresses: Readonly<Record<string, string>>,
): Promise<void> {
  const text = (await readFile(file, "utf8")).replace(/^(\w+)=.*$/gm, (line, variable: string) =>
    variable in addresses ? `${variable}=${addresses[variable]}` : line,
  );
  await writeFile(file, text);
}
