/** Measures a running node from outside. */
import { readdirSync } from "node:fs";
import { Agent, get } from "node:http";

export type WatchedNode = {
  /** A counter or gauge from `GET /metrics`, summed over all its labels; 0 if there is none. */
  metric(name: string, labels?: string): Promise<number>;
  /** Number of open files; `null` if the system does not show it. */
  files(): number | null;
  /** Polls `/status` and the memory until it is stopped. */
  probe(): Probe;
  end(): void;
};

export type Probe = {
  /** Rejects if a response is missing. */
  stop(): Promise<ProbeResult>;
};

export type ProbeResult = {
  readonly answers: number;
  readonly tookMsMax: number;
  /** The highest resident memory of the process. */
  readonly bytesMax: number;
};

const probeEveryMs = 200;
const probeMsMax = 10_000;

export function watchNode(url: string, pid: number): WatchedNode {
  // A separate connection that stays open, so that the connections of others do not interfere.
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });

  async function metric(name: string, labels = ""): Promise<number> {
    const text = await read(`${url}/metrics`, agent);
    const lines = text.split("\n").filter((line) => line.startsWith(`dstack_cluster_${name}`));
    const values = lines
      .filter((line) => line.includes(labels))
      .map((line) => line.split(" ").at(-1));
    return values.reduce((total, value) => total + Number(value), 0);
  }

  function probe(): Probe {
    let stopping = false;
    let seen: ProbeResult = { answers: 0, tookMsMax: 0, bytesMax: 0 };
    async function run(): Promise<void> {
      while (!stopping) {
        const sinceMs = performance.now();
        await read(`${url}/status`, agent);
        const tookMs = performance.now() - sinceMs;
        const bytes = await metric("process_resident_memory_bytes");
        seen = {
          answers: seen.answers + 1,
          tookMsMax: Math.max(seen.tookMsMax, tookMs),
          bytesMax: Math.max(seen.bytesMax, bytes),
        };
        await new Promise((resolve) => setTimeout(resolve, probeEveryMs));
      }
    }
    const running = run();
    // `stop` reports a failure.
    running.catch(() => undefined);
    return {
      async stop() {
        stopping = true;
        await running;
        return seen;
      },
    };
  }

  return { metric, files: () => countOpenFiles(pid), probe, end: () => agent.destroy() };
}

function read(url: string, agent: Agent): Promise<string> {
  return new Promise((resolve, reject) => {
    const request = get(url, { agent, signal: AbortSignal.timeout(probeMsMax) }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", reject);
      response.on("end", () => {
        const text = Buffer.concat(chunks).toString();
        if (response.statusCode === 200) resolve(text);
        else reject(new Error(`${url}: ${response.statusCode} ${text}`));
      });
    });
    // A full node closes idle connections. This may be one of them, just as it is used again.
    request.on("error", (error: NodeJS.ErrnoException) => {
      const isClosed = request.reusedSocket && error.code === "ECONNRESET";
      if (isClosed) resolve(read(url, agent));
      else reject(error);
    });
  });
}

function countOpenFiles(pid: number): number | null {
  try {
    return readdirSync(`/proc/${pid}/fd`).length;
  } catch {
    return null;
  }
}
