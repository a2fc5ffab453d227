/**
 * Runs all instances of one app, each on its own sockets and optionally its own port, and the PCCS for their quotes.
 */

import { join } from "node:path";
import { bytesToHex } from "@noble/hashes/utils.js";
import type { Logger } from "pino";
import { type App, type AppSettings, createApp } from "./app.ts";
import type { CollateralFault } from "./faults.ts";
import { type GatewaySettings, gatewayServers } from "./gateway.ts";
import { gatewayHost } from "./gatewayRelay.ts";
import { createAgentServer, type Service } from "./http/server.ts";
import { createInstance, type Instance } from "./instance.ts";
import { kmsRootAddress } from "./keys/kms.ts";
import { type Address, close, listen, type Server } from "./listen.ts";
import type { OsImage } from "./measurement/osImage.ts";
import { replayRegister } from "./measurement/register.ts";
import type { IntelModel } from "./pccs/intelLevels.ts";
import { createPccsServer } from "./pccs/server.ts";
import { rootFilePath, writeRootFile } from "./rootFile.ts";

export type SimulatorSettings = AppSettings & {
  readonly instanceNames: readonly string[];
  /** An absolute path. Each instance has a subfolder with the instance's name. */
  readonly socketDir: string;
  /** The sockets' permission bits; `null` leaves them to the umask. */
  readonly socketMode: number | null;
  /** The host, and the port of the first instance; `null` serves on sockets only. */
  readonly tcp: { readonly host: string; readonly port: number } | null;
  /**
   * The address at which the PCCS serves collateral, and whether its faults may be changed over HTTP. `null` disables
   * the PCCS.
   */
  readonly pccs: {
    readonly host: string;
    readonly port: number;
    readonly isControlled: boolean;
  } | null;
  /** The real model whose TCB levels apply to the simulated devices. */
  readonly tcbLevels: IntelModel;
  readonly collateralFaults: readonly CollateralFault[];
  readonly gateway?: GatewaySettings;
};

/** The facts about the instances that other programs need in advance. Hex values have no `0x` prefix, as in dstack. */
export type Identity = {
  /** The account whose signatures a contract must accept, as an EIP-55 checksummed address with `0x`. */
  readonly kmsRoot: string;
  readonly appId: string;
  readonly composeHash: string;
  /** SHA-256 of the PPID in the device's certificate. Contracts list devices by it. */
  readonly deviceId: string;
  readonly measurements: Measurements;
  /** The file with the root certificate of the chain that signs quotes. */
  readonly attestationRoot: string;
  /** Where the collateral for that root is served. */
  readonly pccs: string | null;
  readonly instances: readonly InstanceIdentity[];
};
/** Values that the operating system image determines. They are equal in all instances. */
export type Measurements = Readonly<
  Record<"osImageHash" | "mrtd" | "rtmr0" | "rtmr1" | "rtmr2", string>
>;
export type InstanceIdentity = {
  readonly name: string;
  readonly instanceId: string;
  readonly socket: string;
  readonly tappdSocket: string;
  readonly url: string | null;
};

export type Simulator = {
  readonly identity: Identity;
  readonly stop: () => Promise<void>;
};

type Listener = { readonly server: Server; readonly address: Address };

/** Computes the identity of the instances, without listening or writing. */
export async function identify(
  settings: SimulatorSettings,
): Promise<Identity & { readonly attestationRootPem: string }> {
  const { app, instances } = await createAppWithInstances(settings);
  const attestationRootPem = app.pki.root.pem;
  return { ...buildIdentity(settings, app, instances), attestationRootPem };
}

/**
 * Resolves once every instance is listening on all of its sockets and ports.
 *
 * @throws Error if a server cannot listen; all servers are then closed
 */
export async function startSimulator(
  settings: SimulatorSettings,
  logger: Logger,
): Promise<Simulator> {
  const { app, instances } = await createAppWithInstances(settings);
  await writeRootFile(settings.socketDir, app.pki.root.pem);
  const listeners = [
    ...instances.flatMap((instance, i) => instanceListeners(settings, instance, i, logger)),
    ...pccsListeners(settings, app, logger),
    ...gatewayListeners(settings),
  ];
  const stop = async (): Promise<void> => {
    await Promise.all(listeners.map(({ server }) => close(server)));
  };
  try {
    for (const { server, address } of listeners) await listen(server, address);
  } catch (error) {
    await stop();
    throw error;
  }
  return { identity: buildIdentity(settings, app, instances), stop };
}

type AppWithInstances = { readonly app: App; readonly instances: readonly Instance[] };

async function createAppWithInstances(settings: SimulatorSettings): Promise<AppWithInstances> {
  const app = await createApp(settings);
  const instances = await Promise.all(
    settings.instanceNames.map((name) => createInstance(app, name)),
  );
  return { app, instances };
}

function instanceListeners(
  settings: SimulatorSettings,
  instance: Instance,
  position: number,
  logger: Logger,
): readonly Listener[] {
  const { socketMode: mode, tcp } = settings;
  const listener = (services: readonly Service[], address: Address): Listener => ({
    server: createAgentServer(instance, services, logger),
    address,
  });
  const paths = socketPaths(settings.socketDir, instance.name);
  return [
    listener(["guest"], { kind: "socket", path: paths.guest, mode }),
    listener(["tappd"], { kind: "socket", path: paths.tappd, mode }),
    ...(tcp === null
      ? []
      : [
          listener(["guest", "tappd"], {
            kind: "tcp",
            host: tcp.host,
            port: tcp.port + position,
          }),
        ]),
  ];
}

function pccsListeners(settings: SimulatorSettings, app: App, logger: Logger): readonly Listener[] {
  const { pccs, tcbLevels: tcbModel, collateralFaults: faults } = settings;
  if (pccs === null) return [];
  const { host, port, isControlled } = pccs;
  const server = createPccsServer({ pki: app.pki, tcbModel, faults, isControlled, logger });
  return [{ server, address: { kind: "tcp", host, port } }];
}

function gatewayListeners({ gateway }: SimulatorSettings): readonly Listener[] {
  if (gateway === undefined) return [];
  return gatewayServers(gateway).map(({ server, port }) => ({
    server,
    address: { kind: "tcp", host: gatewayHost, port },
  }));
}

function buildIdentity(
  settings: SimulatorSettings,
  app: App,
  instances: readonly Instance[],
): Identity {
  const { tcp, pccs, socketDir } = settings;
  return {
    kmsRoot: kmsRootAddress(app.kms),
    appId: bytesToHex(app.appId),
    composeHash: bytesToHex(app.composeHash),
    deviceId: bytesToHex(app.pki.device.deviceId),
    measurements: computeMeasurements(settings.image),
    attestationRoot: rootFilePath(socketDir),
    pccs: pccs === null ? null : `http://${pccs.host}:${pccs.port}`,
    instances: instances.map(({ name, instanceId }, position) => ({
      name,
      instanceId: bytesToHex(instanceId),
      socket: socketPaths(socketDir, name).guest,
      tappdSocket: socketPaths(socketDir, name).tappd,
      url: tcp === null ? null : `http://${tcp.host}:${tcp.port + position}`,
    })),
  };
}

function computeMeasurements({ osImageHash, mrtd, bootEvents }: OsImage): Measurements {
  const register = (index: 0 | 1 | 2): string => bytesToHex(replayRegister(bootEvents, index));
  return {
    osImageHash: bytesToHex(osImageHash),
    mrtd: bytesToHex(mrtd),
    rtmr0: register(0),
    rtmr1: register(1),
    rtmr2: register(2),
  };
}

/** The paths of an instance's two sockets. */
export function socketPaths(
  socketDir: string,
  name: string,
): { readonly guest: string; readonly tappd: string } {
  return {
    guest: join(socketDir, name, "dstack.sock"),
    tappd: join(socketDir, name, "tappd.sock"),
  };
}
