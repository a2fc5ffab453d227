/** Runs the outages on a new cluster of each size, and then on etcd. Only one system runs at a time. */
import { join } from "node:path";
import { findBasePort } from "../../../clusterAccess/ports.ts";
import { rejectOnAbort } from "../../../lib/interruption.ts";
import { printError } from "../../../lib/terminal.ts";
import { startCluster } from "../../../local/launch.ts";
import { generatedPasswordEnvironment } from "../../productionApp.ts";
import { startEtcd } from "../etcd.ts";
import { measureOutages, type OutageResult } from "./measure.ts";
import { describeResult, type OutageFigures } from "./report.ts";
import { outages } from "./schedule.ts";
import { blockSeconds, type OutageSystem, prepareCluster, prepareEtcd } from "./systems.ts";

type Options = {
  readonly sizes: readonly number[];
  /** The path of etcd's program; null if there is no comparison. */
  readonly etcd: string | null;
  readonly dataDir: string;
  readonly signal: AbortSignal;
};

const patienceMs = 30_000;
/** Members poll the chain as rarely as in production. */
const nodeEnvironment = { ...generatedPasswordEnvironment, CHAIN_POLL_MS: "60000" };

export async function runOutages({
  sizes,
  etcd,
  dataDir,
  signal,
}: Options): Promise<OutageFigures> {
  const measured: OutageResult[] = [];
  function onResult(result: OutageResult): void {
    measured.push(result);
    printError(describeResult(result));
  }
  async function measure(preparing: OutageSystem | Promise<OutageSystem>): Promise<void> {
    await measureOutages(await preparing, outages, { patienceMs, onResult });
  }
  const unlessInterrupted = (work: Promise<void>) => Promise.race([work, rejectOnAbort(signal)]);

  for (const size of sizes) {
    printError(`outages: starting ${size} members and a sidecar`);
    const clusterOptions = {
      dataDir: join(dataDir, `ours${size}`),
      basePort: await findBasePort(size),
      nodeCount: size,
      tls: true,
      production: true,
      nodeEnvironment,
    };
    const cluster = await startCluster(clusterOptions, signal);
    await unlessInterrupted(measure(prepareCluster(cluster))).finally(cluster.stop);
    if (etcd === null) continue;
    const downMs = measured.findLast(({ suspensionMs }) => suspensionMs !== null)?.suspensionMs;
    const etcdOptions = { withProxy: false, memberCount: size };
    const other = await startEtcd(etcd, join(dataDir, `etcd${size}`), etcdOptions);
    await unlessInterrupted(measure(prepareEtcd(other, downMs ?? 0))).finally(other.stop);
  }
  return { blockSeconds, patienceMs, measured };
}
