/**
 * One simulated CVM. At each boot it asks the KMS contract for permission, starts a guest agent that measures the
 * deployment's app-compose.json, and runs the node as a process with the variables of its container.
 */
import { randomUUID } from "node:crypto";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { simulatedVariables } from "../../../node/src/config/measuredVariables.ts";
import { createGuestAgent } from "../../../node/src/tee/own/agent.ts";
import { attestationRoot, guestSocket } from "../../clusterAccess/layout.ts";
import { getNodePorts, host } from "../../clusterAccess/ports.ts";
import { fetchMemberState } from "../../deploy/cvms/memberState.ts";
import { areAgentsListening } from "../agents.ts";
import { checkHealth } from "../node.ts";
import type { Container } from "./container.ts";
import { type Boot, findKmsRefusal, readRootEpoch, requireKeyProvider } from "./kms.ts";
import { localhostNamesModule } from "./localhostNames.ts";
import type { Exit, Processes } from "./processes.ts";
import type { FindNodeArguments } from "./serviceFiles.ts";
import { hasNewestGuest, listAgentArgs } from "./simulatedImages.ts";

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
  /** Takes the place of HEALTH_FILE. */
  readonly healthFile: string;
  /** Its addresses on this machine, as the variables of a member without a gateway. */
  readonly addresses: { readonly ENDPOINT: string; readonly PEER_ENDPOINT: string };
  /** Boots the file without starting a container. @returns the instance id. @throws Error if the KMS or the guest refuses the boot */
  startGuest(
    appCompose: string,
    osImageHash?: Boot["osImageHash"],
    device?: string,
  ): Promise<string>;
  /** Runs another container in place of the node, under the same measured file, and resolves once it has exited. */
  runInstead(container: Container): Promise<Exit>;
  /** Starts a node that is called only through a gateway. Resolves once its process runs. */
  startNodeBehindGateway(container: Container): Promise<void>;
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
  const { name, number, scratch, basePort, contract } = options;
  const ports = getNodePorts(basePort, number);
  const { http, peer } = ports;
  const [url, agent, disk] = [`https://${host}:${http}`, `${name}-agent`, join(scratch, name)];
  const healthFile = join(disk, "health");
  await mkdir(join(disk, "keys"), { recursive: true });

  const ownVariables = getOwnVariables(options, disk);
  const openDisk = createDiskLock();

  async function startGuest(
    appCompose: string,
    osImageHash = options.osImageHash,
    device = options.device,
  ): Promise<string> {
    const refusal = await findKmsRefusal({ ...options, osImageHash, device }, appCompose);
    if (refusal !== null) throw new Error(`the KMS gives ${name} no keys: ${refusal}`);
    const rootEpoch = await readRootEpoch(options);
    requireKeyProvider(appCompose, rootEpoch);
    openDisk(rootEpoch, osImageHash);
    const file = join(disk, "app-compose.json");
    await writeFile(file, appCompose);
    await processes.start(agent, [
      ...[processes.programs.simulatorMain, "--socket-dir", scratch],
      ...["--instance", name, "--device", device],
      ...["--app-id", contract, "--app-compose", file, "--os-image-hash", osImageHash.slice(2)],
      ...["--root-epoch", `${rootEpoch}`, ...listAgentArgs(osImageHash)],
    ]);
    const agents = { socketDir: scratch, nodes: [name], pccsPort: null };
    await processes.waitFor(agent, async () =>
      (await areAgentsListening(agents)) ? null : "does not listen",
    );
    return (await createGuestAgent(guestSocket(scratch, name)).info()).instanceId;
  }

  const findNodeArguments = async (image: string) =>
    (await options.findNodeArguments(image)) ?? [processes.programs.nodeMain];

  async function spawnNode(
    { image, environment }: Container,
    modules: readonly string[] = [],
  ): Promise<void> {
    const { HEALTH_FILE, PUBLIC_PORT } = environment;
    const health = HEALTH_FILE ? { HEALTH_FILE: healthFile } : {};
    const publicPort = PUBLIC_PORT ? { PUBLIC_PORT: `${ports.public}` } : {};
    // A real node tells the boots of its CVM apart by the kernel's boot id, which never changes here.
    const env = {
      ...environment,
      ...ownVariables,
      ...health,
      ...publicPort,
      HOSTNAME: randomUUID(),
    };
    const imports = [localhostNamesModule, ...modules].flatMap((module) => ["--import", module]);
    const args = [...imports, ...(await findNodeArguments(image))];
    await processes.start(name, args, { env, restartsOnFailure: true });
  }

  async function startNode(container: Container): Promise<void> {
    await spawnNode(container);
    await processes.waitFor(name, async () => {
      const { wallet, problem, cannotStart } = await fetchMemberState(url);
      if (cannotStart) throw new Error(`${name}: ${problem}`);
      return wallet === null ? problem : null;
    });
  }

  return {
    name,
    dataDir: ownVariables.DATA_DIR,
    healthFile,
    startNode,
    startNodeBehindGateway: (container) => spawnNode(container, listGatewayModules(container)),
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

/** A disk's header names the root of its key. Only a guest before dstack 0.6.7 moves a disk to a later root. */
function createDiskLock(): (rootEpoch: number, osImageHash: string) => void {
  let diskEpoch: number | null = null;
  return (rootEpoch, osImageHash) => {
    if ((diskEpoch ?? rootEpoch) !== rootEpoch && hasNewestGuest(osImageHash))
      throw new Error(`the data disk has keys of root epoch ${diskEpoch}, and is not migrated`);
    diskEpoch = rootEpoch;
  };
}

/** These replace the ports, volumes and mounts that a container would have. */
function getOwnVariables({ name, number, scratch, basePort }: MachineOptions, disk: string) {
  const { http, peer } = getNodePorts(basePort, number);
  return {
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
}

/**
 * A node reads PROXY headers only from the gateway's network, but the simulated gateway connects from the loopback. So a
 * preloaded module gives every accepted connection the first address of that network.
 */
function listGatewayModules({
  environment: { PROXY_PROTOCOL_FROM = "" },
}: Container): readonly string[] {
  const [address] = /[^,/\s]+/.exec(PROXY_PROTOCOL_FROM) ?? [];
  if (address === undefined) return [];
  const source = `
    const { prototype } = process.getBuiltinModule("node:net").Socket;
    const { _getpeername: getPeer } = prototype;
    prototype._getpeername = function () {
      const peer = getPeer.call(this);
      const isAccepted = (this._parent ?? this).server && peer.address;
      return isAccepted ? { ...peer, address: ${JSON.stringify(address)} } : peer;
    };`;
  return [`data:text/javascript;base64,${Buffer.from(source).toString("base64")}`];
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
