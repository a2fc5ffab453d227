/** etcd as a subject: three members of Debian's `etcd-server`, with their defaults. */
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import { z } from "zod";
import { makeFolder } from "../../../node/src/folder.ts";
import { reasonOf, StartError } from "../../lib/failure.ts";
import { createSupervisor, type Service, type Supervisor } from "../../lib/supervisor.ts";
import { complain } from "../../lib/terminal.ts";
import { becomes } from "../../lib/wait.ts";
import { findBasePort, host } from "../../testbed/cluster/ports.ts";
import { call, clientsSide } from "./gateway.ts";
import { openPeerNetwork, type PeerNetwork } from "./recovery/network.ts";
import type { Member, Subject } from "./subject.ts";

const memberCount = 3;
const positions = Array.from({ length: memberCount }, (_, position) => position);
const names = positions.map((position) => `etcd${position + 1}`);
const peerOffset = 100;
const readyTimeoutMs = 30_000;
const stopGraceMs = 4_000;
const askTimeoutMs = 1_000;
const statusSchema = z.object({
  header: z.object({ member_id: z.string() }),
  leader: z.string().optional(),
});

/** @throws StartError that says how to install it */
export function findEtcd(path: string | undefined): string {
  for (const directory of (path ?? "").split(delimiter)) {
    const candidate = join(directory, "etcd");
    try {
      accessSync(candidate, constants.X_OK);
      return candidate;
    } catch {
      // Not in this directory: the next one may have it.
    }
  }
  throw new StartError(
    "--vs-etcd needs the program etcd; on Debian: apt-get install --no-install-recommends etcd-server",
  );
}

/** @param inPath puts a proxy between the members */
export async function startEtcd(
  program: string,
  dataDir: string,
  { inPath, tls = false }: { readonly inPath: boolean; readonly tls?: boolean },
): Promise<Subject> {
  const basePort = await findBasePort(memberCount);
  const supervisor = createSupervisor({
    changed: () => undefined,
    report: complain,
  });
  const listensAt = (position: number) => basePort + peerOffset + position;
  const { processes } = supervisor;
  const network = inPath ? await openPeerNetwork({ names, listensAt, processes }) : null;
  const peerUrls = positions.map(
    (position) => `http://${host}:${network?.ports[position] ?? listensAt(position)}`,
  );
  const scheme = tls ? "https" : "http";
  const urls = positions.map((position) => `${scheme}://${host}:${basePort + position}`);
  const services = urls.map((client, position) =>
    etcdService({ program, dataDir, basePort, position, client, peerUrls }),
  );
  const parts = { supervisor, services, urls, network };
  await makeFolder(dataDir);
  const members = membersOf(parts);
  const clients = { ...clientsSide(urls), leader: () => findLeader(urls) };
  const subject = { name: "etcd", members, ...clients, ...processSide(parts) };
  try {
    await Promise.all(services.map((service) => supervisor.start(service)));
    await Promise.all(positions.map(subject.ready));
  } catch (error) {
    await subject.stop();
    throw new StartError(`${reasonOf(error)}; see ${dataDir}/*.log`, { cause: error });
  }
  supervisor.announceEndings();
  return subject;
}

type Parts = {
  readonly supervisor: Supervisor;
  readonly services: readonly Service[];
  /** The members' URLs for clients. */
  readonly urls: readonly string[];
  readonly network: PeerNetwork | null;
};

function membersOf({ supervisor, services }: Parts): readonly Member[] {
  return services.map(({ name }) => ({
    name,
    pid: () => supervisor.processes().find((each) => each.name === name)?.pid ?? null,
  }));
}

function processSide({ supervisor, services, urls, network }: Parts) {
  const nameAt = (position: number) => services[position]?.name ?? "";
  return {
    network,
    async signal(position: number, signal: NodeJS.Signals) {
      supervisor.signal(nameAt(position), signal);
      if (signal === "SIGKILL") await supervisor.ended(nameAt(position));
    },
    async restart(position: number) {
      const service = services[position];
      if (service !== undefined) await supervisor.start(service);
    },
    async ready(position: number) {
      if (await becomes(() => serves(urls[position] ?? ""), readyTimeoutMs)) return;
      throw new Error(`${nameAt(position)} does not serve after ${readyTimeoutMs} ms`);
    },
    async stop() {
      await supervisor.stop(names, stopGraceMs);
      await network?.close();
    },
  };
}

function etcdService(member: {
  readonly program: string;
  readonly dataDir: string;
  readonly basePort: number;
  readonly position: number;
  /** This member's URL for clients. */
  readonly client: string;
  /** The URLs that members advertise to each other. */
  readonly peerUrls: readonly string[];
}): Service {
  const { program, dataDir, basePort, position, client, peerUrls } = member;
  const name = names[position] ?? "";
  const options = {
    name,
    "data-dir": join(dataDir, name),
    "listen-client-urls": client,
    "advertise-client-urls": client,
    "listen-peer-urls": `http://${host}:${basePort + peerOffset + position}`,
    "initial-advertise-peer-urls": peerUrls[position],
    "initial-cluster": names.map((each, index) => `${each}=${peerUrls[index]}`).join(","),
    "initial-cluster-state": "new",
    "auto-tls": client.startsWith("https:"),
    "log-level": "error",
    logger: "zap",
  };
  const args = Object.entries(options).map(([option, value]) => `--${option}=${value}`);
  const logFile = join(dataDir, `${name}.log`);
  return { name, command: { program, args, env: {}, logFile }, restartCode: null };
}

/** Whether the member answers a linearizable read. */
function serves(url: string): Promise<boolean> {
  return call(url, "kv/range", { key: Buffer.from("any").toString("base64") }, askTimeoutMs).then(
    () => true,
    () => false,
  );
}

async function findLeader(urls: readonly string[]): Promise<number> {
  const statuses = await Promise.all(urls.map(statusOf));
  const leader = statuses.find((status) => status !== null)?.leader;
  return statuses.findIndex((status) => status?.header.member_id === leader);
}

function statusOf(url: string): Promise<z.infer<typeof statusSchema> | null> {
  return call(url, "maintenance/status", {}, askTimeoutMs)
    .then((answer) => statusSchema.parse(answer))
    .catch(() => null);
}
