/** Runs the sidecar of an app's Compose file: the real `connect`, as a process that ends with this one. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { acceptsConnections, host, requireFreeSidecarPort } from "../../clusterAccess/ports.ts";
import { compileCacheEnvironment } from "../../lib/compileCache.ts";
import type { AppAgent } from "../app/agent.ts";
import { listen } from "../network/peerProxy.ts";
import type { AppFile } from "./appFile.ts";
import { splitOption } from "./foreignUrls.ts";
import { localhostNamesModule } from "./localhostNames.ts";
import type { RunningRehearsal } from "./running.ts";

type SidecarRequest = {
  readonly file: AppFile;
  readonly agent: AppAgent;
  /** 0 for any free port. */
  readonly port: number;
};

const main = fileURLToPath(new URL("../../main.ts", import.meta.url));
/** A part of the rehearsal's block of ports. */
const sidecarPorts = { offset: 600, count: 100 };

/** Resolves once the port is open. @returns `failure` rejects if the sidecar ends later */
export async function startFileSidecar(
  { basePort, root, kms }: RunningRehearsal,
  { file, agent, port: wanted }: SidecarRequest,
): Promise<{ readonly url: string; readonly failure: Promise<never> }> {
  const port = wanted || (await reservePort(basePort));
  await requireFreeSidecarPort(port);
  const given = file.command.flatMap(splitOption);
  const args = [...file.command, "--agent", agent.socket, "--port", `${port}`, "--root", root];
  if (given.includes("--strict") && !given.includes("--kms")) args.push("--kms", kms);
  const program = ["--import", localhostNamesModule, main];
  const child = spawn(process.execPath, [...program, "connect", ...args], {
    // Like its container, it has neither the user's files, such as the record of releases, nor the user's variables.
    cwd: dirname(agent.socket),
    env: {
      ...compileCacheEnvironment,
      RPC_KEYS: file.rpcKeys,
      DSTACK_CLUSTER_LAUNCHER: `${process.pid}`,
    },
    stdio: ["ignore", "pipe", "inherit"],
    // After Ctrl-C, the program still needs it to clean up.
    detached: true,
  });
  process.once("exit", () => child.kill("SIGKILL"));
  const failure = once(child, "close").then(([code, signal]) => {
    throw new Error(`the sidecar has ended with ${signal ?? `exit code ${code}`}`);
  });
  child.stdout.pipe(process.stderr);
  // `connect` prints its result once it listens. Until then, another program may have the port.
  const opened = new Promise((resolve) => {
    child.stdout.on(
      "data",
      async () => (await acceptsConnections({ host, port })) && resolve(null),
    );
  });
  await Promise.race([opened, failure]);
  return { url: `http://${host}:${port}`, failure };
}

/** A sidecar may wait long before it listens. Meanwhile, a second port keeps other apps from choosing the same. */
async function reservePort(basePort: number): Promise<number> {
  const { offset, count } = sidecarPorts;
  for (let port = basePort + offset; port < basePort + offset + count; port += 1) {
    const reservation = await listen(createServer().unref(), host, port + count).catch(() => null);
    if (reservation !== null && !(await acceptsConnections({ host, port }))) return port;
  }
  throw new Error(`the rehearsal's ${count} ports for sidecars are in use: pass --port`);
}
