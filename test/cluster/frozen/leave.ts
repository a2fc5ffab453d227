/** Takes a cluster's data to a new contract by the manual's steps. Both clusters have permissions on, and no TLS. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { startAppAgent } from "../../../scripts/local/app/agent.ts";
import { setUp } from "../../../scripts/local/chain/setup.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import type { ClusterOptions } from "../../../scripts/local/context.ts";
import { expectExit } from "../../support/expectExit.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { patienceMs } from "../../support/patience.ts";
import { getUrl } from "../standstills/support.ts";
import { call, password, signIn } from "./client.ts";
import { startIn } from "./startIn.ts";

type Variables = Readonly<Record<string, string>>;
type AdjustableCluster = Cluster & {
  /** Restarts node1 with these further variables. */
  restartWith(variables: Variables): Promise<void>;
};

export async function startAdjustable(
  folder: string,
  options: Partial<ClusterOptions>,
): Promise<AdjustableCluster> {
  const added: Record<string, string> = {};
  const cluster = await startIn(folder, {
    ...options,
    adaptNode: (_, command) => ({ ...command, env: { ...command.env, ...added } }),
  });
  async function restartWith(variables: Variables): Promise<void> {
    Object.assign(added, variables);
    if (cluster.nodes[0]?.pid() !== null) await cluster.kill(0, "SIGTERM");
    await cluster.restart(0);
    await cluster.waitUntilServing(2 * patienceMs);
  }
  return Object.assign(cluster, { restartWith });
}

/** Starts one member of another app, which has other keys, with today's contract on the old cluster's chain. */
export async function startOnSameChain({ rpcUrl }: Cluster, nodeEnvironment: Variables) {
  const next = await startAdjustable(temporaryFolder(), { nodeCount: 1, nodeEnvironment });
  await next.kill(0, "SIGKILL");
  await rm(next.layout.nodeDir("node1"), { recursive: true });
  const { socket } = await startAppAgent("next");
  const agents = [{ name: "node1", endpoint: socket }];
  const { contract } = await setUp({ rpcUrl, agents, contract: null, timeoutMs: patienceMs });
  await next.restartWith({
    RPC_URLS: rpcUrl,
    CONTRACT_ADDRESS: contract,
    DSTACK_SIMULATOR_ENDPOINT: socket,
  });
  return next;
}

export async function move(old: Cluster, next: Cluster): Promise<void> {
  const args = ["move", "--from", getUrl(old, 0), "--to", getUrl(next, 0), "--rpc", old.rpcUrl];
  expectExit(await tryInProcess(args, { FROM_PASSWORD: password, TO_PASSWORD: password }), 0);
}

/** `move` refuses private state. It goes by a backup, once the two clusters have named each other. */
export async function restoreAtStandby(old: AdjustableCluster, next: AdjustableCluster) {
  const [{ signer }, { recipient }] = [await fetchKeys(old), await fetchKeys(next)];
  await Promise.all([
    old.restartWith({ PRIVATE_BACKUP_RECIPIENTS: recipient }),
    next.restartWith({ PRIVATE_BACKUP_SIGNERS: signer }),
  ]);
  const file = join(temporaryFolder(), "backup");
  const signers = ["--rpc", old.rpcUrl, "--contract", old.deployment.contract];
  for (const args of [
    ["backup", file, "--url", getUrl(old, 0)],
    ["restore", file, "--url", getUrl(next, 0), ...signers],
  ])
    expectExit(await tryInProcess([...args, "--user", "root"], { ETCDCTL_PASSWORD: password }), 0);
}

async function fetchKeys(cluster: Cluster) {
  type Keys = { readonly recipient: string; readonly signer: string };
  return call<Keys>(await signIn(getUrl(cluster, 0)), { route: "GET /@cluster/private/keys" });
}
