/** The CVMs of a simulated provider. As with a real one, a request returns at once, and the CVM boots afterwards. */
import { randomUUID } from "node:crypto";
import { getNodePorts, type NodePorts, nodeCountMax } from "../../clusterAccess/ports.ts";
import { describeError } from "../../lib/failure.ts";
import { type Container, createNodeContainer, listPublishedPorts } from "./container.ts";
import { decryptEnvironment } from "./environmentKey.ts";
import type { Gateway } from "./gateway.ts";
import { type Boot, readRootEpoch } from "./kms.ts";
import { createMachine } from "./machine.ts";
import type { Processes } from "./processes.ts";
import { openEnvironment } from "./sealedEnvironment.ts";
import type { FindNodeArguments } from "./serviceFiles.ts";

export type CvmSettings = {
  readonly name: string;
  /** 40 hex digits. */
  readonly appId: string;
  /** The name of the machine, and by default of its device. */
  readonly machine: string;
  /** The name of its device, once a firmware update has given the machine another id. */
  device?: string | undefined;
  /** The domain of the machine's gateway. */
  readonly domain: string;
  /** The image, the file and the encrypted environment for the next boot. */
  image: { readonly name: string; readonly hash: `0x${string}` };
  appCompose: string;
  encryptedEnv: string;
  /** Takes the place of `encryptedEnv`, unless it is empty. */
  sealedEnv?: string;
};

export type SimulatedCvm = CvmSettings & {
  readonly id: string;
  status: "stopped" | "starting" | "running" | "stopping";
  instanceId: string | null;
  bootError: string;
  /** How often it was started. */
  bootCount: number;
  start(): void;
  stop(): void;
};

export type Cvms = {
  readonly all: readonly SimulatedCvm[];
  /** How often the KMS has replaced its root. */
  readRootEpoch(): Promise<number>;
  /** The new CVM is stopped. @throws Error if there is no room */
  create(settings: CvmSettings): Promise<SimulatedCvm>;
  /** Removes the CVM from `all` at once. Resolves once it has stopped, and its disk is deleted. */
  lose(cvm: SimulatedCvm): Promise<void>;
};

/** What a CVM's host knows, and a provider's API does not show. */
export type HostedCvm = SimulatedCvm & {
  /** The name of its node's process. */
  readonly processName: string;
  readonly dataDir: string;
  readonly peerPort: number;
  /** Resolves once the starts and stops so far are done. */
  settle(): Promise<void>;
};

export type HostedCvms = Omit<Cvms, "all"> & { readonly all: readonly HostedCvm[] };

export type CvmsOptions = Pick<Boot, "rpc" | "kms" | "blockTag"> & {
  readonly processes: Processes;
  readonly gateway: Gateway;
  /** The folder for all sockets and disks. */
  readonly scratch: string;
  readonly basePort: number;
  readonly findNodeArguments: FindNodeArguments;
};

export function createCvms(options: CvmsOptions): HostedCvms {
  const all: HostedCvm[] = [];
  const erasers = new Map<SimulatedCvm, () => Promise<void>>();
  let count = 0;
  return {
    all,
    readRootEpoch: () => readRootEpoch(options),
    async create(settings) {
      if (count === nodeCountMax) throw new Error(`a rehearsal has room for ${nodeCountMax} CVMs`);
      count += 1;
      const { cvm, erase } = await createCvm(options, settings, count);
      erasers.set(cvm, erase);
      all.push(cvm);
      return cvm;
    },
    async lose(cvm) {
      const at = all.findIndex(({ id }) => id === cvm.id);
      if (at >= 0) all.splice(at, 1);
      await erasers.get(cvm)?.();
    },
  };
}

async function createCvm(
  options: CvmsOptions,
  settings: CvmSettings,
  number: number,
): Promise<{ readonly cvm: HostedCvm; readonly erase: () => Promise<void> }> {
  const { processes, gateway, basePort } = options;
  const { appId, machine: device, image, domain } = settings;
  const identity = {
    name: `cvm${number}`,
    number,
    device,
    contract: `0x${appId}`,
    osImageHash: image.hash,
  } as const;
  const machine = await createMachine(processes, { ...options, ...identity });
  const ports = getNodePorts(basePort, number);
  let queue = Promise.resolve();
  let pendingCount = 0;
  /** The status stays transient until the last request is done. */
  const enqueue = (status: SimulatedCvm["status"], work: () => Promise<SimulatedCvm["status"]>) => {
    cvm.status = status;
    pendingCount += 1;
    queue = queue.then(async () => {
      const result = await work().catch((error: unknown) => {
        cvm.bootError = describeError(error);
        return "stopped" as const;
      });
      pendingCount -= 1;
      if (pendingCount === 0) cvm.status = result;
    });
  };

  async function shutDown(): Promise<"stopped"> {
    await machine.stop();
    if (cvm.instanceId !== null) gateway.deregister(cvm.instanceId);
    return "stopped";
  }

  async function boot(): Promise<"running"> {
    const { appCompose, encryptedEnv, sealedEnv } = cvm;
    await shutDown();
    cvm.instanceId = await machine.startGuest(appCompose, cvm.image.hash, cvm.device);
    const environment = sealedEnv
      ? await openEnvironment(appId, sealedEnv)
      : decryptEnvironment(appId, encryptedEnv);
    const container = createNodeContainer(appCompose, environment);
    // Like an image that cannot be pulled, a commit that is missing fails the boot.
    await options.findNodeArguments(container.image);
    await gateway.register({
      instanceId: cvm.instanceId,
      appId,
      domain,
      appCompose,
      ports: mapPorts(appCompose, container, ports),
      healthFile: machine.healthFile,
    });
    // A provider does not notice whether the container runs.
    machine.startNodeBehindGateway(container).catch(() => undefined);
    return "running";
  }

  const cvm: HostedCvm = {
    ...settings,
    id: randomUUID(),
    status: "stopped",
    instanceId: null,
    bootError: "",
    bootCount: 0,
    processName: machine.name,
    dataDir: machine.dataDir,
    peerPort: ports.peer,
    settle: () => queue,
    start() {
      cvm.bootError = "";
      cvm.bootCount += 1;
      enqueue("starting", boot);
    },
    stop: () => enqueue("stopping", shutDown),
  };
  async function erase(): Promise<void> {
    cvm.stop();
    await queue;
    await machine.deleteDisk();
  }
  return { cvm, erase };
}

/** @returns the node's ports on this machine, by the ports under which the CVM publishes them */
function mapPorts(
  appCompose: string,
  { environment }: Container,
  own: NodePorts,
): ReadonlyMap<number, number> {
  const { HTTP_PORT, PEER_PORT, PUBLIC_PORT } = environment;
  const byInside = new Map([
    [Number(HTTP_PORT), own.http],
    [Number(PEER_PORT), own.peer],
    [Number(PUBLIC_PORT), own.public],
  ]);
  return new Map(
    listPublishedPorts(appCompose).flatMap(({ outside, inside }) => {
      const port = byInside.get(inside);
      return port === undefined ? [] : [[outside, port] as const];
    }),
  );
}
