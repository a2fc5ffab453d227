/** Starts all that `deploy --phala` and `deploy --vmm` talk to: a chain with its RPC providers, a KMS, a gateway and the providers' APIs. */
import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { getRequestListener } from "@hono/node-server";
import type { Hono } from "hono";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import { listRpcUrls, localRpcUrl } from "../../clusterAccess/addresses.ts";
import { attestationRoot } from "../../clusterAccess/layout.ts";
import {
  findBasePort,
  getPccsPort,
  getSidecarPort,
  host,
  nodeCountMax,
} from "../../clusterAccess/ports.ts";
import { deployDevelopmentKms } from "../../contracts/kms.ts";
import type { Address, Bytes32 } from "../../deploymentState/deployment.ts";
import { createViemActions } from "../../lib/viem.ts";
import { startProviderSet } from "../network/providerSet.ts";
import { findPrograms } from "../programs.ts";
import { type Bucket, startBucket } from "./bucket.ts";
import { deriveAccountKey, startRehearsalChain } from "./chain.ts";
import { type Cvms, createCvms, type HostedCvms } from "./cvms.ts";
import { createDashboard } from "./dashboard.ts";
import { type Gateway, startGateway } from "./gateway.ts";
import { localhostNamesModule, resolveLocalhostNames } from "./localhostNames.ts";
import { startPccs } from "./machine.ts";
import { createMemberNetwork } from "./memberNetwork.ts";
import { createPhalaConditions, type Dishonesty, type PhalaConditions } from "./phalaCatalog.ts";
import { createProcesses } from "./processes.ts";
import { createServiceFiles } from "./serviceFiles.ts";
import { allImages } from "./simulatedImages.ts";
import { createSimulatedVmm, type VmmConditions } from "./simulatedVmm.ts";

export type SimulatedProviders = {
  readonly basePort: number;
  /** The chain's own endpoint, which has the unlocked accounts and no limits. */
  readonly rpc: string;
  readonly kms: Address;
  /** An unlocked account with ether. */
  readonly operator: Address;
  /** Further such accounts, by their variables in the guides. */
  readonly accounts: Readonly<
    Record<"MULTISIG" | "GUARDIAN" | "APP_OWNER" | "BOB" | "CAROL", Address>
  >;
  readonly appOwnerKey: string;
  /** The file with the root certificate of the machines' quotes. */
  readonly root: string;
  readonly vmmUrls: readonly string[];
  /** For all hosts. */
  readonly vmmConditions: VmmConditions;
  readonly gatewayPort: number;
  /** The file with the certificate that callers of the gateways' own TLS must trust. */
  readonly gatewayCa: string;
  readonly gateway: Gateway;
  /** The values with which members use the chain and the collateral here. */
  readonly values: { readonly RPC_URLS: string; readonly PCCS_URL: string };
  /** The variables with which a command reaches all this. */
  readonly environment: Readonly<Record<string, string>>;
  readonly cvms: Cvms;
  /** The URL of the dashboard, which lists and deletes CVMs. */
  readonly machinesUrl: string;
  /** How the simulated Phala Cloud cheats from now on. */
  readonly dishonesty: Set<Dishonesty>;
  readonly conditions: PhalaConditions;
  /** @throws Error without MinIO */
  startBucket(): Promise<Bucket>;
  onClose(cleanup: () => void): void;
  /** Leaves no process and no disk behind. */
  close(): Promise<void>;
};

type SimulationOptions = {
  /** The images that the KMS allows, besides those that the providers offer. */
  readonly furtherImages?: readonly Bytes32[] | undefined;
  /** How many machines Phala Cloud has. */
  readonly machineCount?: number | undefined;
  /** The files that list the releases of the user's service. */
  readonly records?: readonly string[];
};

const rpcTimeoutMs = 30_000;
const apiKey = "phak_simulated";

/** @param vmmCount the number of hosts; with none, Phala Cloud is simulated */
export async function startSimulatedProviders(
  logDir: string,
  vmmCount: number,
  { furtherImages = [], machineCount, records = [] }: SimulationOptions = {},
): Promise<SimulatedProviders> {
  const cleanups: (() => unknown)[] = [];
  const close = async () => {
    for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
  };
  async function listen(app: Hono): Promise<string> {
    const server = createServer(getRequestListener(app.fetch, { overrideGlobalObjects: false }));
    cleanups.push(() => server.close().closeAllConnections());
    await once(server.listen(0, host), "listening");
    return `http://${host}:${(server.address() as AddressInfo).port}`;
  }
  try {
    resolveLocalhostNames();
    await mkdir(logDir, { recursive: true });
    // The sockets' paths must be short, so this folder is not in the deployment's.
    const scratch = await mkdtemp(join(tmpdir(), "rehearsal-"));
    cleanups.push(() => rm(scratch, { recursive: true, force: true }));
    const basePort = await findBasePort(nodeCountMax);
    const chain = await startRehearsalChain(basePort);
    cleanups.push(chain.close);
    const rpc = localRpcUrl(basePort);
    const endpoint = createRpcEndpoint(rpc, 0, rpcTimeoutMs);
    const kms = await deployDevelopmentKms(endpoint, [
      ...new Set([...allImages.map(({ hash }) => hash), ...furtherImages]),
    ]);
    const processes = createProcesses(await findPrograms(), logDir);
    const network = createMemberNetwork(() => cvms.all, processes);
    const rpcProviders = await startProviderSet(basePort, undefined, network.findCallerMode);
    cleanups.push(rpcProviders.close);
    const gateway = await startGateway(network.findLinks);
    cleanups.push(gateway.close, processes.close);
    const gatewayCa = join(scratch, "gateway-ca.pem");
    await writeFile(gatewayCa, gateway.ca);
    await startPccs(processes, scratch, getPccsPort(basePort));
    const cvms: HostedCvms = createCvms({
      processes,
      gateway,
      scratch,
      basePort,
      rpc,
      kms,
      blockTag: "finalized",
      findNodeArguments: createServiceFiles(records, scratch),
    });
    const dishonesty = new Set<Dishonesty>();
    const conditions = createPhalaConditions(machineCount);
    const vmmConditions = {};
    const vmms = Array.from({ length: vmmCount }, (_, at) =>
      createSimulatedVmm(cvms, `host${at + 1}`, gateway.port, vmmConditions),
    );
    const environment = {
      ETH_RPC_URL: rpc,
      CURL_CA_BUNDLE: gatewayCa,
      NODE_EXTRA_CA_CERTS: await addToExtraAuthorities(gateway.ca, scratch),
      // `doctor` asks the hosts only if it has a token.
      ...(vmmCount > 0 && { DSTACK_VMM_TOKEN: "simulated" }),
      NODE_OPTIONS: `--import=${localhostNamesModule}`,
    };
    if (vmmCount === 0) {
      const { createSimulatedPhala } = await import("./simulatedPhala.ts");
      const url = await listen(
        createSimulatedPhala({
          cvms,
          kms,
          gatewayPort: gateway.port,
          apiKey,
          dishonesty,
          conditions,
        }),
      );
      Object.assign(environment, {
        PHALA_CLOUD_API_PREFIX: `${url}/api/v1`,
        PHALA_CLOUD_API_KEY: apiKey,
      });
    }
    const cloud = vmmCount === 0 ? conditions : null;
    return {
      basePort,
      rpc,
      kms,
      ...assignAccounts(await createViemActions(endpoint).getAddresses()),
      root: attestationRoot(scratch),
      gatewayPort: gateway.port,
      gatewayCa,
      gateway,
      vmmConditions,
      vmmUrls: await Promise.all(vmms.map(listen)),
      values: {
        RPC_URLS: listRpcUrls({ basePort, production: true }, "members").join(),
        PCCS_URL: `http://${host}:${getPccsPort(basePort)}`,
      },
      environment,
      cvms,
      machinesUrl: await listen(
        createDashboard({ cvms, processes, network, chain, rpcProviders, cloud, gateway }),
      ),
      dishonesty,
      conditions,
      // No sidecar of a rehearsal uses this port.
      startBucket: () => startBucket(processes, join(scratch, "s3"), getSidecarPort(basePort, 1)),
      onClose: (cleanup) => void cleanups.push(cleanup),
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Node.js reads only one file, and npm may need the authorities that the user has named. @returns the new file */
async function addToExtraAuthorities(certificate: string, scratch: string): Promise<string> {
  const { NODE_EXTRA_CA_CERTS: ownFile } = process.env;
  const file = join(scratch, "extra-authorities.pem");
  await writeFile(file, `${certificate}\n${(ownFile && readTextIfExists(ownFile)) ?? ""}`);
  return file;
}

function assignAccounts(
  unlocked: readonly string[],
): Pick<SimulatedProviders, "operator" | "accounts" | "appOwnerKey"> {
  const getAccount = (at: number) => unlocked[at]?.toLowerCase() as Address;
  return {
    operator: getAccount(1),
    accounts: {
      MULTISIG: getAccount(2),
      GUARDIAN: getAccount(3),
      APP_OWNER: getAccount(4),
      BOB: getAccount(5),
      CAROL: getAccount(6),
    },
    appOwnerKey: deriveAccountKey(4),
  };
}
