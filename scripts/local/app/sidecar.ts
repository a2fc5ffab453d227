/** Runs `app --namespace` as one of the cluster's processes, so that it ends with the cluster. */
import { fileURLToPath } from "node:url";
import {
  acceptsConnections,
  getSidecarPort,
  host,
  requireFreePorts,
} from "../../clusterAccess/ports.ts";
import { compileCacheEnvironment } from "../../lib/compileCache.ts";
import type { Sidecar, SidecarRequest } from "../clusterType.ts";
import type { Context } from "../context.ts";
import { waitUntilReachable } from "../nodes.ts";

const main = fileURLToPath(new URL("../../main.ts", import.meta.url));
/** A member may read the chain only once a minute, and the sidecar waits until all know the app's roles. */
const signInTimeoutMs = 180_000;

/** Resolves once the sidecar is signed in. @throws StartError */
export async function startSidecar(
  context: Context,
  { number, app, roles }: SidecarRequest,
): Promise<Sidecar> {
  const { layout, programs, supervisor } = context;
  const name = `sidecar${number}`;
  const port = getSidecarPort(context.record().basePort, number);
  await requireFreePorts([{ port, purpose: name }], "stop the process that listens there");
  const args = [main, "app", app, "--namespace"];
  args.push("--port", String(port), "--data-dir", layout.dataDir);
  args.push(...roles.flatMap((role) => ["--role", role]));
  const logFile = layout.log(name);
  const command = { program: programs.node, args, env: compileCacheEnvironment, logFile };
  await supervisor.start({ name, command, restartCode: null });
  const isOpen = () => acceptsConnections({ host, port });
  await waitUntilReachable(context, name, isOpen, signInTimeoutMs);
  return {
    name,
    url: `http://${host}:${port}`,
    logFile,
    pid: () => supervisor.processes().find((process) => process.name === name)?.pid ?? null,
  };
}
