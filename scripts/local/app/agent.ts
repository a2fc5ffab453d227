/** A simulated guest agent for an app of its own. By default it has the local cluster's KMS, machine and OS image. */
import { hash, randomUUID } from "node:crypto";
import { rmSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

export type AppAgent = {
  readonly appId: string;
  /** The workload's name, APP_ID/COMPOSE_HASH. */
  readonly user: string;
  readonly socket: string;
};

const emptyComposeFile = "# dstack-cluster app\nservices: {}\n";

/** The agent runs in this process, and ends with it. Each call is another instance of the app that `name` identifies. */
export async function startAppAgent(
  name: string,
  simulatorArgs: readonly string[] = [],
  appCompose = buildAppCompose(name),
): Promise<AppAgent> {
  // Loaded only now, so that `getAppUser` is quick.
  const [{ pino }, { parseCommandLine }, { socketPaths, startSimulator }] = await Promise.all([
    import("pino"),
    import("../../../simulator/src/cli.ts"),
    import("../../../simulator/src/simulator.ts"),
  ]);
  const socketDir = await mkdtemp(join(tmpdir(), "dstack-app-"));
  process.once("exit", () => rmSync(socketDir, { recursive: true, force: true }));
  const instance = randomUUID().slice(0, 8);
  const defaults = parseCommandLine([
    "--socket-dir",
    socketDir,
    "--instance",
    instance,
    ...simulatorArgs,
  ]);
  const settings = { ...defaults, appCompose };
  const { identity } = await startSimulator(settings, pino({ level: "silent" }));
  const { appId, composeHash } = identity;
  return { appId, user: `${appId}/${composeHash}`, socket: socketPaths(socketDir, instance).guest };
}

/** The `user` that `startAppAgent(name)` will have. As on dstack, the app ID is the first 20 bytes of the compose hash. */
export function getAppUser(name: string): string {
  const composeHash = hash("sha256", buildAppCompose(name));
  return `${composeHash.slice(0, 40)}/${composeHash}`;
}

/** The app ID and the compose hash derive from these bytes. If they change, apps lose their private keys. */
export function buildAppCompose(name: string, composeFile = emptyComposeFile): Buffer {
  const appCompose = {
    manifest_version: 2,
    name,
    runner: "docker-compose",
    docker_compose_file: composeFile,
    kms_enabled: true,
  };
  return Buffer.from(JSON.stringify(appCompose));
}
