/** One of the two clusters of a move: its store, its API and its membership contract. */
import type { Address } from "viem";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { contractVersion } from "../../node/src/chain/contract/version.ts";
import { createViewCalls } from "../../node/src/chain/contract/viewCalls.ts";
import { readWorkloads, workloadsContract } from "../../node/src/chain/contract/workloads.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { WorkloadRole } from "../../node/src/runtime/ports.ts";
import { memberUrl } from "../clusterAccess/request.ts";
import { defaultTransport } from "../clusterAccess/transport.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { createRetryingEndpoint } from "../lib/patientEndpoint.ts";
import { createViemActions } from "../lib/viem.ts";
import { type Etcd, openEtcd } from "../store/etcd.ts";

export type Cluster = {
  readonly url: string;
  readonly etcd: Etcd;
  readonly rpc: Endpoint;
  readonly chainId: number;
  /** Addresses are in lower case. */
  readonly contract: string;
  readonly version: number;
  readonly owner: string;
  /** The roles that the owner has given on the chain. */
  readonly workloads: readonly WorkloadRole[];
  readonly hasPermissions: boolean;
  /** @returns null for 404 */
  get<Answer>(path: string): Promise<Answer | null>;
  put(path: string, body: object): Promise<void>;
};

/** A contract whose events the members follow. */
export type Source = {
  readonly address: Address;
  readonly events: readonly string[];
  readonly startBlock: number;
};

export type Unsettled = {
  /** Jobs whose rewards are still in a job book, by their ids in the cluster. */
  readonly jobs: readonly string[];
  readonly proposals: readonly string[];
};

export type Stakes = {
  /** In the token's smallest unit. */
  readonly staked: bigint;
  readonly coolDownDays: number;
};

type Status = { readonly chain?: { readonly id: number | null; readonly contract: string | null } };

const callMsMax = 30_000;

/**
 * The caller closes `etcd`.
 *
 * @param side the option that names this cluster, for messages
 * @throws UsageError if the URL is not a cluster on that chain, or the caller is not the cluster's root user
 */
export async function openCluster(access: ClusterAccess, side: "from" | "to"): Promise<Cluster> {
  const { url, rpcUrl, password } = access;
  const { id: chainId = null, contract: named = null } =
    (await call<Status>(url, "/status", {}))?.chain ?? {};
  if (chainId === null || named === null) {
    throw new UsageError(`--${side} ${url} reports no contract: expected a healthy member`);
  }
  const contract = named.toLowerCase() as Address;
  const rpc = createRetryingEndpoint(rpcUrl, callMsMax);
  const { getChainId, getCode, readContract } = createViemActions(rpc);
  if ((await getChainId()) !== chainId || (await getCode({ address: contract })) === undefined) {
    const option = side === "to" ? "--to-rpc" : "--rpc";
    throw new UsageError(
      `${rpc.name} does not have ${contract} of chain ${chainId}, the contract of ${url}: expected its chain in ${option}`,
    );
  }
  const version = await contractVersion(rpc, contract);
  const owner = await readContract({
    address: contract,
    abi: membershipAbi,
    functionName: "owner",
  });
  const workloads = await readWorkloads(
    createViewCalls(rpc, workloadsContract),
    contract,
    "latest",
  );

  const { etcd, hasPermissions } = await signIn(access, side);
  async function headers(): Promise<Record<string, string>> {
    const { token } =
      hasPermissions && password !== undefined
        ? await etcd.request("auth/authenticate", { name: "root", password })
        : access;
    return token === undefined ? {} : { authorization: `Bearer ${token}` };
  }
  return {
    url,
    etcd,
    rpc,
    chainId,
    contract,
    version,
    owner: owner.toLowerCase(),
    workloads,
    hasPermissions,
    get: async (path) => call(url, path, { headers: await headers() }),
    async put(path, body) {
      const jsonHeaders = { ...(await headers()), "content-type": "application/json" };
      await call(url, path, { method: "PUT", headers: jsonHeaders, body: JSON.stringify(body) });
    },
  };
}

export function fetchSource(cluster: Cluster, name: string): Promise<Source | null> {
  return cluster.get<Source>(`/api/v1/events/sources/${name}`);
}

/**
 * Development chains all have the same chain id, and even the same addresses. So this also compares the hashes of their
 * genesis blocks.
 */
export async function isSameChain(one: Cluster, other: Cluster): Promise<boolean> {
  if (one.chainId !== other.chainId) return false;
  const [first, second] = await Promise.all(
    [one, other].map(async ({ rpc }) => {
      const block = await createViemActions(rpc)
        .getBlock({ blockNumber: 0n })
        .catch(() => null);
      return block?.hash;
    }),
  );
  // Endpoints that have pruned their history do not have that block.
  return first === undefined || second === undefined || first === second;
}

async function signIn({ url, token, password }: ClusterAccess, side: string) {
  const anonymous = await openEtcd({ url, user: null, pin: null });
  const { enabled } = await anonymous.request("auth/status", {}).finally(anonymous.close);
  const hasPermissions = enabled === true;
  const user = hasPermissions && password !== undefined ? { name: "root", password } : null;
  let etcd: Etcd | undefined;
  try {
    etcd = await openEtcd({ url, user, token: hasPermissions ? token : undefined, pin: null });
    // Only root may list users.
    await etcd.request("auth/user/list", {});
    return { etcd, hasPermissions };
  } catch (cause) {
    etcd?.close();
    if (!hasPermissions) throw cause;
    const reason = describeError(cause).replace(/: expected --user.*/, "");
    const credentialOptions = `--${side}-token, or its password in ${side.toUpperCase()}_PASSWORD`;
    throw new UsageError(`${reason}: expected root's login token in ${credentialOptions}`, {
      cause,
    });
  }
}

async function call<Answer>(url: string, path: string, init: RequestInit): Promise<Answer | null> {
  try {
    const signal = AbortSignal.timeout(callMsMax);
    const response = await defaultTransport.fetch(memberUrl(url, path), { ...init, signal });
    const text = await response.text();
    if (response.status === 404) return null;
    if (!response.ok) throw new Error(`status ${response.status}, ${text.slice(0, 500)}`);
    return JSON.parse(text) as Answer;
  } catch (cause) {
    const hint = url.startsWith("https:") ? "; reach a CVM through `dstack-cluster connect`" : "";
    throw new Error(`${memberUrl(url, path)}: ${describeError(cause)}${hint}`, { cause });
  }
}

/** How to reach one of the two clusters. */
export type ClusterAccess = {
  readonly url: string;
  readonly rpcUrl: string;
  readonly token: string | undefined;
  /** The password of its user `root`. */
  readonly password: string | undefined;
};
