/** How much processor and memory containers use, as their engine measures it. */
import { listContainers, type WorkloadHost } from "./containers.ts";
import { ignoreStatus } from "./networks.ts";

export type Usage = { readonly cpu: number; readonly memoryMb: number };

type Sample = { readonly cpu_usage: { readonly total_usage: number } };
export type Stats = {
  /** The times of the two samples, which the engine takes a second apart. */
  readonly read: string;
  readonly preread: string;
  /** Processor time so far, in nanoseconds. */
  readonly cpu_stats: Sample;
  readonly precpu_stats: Sample;
  readonly memory_stats: {
    /** Absent once the container has ended. */
    readonly usage?: number;
    /** cgroup v1 uses the first name, and cgroup v2 the second. */
    readonly stats?: { readonly total_inactive_file?: number; readonly inactive_file?: number };
  };
};

/** @returns the usage of each running replica of a deployment at this member, keyed by `NAME/ID` */
export async function fetchUsage(host: WorkloadHost, name: string): Promise<Record<string, Usage>> {
  const running = [...(await listContainers(host))].filter(
    ([replicaKey, { isRunning }]) => isRunning && replicaKey.startsWith(`${name}/`),
  );
  const measured = running.map(async ([replicaKey, { id }]) => {
    const stats = await host.engine
      .json<Stats | null>("GET", `/containers/${id}/stats`, { query: { stream: "0" } })
      .catch(ignoreStatus(404));
    const usage = stats && parseUsage(stats);
    return usage === null ? [] : [[replicaKey, usage] as const];
  });
  return Object.fromEntries((await Promise.all(measured)).flat());
}

/**
 * Memory usage excludes the inactive page cache, which the kernel would drop first.
 * @returns null if the container has exited
 */
export function parseUsage(stats: Stats): Usage | null {
  const { usage, stats: memoryBreakdown } = stats.memory_stats;
  const elapsedMs = Date.parse(stats.read) - Date.parse(stats.preread);
  if (usage === undefined || !(elapsedMs > 0)) return null;
  const cachedBytes = memoryBreakdown?.total_inactive_file ?? memoryBreakdown?.inactive_file ?? 0;
  const cpuTimeNs =
    stats.cpu_stats.cpu_usage.total_usage - stats.precpu_stats.cpu_usage.total_usage;
  return {
    cpu: Math.round(cpuTimeNs / elapsedMs / 1_000) / 1_000,
    memoryMb: Math.round(((usage - cachedBytes) / 2 ** 20) * 10) / 10,
  };
}
