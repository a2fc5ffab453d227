/** One cluster of real processes, shared by all tests of a file. */
import { mkdtemp, rm } from "node:fs/promises";
import { connect } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, vi } from "vitest";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { get } from "../../scripts/clusterAccess/request.ts";
import { timePut } from "../../scripts/lab/bench/anchored/put.ts";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import type { ClusterOptions } from "../../scripts/local/context.ts";
import type { ProviderBehaviour } from "../../scripts/local/control/messages.ts";
import { startCluster } from "../../scripts/local/launch.ts";
import { attemptMs, getJson, type Status } from "./clients.ts";
import { patienceMs } from "./patience.ts";

type Options = Partial<ClusterOptions>;

/**
 * Starts three nodes before the first test. Removes them and their folder after the last.
 *
 * With `production: true`, it has attested TLS, `cluster.rootPassword`, and three RPC providers for `setProvider`. The
 * providers run in the test's process, so the test must not block it, as `execFileSync` does.
 *
 * @param options may be a function of the folder, which can also start what the nodes need. An `afterAll` that ends
 * this belongs above the call: then it runs once the cluster has stopped.
 * @returns the cluster, whose properties can be read once the first test begins
 */
export function useCluster(
  options: Options | ((dataDir: string) => Promise<Options>) = {},
): Cluster {
  let dataDir = "";
  let running: Cluster | undefined;
  beforeAll(async () => {
    dataDir = await mkdtemp(join(tmpdir(), "dstack-cluster-"));
    const requested = typeof options === "function" ? await options(dataDir) : options;
    const { nodeCount = 3, basePort = await findBasePort(Math.max(nodeCount, 3)) } = requested;
    const { tls, production, adaptNode = (_, command) => command } = requested;
    // Sidecars and `verify` wait for the first checkpoint. `start` shortens this period too.
    const defaults = tls || production ? { CHECKPOINT_MS: "1000" } : {};
    running = await startCluster({
      dataDir,
      nodeCount,
      basePort,
      ...requested,
      adaptNode: (number, command) =>
        adaptNode(number, { ...command, env: { ...defaults, ...command.env } }),
    });
  });
  afterAll(async () => {
    await running?.stop();
    await rm(dataDir, { recursive: true, force: true });
  });
  return new Proxy({} as Cluster, {
    get(_, name) {
      if (running === undefined) throw new Error("the cluster is there once the tests begin");
      return Reflect.get(running, name);
    },
  });
}

/** Fails or heals one of the RPC providers 1 to 3, for the nodes and the clients alike. */
export async function setProvider(
  { faults }: Cluster,
  number: number,
  behaviour: ProviderBehaviour,
): Promise<void> {
  await faults.execute({ kind: "provider", number, behaviour });
}

/** Waits until a node reports that it is the leader. If a replaced leader still does so too, the later term decides. */
export function leaderPosition({ nodes }: Cluster): Promise<number> {
  return vi.waitFor(async () => {
    const requested = nodes.map(({ url }) =>
      get(`${url}/status`, attemptMs)
        .then(({ text }) => JSON.parse(text) as Status)
        .catch(() => null),
    );
    const terms = (await Promise.all(requested)).map((status) =>
      status?.role === "leader" ? status.term : -1,
    );
    const term = Math.max(...terms);
    if (term === -1) throw new Error("no node leads");
    return terms.indexOf(term);
  }, patienceMs);
}

/** Writes until the member's log begins after its present end. */
export async function outgrowLog(url: string): Promise<void> {
  const { lastIndex } = await getJson<{ readonly lastIndex: number }>(`${url}/status`);
  const readLog = () => getJson<{ readonly firstIndex: number }>(`${url}/log?limit=1`);
  // It takes over 5,000 entries. Calls on one gRPC connection arrive in batches, which costs far less than `fetch`.
  const session = connect(url).on("error", () => undefined);
  const put = () => timePut(session, "filler");
  try {
    // The stopped member may have been a little ahead of this one.
    while ((await readLog()).firstIndex < lastIndex + 100) {
      if (session.destroyed) throw new Error(`${url} has closed the connection`);
      // Puts fail during an election.
      await Promise.allSettled(Array.from({ length: 250 }, put));
    }
  } finally {
    session.destroy();
  }
}
