/** Members that run containers on this machine's engine, and how clients and people see them. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "vitest";
import type { toDeploymentView } from "../../../../node/src/optional/deployments/views.ts";
import { buildReservationMs, findBasePort } from "../../../../scripts/clusterAccess/ports.ts";
import type { Cluster } from "../../../../scripts/local/clusterType.ts";
import { startCluster } from "../../../../scripts/local/launch.ts";
import { printNodeLogsOnFailure } from "../../failureLogs.ts";
import { docker } from "../../project.ts";

export const engineSocket = "/var/run/docker.sock";
export const patience = { timeout: 120_000, interval: 250 };

export type DeploymentView = ReturnType<typeof toDeploymentView>;
export type Members = {
  readonly cluster: Cluster;
  readonly dataDir: string;
  /** The only one of FRONT_PORTS. */
  readonly frontPort: number;
  /** Calls any member that answers. @throws Error if the call is refused */
  ask<Result>(method: string, path: string, body?: object): Promise<Result>;
  show(name: string): Promise<DeploymentView>;
  /** Resolves once this many of its replicas are healthy, and no others are left. */
  untilHealthy(name: string, count: number): Promise<DeploymentView>;
  remove(): Promise<void>;
};

/** @param getSocket returns the engine's socket for a node's number; null if the node has no engine */
export async function openMembers(
  getSocket: (number: number) => string | null = () => engineSocket,
): Promise<Members> {
  const dataDir = await mkdtemp(join(tmpdir(), "cluster-"));
  printNodeLogsOnFailure(dataDir);
  const basePort = await findBasePort(3, buildReservationMs);
  const frontPort = basePort + 500;
  const cluster = await startCluster({
    dataDir,
    nodeEnvironment: { FRONT_PORTS: String(frontPort) },
    nodeCount: 3,
    basePort,
    adaptNode(number, { env, ...command }) {
      const socket = getSocket(number);
      return { ...command, env: { ...env, ...(socket === null ? {} : { DOCKER_SOCKET: socket }) } };
    },
  });

  async function ask<Result>(method: string, path: string, body?: object): Promise<Result> {
    const headers = { "content-type": "application/json" };
    const request = { method, headers, ...(body && { body: JSON.stringify(body) }) };
    const urls = cluster.nodes.filter((node) => node.pid() !== null).map(({ url }) => url);
    for (let tries = 0; ; tries += 1) {
      const response = await fetch(urls[tries % urls.length] + path, request).catch(() => null);
      const text = (await response?.text()) ?? "no answer";
      if (response?.ok) return (text === "" ? null : JSON.parse(text)) as Result;
      if ((response?.status ?? 503) < 500 || tries === 100) throw new Error(`${path}: ${text}`);
      await pause(200);
    }
  }

  const show = (name: string) => ask<DeploymentView>("GET", `/api/v1/deployments/${name}`);
  return {
    cluster,
    dataDir,
    frontPort,
    ask,
    show,
    async untilHealthy(name, count) {
      const isSettled = async () => {
        const { replicas, healthy, generation } = await show(name);
        const isNew = replicas.every((each) => each.generation === generation);
        return [isNew, healthy, replicas.length];
      };
      await expect.poll(isSettled, patience).toEqual([true, count, count]);
      return show(name);
    },
    async remove() {
      for (const { name } of await ask<DeploymentView[]>("GET", "/api/v1/deployments")) {
        await ask("DELETE", `/api/v1/deployments/${name}`);
      }
      // Containers that were removed before may still be ending.
      while ((await ask<object[]>("GET", "/containers?all=1")).length > 0) await pause(200);
      await cluster.stop();
      await rm(dataDir, { recursive: true, force: true });
    },
  };
}

/** Ids of all containers of a deployment. */
export async function listContainers(name: string): Promise<readonly string[]> {
  const format = '{{.Label "dstack-cluster.replica"}} {{.ID}}';
  const all = (await docker(["ps", "--all", "--format", format])).split("\n");
  return all.filter((line) => line.startsWith(`${name}/`)).map((line) => line.split(" ")[1] ?? "");
}

/** A name that no other test uses on the shared engine. */
export const unique = (word: string) => `${word}-${Math.random().toString(36).slice(2, 8)}`;

/**
 * @param dockerfile may copy `server.pl`, which answers on port 8000 with `$VERSION`
 * @returns the image's id
 */
export async function buildImage(dockerfile: string): Promise<string> {
  const context = await mkdtemp(join(tmpdir(), "image-"));
  await writeFile(join(context, "Dockerfile"), dockerfile);
  await writeFile(join(context, "server.pl"), server);
  const id = (await docker(["build", "--quiet", context])).trim();
  await rm(context, { recursive: true });
  return id;
}

/** Nothing listens here. Members look a tag up in its registry first, and tests must not ask a public one. */
export const noRegistry = "127.0.0.1:1";

/** @returns another tag of a base image, which members find only on this machine */
export async function tagLocally(image: string): Promise<string> {
  const tag = `${noRegistry}/${image}`;
  await docker(["tag", await buildImage(`FROM ${image}`), tag]);
  return tag;
}

const server = String.raw`use strict; use IO::Socket::INET;
my $door = IO::Socket::INET->new(LocalPort => 8000, Listen => 64, ReuseAddr => 1) or die $!;
$SIG{TERM} = sub { exit 0 };
while (my $caller = $door->accept) {
  while (defined(my $line = <$caller>)) { last if $line =~ /^\r?\n$/ }
  my $said = $ENV{VERSION} // "none";
  print $caller "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: ", length($said), "\r\n\r\n$said";
  close $caller;
}
`;
