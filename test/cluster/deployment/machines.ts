/**
 * Three machines that boot from a deployment's files like dstack's would. The app-compose.json defines a node's
 * environment, and the member's own environment fills its placeholders.
 */
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parse } from "yaml";
import { z } from "zod";
import { compileCacheEnvironment } from "../../../scripts/lib/compileCache.ts";
import { findPrograms } from "../../../scripts/local/programs.ts";
import { freePort, type RunningProcess, startProcess } from "../../support/processes.ts";
import { type Simulator, startSimulator } from "../../support/simulator.ts";

export type Machines = {
  /** The nodes' URLs for clients. */
  readonly urls: readonly string[];
  /** PEM file of the root certificate of their quotes. */
  readonly attestationRoot: string;
  /** The environment with which the first node was started. */
  readonly environment: Readonly<Record<string, string>>;
  kill(name: string): Promise<void>;
  /** Restarts that member without its data and keys. */
  loseDisk(name: string): Promise<void>;
  /** @param epoch the epoch at this boot of the CVM; without it, only the node restarts */
  restart(name: string, epoch?: 0 | 1): Promise<void>;
  /** Starts a new CVM, with a new instance id and disk, at the member's address. */
  replace(name: string, epoch: 0 | 1): Promise<void>;
  /** The socket of the member's guest agent. */
  agent(name: string): string;
  /** The file in which the member saves its keys. */
  savedKeys(name: string): string;
  stop(): Promise<void>;
};

const names = ["node1", "node2", "node3"];
const appComposeSchema = z.object({ docker_compose_file: z.string() });
const composeSchema = z.object({
  services: z.record(z.string(), z.object({ environment: z.record(z.string(), z.string()) })),
});

/**
 * @param contract the app id
 * @param epochOption whether an epoch is that of the KMS root, or that of the app's key
 * @param ownArgs by name, the simulator's options for members that have another image or device than the rest
 */
export async function startMachines(
  deployment: string,
  contract: string,
  epochOption: "--root-epoch" | "--app-epoch" = "--root-epoch",
  ownArgs: Readonly<Record<string, readonly string[]>> = {},
): Promise<Machines> {
  const appCompose = join(deployment, "app-compose.json");
  const args = ["--app-id", contract, "--app-compose", appCompose];
  const instances = 2 * names.length;
  const simulator = await startSimulator({ args, instances });
  let rotated: Promise<Simulator> | null = null;
  const agents = new Map(names.map((name, at) => [name, simulator.sockets[at] ?? ""]));
  const ownSimulators = await Promise.all(
    Object.entries(ownArgs).map(async ([name, own]) => {
      const started = await startSimulator({ args: [...args, ...own], instances });
      agents.set(name, started.sockets[names.indexOf(name)] ?? "");
      return started;
    }),
  );
  const setAgent = async (name: string, instance: number, epoch: 0 | 1) => {
    if (epoch === 1) rotated ??= startSimulator({ args: [...args, epochOption, "1"], instances });
    const { sockets } = (epoch === 1 ? await rotated : null) ?? simulator;
    agents.set(name, sockets[instance] ?? "");
  };
  const { docker_compose_file } = appComposeSchema.parse(
    JSON.parse(await readFile(appCompose, "utf8")),
  );
  const [service] = Object.values(composeSchema.parse(parse(docker_compose_file)).services);
  const { nodeMain } = await findPrograms();
  const cluster = service?.environment ?? {};
  const start = async (name: string, { http, peer }: Ports): Promise<Node> => {
    const file = join(deployment, `${name}.env`);
    const [data, keys] = [join(deployment, name, "data"), join(deployment, name, "keys")];
    await mkdir(keys, { recursive: true });
    const environment = {
      ...fillPlaceholders(cluster, await readFile(file, "utf8")),
      // One machine replaces three, and a simulator replaces the guest agent.
      HTTP_HOST: "127.0.0.1",
      HTTP_PORT: `${http}`,
      PEER_HOST: "127.0.0.1",
      PEER_PORT: `${peer}`,
      DATA_DIR: data,
      WALLET_SECRET: join(keys, "wallet"),
      DSTACK_SIMULATOR_ENDPOINT: agents.get(name) ?? "",
      ATTESTATION_ROOT: simulator.attestationRoot,
    };
    const running = await startProcess({
      command: process.execPath,
      args: [nodeMain],
      ready: /reported this node's identity/,
      env: { ...compileCacheEnvironment, ...environment },
    });
    return { environment, running };
  };
  const ports = await Promise.all(
    names.map(async () => ({ http: await freePort(), peer: await freePort() })),
  );
  const nodes = await Promise.all(
    names.map(async (name, at) => {
      const own = ports[at] ?? { http: 0, peer: 0 };
      await editEnvFile(join(deployment, `${name}.env`), {
        ENDPOINT: `https://127.0.0.1:${own.http}`,
        PEER_ENDPOINT: `127.0.0.1:${own.peer}`,
      });
      return await start(name, own);
    }),
  );
  const startAgain = async (name: string, meanwhile: () => Promise<void>) => {
    const at = names.indexOf(name);
    await nodes[at]?.running.stop("SIGKILL");
    await meanwhile();
    nodes[at] = await start(name, ports[at] ?? { http: 0, peer: 0 });
  };
  return {
    urls: ports.map(({ http }) => `https://127.0.0.1:${http}`),
    attestationRoot: simulator.attestationRoot,
    environment: nodes[0]?.environment ?? {},
    kill: async (name) => await nodes[names.indexOf(name)]?.running.stop("SIGKILL"),
    loseDisk: (name) => startAgain(name, () => rm(join(deployment, name), { recursive: true })),
    restart: (name, epoch) =>
      startAgain(name, async () => {
        if (epoch !== undefined) await setAgent(name, names.indexOf(name), epoch);
      }),
    replace: (name, epoch) =>
      startAgain(name, async () => {
        await rm(join(deployment, name), { recursive: true });
        await setAgent(name, names.length + names.indexOf(name), epoch);
      }),
    agent: (name) => agents.get(name) ?? "",
    savedKeys: (name) => join(deployment, name, "keys", "wallet.keys"),
    async stop() {
      await Promise.all(nodes.map(({ running }) => running.stop()));
      await Promise.all([simulator, ...ownSimulators].map(({ stop }) => stop()));
      await (await rotated)?.stop();
    },
  };
}

type Ports = { readonly http: number; readonly peer: number };
type Node = {
  readonly environment: Readonly<Record<string, string>>;
  readonly running: RunningProcess;
};

/** Like an operator of machines without a gateway. */
async function editEnvFile(file: string, values: Readonly<Record<string, string>>): Promise<void> {
  const text = await readFile(file, "utf8");
  const lines = text.split("\n").map((line) => {
    const [name = ""] = line.split("=");
    return name in values ? `${name}=${values[name]}` : line;
  });
  await writeFile(file, lines.join("\n"));
}

/** Each placeholder is a whole value. If it stays empty, the node uses its default. */
function fillPlaceholders(
  environment: Readonly<Record<string, string>>,
  envFile: string,
): Readonly<Record<string, string>> {
  const values = Object.fromEntries(envFile.split("\n").map((line) => line.split(/=(.*)/s, 2)));
  return Object.fromEntries(
    Object.entries(environment).map(([name, value]) => {
      const [, variable] = /^\$\{(\w+)/.exec(value) ?? [];
      return [name, variable === undefined ? value : (values[variable] ?? "")];
    }),
  );
}
