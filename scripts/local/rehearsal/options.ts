/** Changes a deployment's options so that simulated machines can run it, without contacting anything outside. */

import { isLoopback } from "../../../node/src/config/rpcUrls.ts";
import { hashPassword } from "../../../node/src/http/etcd/passwords.ts";
import { host, nodeCountMax } from "../../clusterAccess/ports.ts";
import type { RehearsalOptions } from "../../deploy/options.ts";
import { UsageError } from "../../lib/command.ts";
import { getDeviceId, osImageHash } from "./kms.ts";

export const unusableValues = [
  // These name other servers, or files and programs in a CVM.
  ...["RPC_URLS", "RPC_QUORUM", "PCCS_URL", "PCCS_CERTIFICATE", "DATABASE_URL", "IPFS_API_URL"],
  ...["REPUTATION_BOOK", "REPUTATION_RPC_URLS", "DOCKER_SOCKET"],
  ...["BACKUP_S3_URL", "BACKUP_S3_ENDPOINT"],
  // A development chain has a new block only when there is a transaction.
  ...["CONFIRMATIONS", "MAX_CHAIN_LAG_MS"],
  // The rehearsal connects to the enclaves, and signs in as root.
  ...["TLS", "ROOT_PASSWORD"],
];

/** Returns the option that keeps a rehearsal from starting machines, or null if it can start them. */
export function findOptionWithoutMachines(options: RehearsalOptions): string | null {
  const obstacles = {
    "--no-machines": !options.machines,
    "--dry-run": options.dryRun,
    "--member": Object.keys(options.member).length > 0,
    "--owner": options.owner !== undefined,
    "--contract": options.contract !== undefined,
    [`--members above ${nodeCountMax}`]: (options.members ?? 0) > nodeCountMax,
  };
  return Object.entries(obstacles).find(([, isGiven]) => isGiven)?.[0] ?? null;
}

/** The names of the user's values that `adaptOptions` replaces or leaves out. */
export function listUnusableValues({ values }: RehearsalOptions): readonly string[] {
  return unusableValues.filter((name) => name in values);
}

type Surroundings = {
  readonly names: readonly string[];
  readonly pccsPort: number;
  readonly rootPassword: string;
};

export async function adaptOptions(
  options: RehearsalOptions,
  { names, pccsPort, rootPassword }: Surroundings,
): Promise<RehearsalOptions> {
  const { rpc, values, anyDevice, device, osImage } = options;
  // `verify` and `connect` do not rely on a single remote endpoint.
  if (!isLoopback(rpc))
    throw new UsageError("--rpc: expected an anvil on this machine for a rehearsal");
  const usable = Object.entries(values).filter(
    // An empty value stays, so that the rehearsal refuses it as the deployment would.
    ([name, value]) => value === "" || !unusableValues.includes(name),
  );
  return {
    ...options,
    prune: false,
    device: anyDevice === true ? device : [...device, ...names.map(getDeviceId)],
    osImage: [...osImage, osImageHash],
    values: {
      ROOT_PASSWORD: await hashPassword(rootPassword),
      ...Object.fromEntries(usable),
      RPC_URLS: rpc,
      PCCS_URL: `http://${host}:${pccsPort}`,
    },
  };
}
