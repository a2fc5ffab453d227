/**
 * Finds the ports on which a replica listens, because Compose files rarely declare them. The kernel lists them only
 * inside the container's network namespace, so the member runs the image's `cat` there.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Engine } from "../member/engine.ts";
import { runInContainer } from "../member/health.ts";
import { listeningPortsMax } from "../tables.ts";

const timeoutMs = 30_000;
const outputBytesMax = 2 ** 20;
const listenState = "0A";
/** 127.0.0.0/8, `::1` and `::ffff:127.0.0.0/104`, as the kernel of a little-endian machine prints them. */
const loopbackAddress = /^(?:(?:0{16}FFFF0000)?\w{6}7F|0{24}01000000)$/;
/** Programs open their ports early, so the interval is a quarter of the time that has passed, within these bounds. */
const intervalMs = { min: 1_000, max: 30_000 } as const;

export type PortFinder = {
  /** Looks now, unless a search is already under way. */
  refresh(): Promise<void>;
  /** Looks again and again. Resolves once `signal` is aborted. */
  follow(signal: AbortSignal): Promise<void>;
};

/**
 * @param declared the ports to assume while the listening ports cannot be read
 * @param onPorts called after each search
 */
export function createPortFinder(
  container: { readonly engine: Engine; readonly container: string },
  declared: readonly number[],
  onPorts: (ports: readonly number[]) => void,
): PortFinder {
  let found: readonly number[] | null = null;
  let search: Promise<void> | null = null;
  /** Engines cannot kill an exec command, so a `cat` that hangs is not run again. */
  let isHanging = false;

  async function findPorts(): Promise<void> {
    if (isHanging) return;
    const signal = AbortSignal.timeout(timeoutMs);
    const command = ["cat", "/proc/net/tcp", "/proc/net/tcp6"];
    // The exit code is ignored: it is not 0 on a kernel without IPv6.
    const result = await runInContainer(container, command, { signal, outputBytesMax }).catch(
      () => null,
    );
    isHanging = signal.aborted;
    found = parseListeningPorts(result?.output ?? "") ?? found;
    onPorts((found ?? [...new Set(declared)]).slice(0, listeningPortsMax));
  }

  function refresh(): Promise<void> {
    search ??= findPorts().finally(() => {
      search = null;
    });
    return search;
  }

  return {
    refresh,
    async follow(signal) {
      for (const startedMs = performance.now(); ; await refresh()) {
        const waitMs = Math.max(intervalMs.min, (performance.now() - startedMs) / 4);
        await pause(Math.min(waitMs, intervalMs.max), undefined, { signal }).catch(() => undefined);
        if (signal.aborted) return;
      }
    },
  };
}

/**
 * @param tables the content of /proc/net/tcp and /proc/net/tcp6
 * @returns the ports that other containers can connect to, lowest first; null if the text is not such a table
 */
export function parseListeningPorts(tables: string): readonly number[] | null {
  if (!tables.includes("local_address")) return null;
  const ports = tables.split("\n").flatMap((line) => {
    const [, address = "", port = "", state] =
      /^ *\d+: (\w+):([0-9A-F]{4}) \S+ (\w\w) /.exec(line) ?? [];
    if (state !== listenState || loopbackAddress.test(address) || port === "0000") return [];
    return Number.parseInt(port, 16);
  });
  return [...new Set(ports)].sort((a, b) => a - b);
}
