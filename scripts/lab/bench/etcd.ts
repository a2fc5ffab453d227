/** etcd as a system under test: members of version 3.5 or later, with default settings. */
import { execFileSync } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { mkdir } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { findBasePort, host } from "../../clusterAccess/ports.ts";
import { get } from "../../clusterAccess/request.ts";
import { anyKey } from "../../clusterAccess/tls.ts";
import { describeError, StartError } from "../../lib/failure.ts";
import { createSupervisor, type Service, type Supervisor } from "../../lib/supervisor.ts";
import { printError } from "../../lib/terminal.ts";
import { pollUntil } from "../../lib/wait.ts";
import { call, createClientRequests } from "./gateway.ts";
import { openPeerNetwork, type PeerNetwork } from "./recovery/network.ts";
import type { GrowableBenchSystem, Member } from "./subject.ts";

const peerPortOffset = 100;
const readyTimeoutMs = 30_000;
const stopGraceMs = 4_000;
const requestTimeoutMs = 1_000;

/** @throws StartError with installation instructions if etcd is not found */
export function findEtcd(path: string | undefined): string {
  const program = findEtcdOnPath(path);
  if (program !== null) return program;
  throw new StartError(
    "--vs-etcd needs the program etcd; on Debian: apt-get install --no-install-recommends etcd-server",
  );
}

/** @returns null if no directory of `path` has the program */
export function findEtcdOnPath(
  path: string | undefined,
  name: "etcd" | "etcdctl" = "etcd",
): string | null {
  for (const directory of (path ?? "").split(delimiter)) {
    const candidate = join(directory, name);
    try {
      accessSync(candidate, constants.X_OK);
      return candidate;
    } catch {
      // Not in this directory: the next one may have it.
    }
  }
  return null;
}

/** @throws StartError if the program does not print a version as etcd does */
export function readEtcdVersion(program: string): string {
  const output = execFileSync(program, ["--version"], { encoding: "utf8" });
  const version = /^etcd Version: (\d+\.\d+\S*)/m.exec(output)?.[1];
  if (version !== undefined) return version;
  throw new StartError(`\`${program} --version\` printed no version of etcd; check the PATH`);
}

/** Describes the etcd version used for comparison, and warns if it is older than 3.5. */
export function describeEtcdVersion(version: string): string {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const line = `compared with etcd ${version}`;
  if (major > 3 || (major === 3 && minor >= 5)) return line;
  return `${line}\nwarning: this etcd is older than 3.5, and the manual's figures are for 3.7; put a newer one first on the PATH`;
}

export type EtcdOptions = {
  /** Puts a proxy between the members. */
  readonly withProxy: boolean;
  readonly tls?: boolean;
  /** The members connect to each other over TLS, with the certificates that `flags` name. */
  readonly peerTls?: boolean;
  /** Three by default. */
  readonly memberCount?: number;
  /** Extra command-line flags for each member, without their leading dashes. */
  readonly flags?: Readonly<Record<string, string>>;
};

export async function startEtcd(
  program: string,
  dataDir: string,
  { withProxy, tls = false, peerTls = false, memberCount = 3, flags = {} }: EtcdOptions,
): Promise<GrowableBenchSystem> {
  const positions = Array.from({ length: memberCount }, (_, position) => position);
  const names = positions.map(memberName);
  const basePort = await findBasePort(memberCount);
  const supervisor = createSupervisor({
    onProcessesChanged: () => undefined,
    report: printError,
  });
  const listensAt = (position: number) => basePort + peerPortOffset + position;
  const { processes } = supervisor;
  const network = withProxy ? await openPeerNetwork({ names, listensAt, processes }) : null;
  const toPeerUrl = (port: number) => `${peerTls ? "https" : "http"}://${host}:${port}`;
  const getPeerUrl = (position: number) =>
    toPeerUrl(network?.ports[position] ?? listensAt(position));
  const getClientUrl = (position: number) =>
    `${tls ? "https" : "http"}://${host}:${basePort + position}`;
  const peerUrls = positions.map(getPeerUrl);
  const urls = positions.map(getClientUrl);
  const createService = (position: number) =>
    etcdService({
      program,
      dataDir,
      peerListenUrl: toPeerUrl(listensAt(position)),
      position,
      isFounder: position < memberCount,
      client: getClientUrl(position),
      peerUrls,
      flags,
    });
  const services = positions.map(createService);
  const etcdProcesses = { supervisor, services, urls, network };
  await mkdir(dataDir, { recursive: true });
  const members = services.map((service) => toMember(supervisor, service));
  async function addMember(): Promise<void> {
    const position = members.length;
    await announceMember(getClientUrl(0), getPeerUrl(position));
    peerUrls.push(getPeerUrl(position));
    const service = createService(position);
    services.push(service);
    urls.push(getClientUrl(position));
    members.push(toMember(supervisor, service));
    await supervisor.start(service);
  }
  const clients = { ...createClientRequests(urls), leader: () => findLeader(urls) };
  const system = {
    name: "etcd",
    members,
    addMember,
    ...clients,
    ...createProcessControls(etcdProcesses),
  };
  try {
    await Promise.all(services.map((service) => supervisor.start(service)));
    await Promise.all(positions.map(system.ready));
  } catch (error) {
    await system.stop();
    throw new StartError(`${describeError(error)}; see ${dataDir}/*.log`, { cause: error });
  }
  supervisor.reportExits();
  return system;
}

type EtcdProcesses = {
  readonly supervisor: Supervisor;
  readonly services: readonly Service[];
  /** The members' URLs for clients. */
  readonly urls: readonly string[];
  readonly network: PeerNetwork | null;
};

function memberName(position: number): string {
  return `etcd${position + 1}`;
}

function toMember(supervisor: Supervisor, { name }: Service): Member {
  return {
    name,
    pid: () => supervisor.processes().find((each) => each.name === name)?.pid ?? null,
  };
}

/** etcd refuses a new member as "unhealthy cluster" until all members have been connected for five seconds. */
async function announceMember(url: string, peerUrl: string): Promise<void> {
  const isAdded = () =>
    call(url, "cluster/member/add", { peerURLs: [peerUrl] }).then(
      () => true,
      (error: unknown) => {
        if (describeError(error).includes("unhealthy cluster")) return false;
        throw error;
      },
    );
  if (await pollUntil(isAdded, readyTimeoutMs)) return;
  throw new Error(`etcd still refuses a new member after ${readyTimeoutMs} ms: unhealthy cluster`);
}

function createProcessControls({ supervisor, services, urls, network }: EtcdProcesses) {
  const getMemberName = (position: number) => services[position]?.name ?? "";
  return {
    network,
    async signal(position: number, signal: NodeJS.Signals) {
      supervisor.signal(getMemberName(position), signal);
      if (signal === "SIGKILL" || signal === "SIGTERM")
        await supervisor.waitForExit(getMemberName(position));
    },
    async restart(position: number) {
      const service = services[position];
      if (service !== undefined) await supervisor.start(service);
    },
    async ready(position: number) {
      if (await pollUntil(() => isServing(urls[position] ?? ""), readyTimeoutMs)) return;
      throw new Error(`${getMemberName(position)} is not ready after ${readyTimeoutMs} ms`);
    },
    async stop() {
      supervisor.close();
      await supervisor.stop(
        services.map(({ name }) => name),
        stopGraceMs,
      );
      await network?.close();
    },
  };
}

function etcdService(member: {
  readonly program: string;
  readonly dataDir: string;
  readonly peerListenUrl: string;
  readonly position: number;
  readonly isFounder: boolean;
  /** This member's URL for clients. */
  readonly client: string;
  /** The URLs that members advertise to each other. */
  readonly peerUrls: readonly string[];
  readonly flags: Readonly<Record<string, string>>;
}): Service {
  const { program, dataDir, position, client, peerUrls, flags } = member;
  const name = memberName(position);
  const options = {
    name,
    "data-dir": join(dataDir, name),
    "listen-client-urls": client,
    "advertise-client-urls": client,
    "listen-peer-urls": member.peerListenUrl,
    "initial-advertise-peer-urls": peerUrls[position],
    "initial-cluster": peerUrls.map((url, index) => `${memberName(index)}=${url}`).join(","),
    "initial-cluster-state": member.isFounder ? "new" : "existing",
    "auto-tls": client.startsWith("https:"),
    "log-level": "error",
    logger: "zap",
    ...flags,
  };
  const args = Object.entries(options).map(([option, value]) => `--${option}=${value}`);
  const logFile = join(dataDir, `${name}.log`);
  return { name, command: { program, args, env: {}, logFile }, restartCode: null };
}

/** Whether the member answers a linearizable read. */
function isServing(url: string): Promise<boolean> {
  return call(
    url,
    "kv/range",
    { key: Buffer.from("any").toString("base64") },
    requestTimeoutMs,
  ).then(
    () => true,
    () => false,
  );
}

/** It reads the metrics, because etcd 3.7 wants a login for its status. Rejects if no member responds. */
async function findLeader(urls: readonly string[]): Promise<number> {
  const pages = urls.map((url) => get(`${url}/metrics`, requestTimeoutMs, { pin: anyKey }));
  await Promise.any(pages);
  const claims = (await Promise.allSettled(pages)).map(
    (page) => page.status === "fulfilled" && /^etcd_server_is_leader 1$/m.test(page.value.text),
  );
  // A deposed leader may not know that yet.
  return claims.filter(Boolean).length === 1 ? claims.indexOf(true) : -1;
}
