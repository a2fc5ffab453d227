/**
 * Lets the services of a Compose project reach each other by name, wherever their replicas run.
 *
 * A member that runs a replica of a project has a network for that project, and on it one relay for each of the
 * project's services. A relay is a small container that has the service's names, and listens on the service's ports.
 * It hands each connection to its node, which streams it to a member with a replica. The service's relay at that member
 * then connects to the replica. A relay stays while replicas come and go, so a name keeps its address. That matters
 * for programs such as nginx, which resolve a name only once.
 *
 * Safety assumes: the engine keeps its networks apart. The relay through which a connection arrives decides the
 * service to which it goes, so a replica cannot ask for a service of another project.
 */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { At } from "../../../framework/service.ts";
import type { MemberStreams, RelayEntrance } from "../../../framework/streams.ts";
import type { WorkloadHost } from "../member/containers.ts";
import { oneAtATime } from "../member/oneAtATime.ts";
import type { deploymentTables } from "../tables.ts";
import { listRelays, removeRelay, startRelay, toRelayId } from "./relayContainers.ts";
import {
  listProjectServices,
  listServicePorts,
  listServiceRoutes,
  type ProjectService,
  replicaHostName,
} from "./services.ts";

type MemberContext = At<typeof deploymentTables>;

export type Relays = {
  /** Starts, updates and removes relays in the background. Call it only with a current view of the cluster. */
  update(host: WorkloadHost): void;
  /**
   * Resolves once the names of all the project's services resolve at this member.
   * @throws Error if a relay cannot be started
   */
  waitUntilReady(host: WorkloadHost, project: string): Promise<void>;
  /**
   * Removes the relays that only this replica needed. Call it after its container is removed, and before reporting
   * that, so that a node that is stopped after its last replica leaves nothing on the engine.
   */
  release(host: WorkloadHost, replicaKey: string): Promise<void>;
};

type Relay = {
  service: ProjectService;
  /** Starts the container if needed, and gives it the service's ports. */
  sync(): Promise<void>;
  syncInBackground(): void;
  close(): Promise<void>;
};

/** How often a relay is checked while its ports do not change. */
const checkIntervalMs = 2_000;
const startMsMax = 60_000;
const pollIntervalMs = 100;

export function createRelays(context: MemberContext): Relays {
  const relays = new Map<string, Relay>();
  const removedKeys = new Set<string>();
  const runCleanup = oneAtATime(context, "removing unused relays failed", checkIntervalMs);
  /** An earlier process may have left relays. */
  let mayHaveUnused = true;
  /** A relay that is needed again must not start while its old container and folder are being removed. */
  let cleanup: Promise<unknown> = Promise.resolve();

  function refresh(host: WorkloadHost): void {
    const services = context.read((tables) => {
      for (const key of removedKeys) if (!tables.replicas.has(key)) removedKeys.delete(key);
      return listProjectServices(tables, context.member, removedKeys);
    });
    const wanted = new Map(services.map((service) => [toRelayId(service), service]));
    for (const [id, relay] of relays) {
      if (wanted.has(id)) continue;
      relays.delete(id);
      cleanup = Promise.allSettled([cleanup, relay.close()]);
      mayHaveUnused = true;
    }
    for (const [id, service] of wanted) {
      const relay = relays.get(id) ?? createRelay(context, host, service, cleanup);
      relay.service = service;
      relays.set(id, relay);
    }
  }

  async function removeUnused(host: WorkloadHost): Promise<void> {
    for (const [id, container] of await listRelays(host)) {
      if (relays.has(id)) continue;
      await removeRelay(host, container);
      await rm(join(context.folder, id), { recursive: true, force: true });
    }
    // An earlier process may have ended between removing a network's last container and removing the network.
    await host.networks.removeUnused();
  }

  function startCleanup(host: WorkloadHost): Promise<void> {
    mayHaveUnused = false;
    const removal = cleanup.then(() => removeUnused(host));
    cleanup = removal.catch(() => {
      mayHaveUnused = true;
    });
    return removal;
  }

  context.signal.addEventListener("abort", () => {
    for (const relay of relays.values()) void relay.close();
  });
  return {
    update(host) {
      refresh(host);
      for (const relay of relays.values()) relay.syncInBackground();
      if (mayHaveUnused) runCleanup(() => startCleanup(host));
    },
    async release(host, replicaKey) {
      removedKeys.add(replicaKey);
      refresh(host);
      // If this fails, `update` tries again.
      await (mayHaveUnused ? startCleanup(host).catch(() => undefined) : cleanup);
    },
    async waitUntilReady(host, project) {
      refresh(host);
      const needed = [...relays.values()].filter(({ service }) => service.project === project);
      await Promise.all(needed.map((relay) => relay.sync()));
    },
  };
}

/** @param after the relay does nothing before this resolves */
function createRelay(
  context: MemberContext,
  host: WorkloadHost,
  service: ProjectService,
  after: Promise<unknown>,
): Relay {
  const { deployment } = service;
  const folder = join(context.folder, toRelayId(service));
  const runSync = oneAtATime(context, `replicas at this member cannot reach ${deployment}`);
  let entrance: RelayEntrance | null = null;
  let [queue, isClosed] = [after, false];
  let last = { ports: "", atMs: Number.NEGATIVE_INFINITY };

  async function sync(): Promise<void> {
    if (isClosed) return;
    const streams = context.streams();
    if (streams === null) throw new Error("this node cannot forward connections yet");
    const ports = listServicePorts(relay.service);
    last = { ports: String(ports), atMs: performance.now() };
    await mkdir(folder, { recursive: true });
    entrance ??= await connectStreams(streams, context.member, folder, () => relay.service);
    const { listenOn } = entrance;
    const responds = () =>
      listenOn(ports).then(
        () => true,
        () => false,
      );
    if (await responds()) return;
    await startRelay(host, service, folder, streams.relayProgramPath);
    for (const startedMs = performance.now(); !(await responds()); await pause(pollIntervalMs)) {
      if (performance.now() - startedMs < startMsMax) continue;
      throw new Error(`the relay for ${deployment} was started, but does not respond`);
    }
  }

  function enqueue(task: () => Promise<void>): Promise<void> {
    const result = queue.then(task);
    queue = result.catch(() => undefined);
    return result;
  }

  const relay: Relay = {
    service,
    sync: () => enqueue(sync),
    syncInBackground() {
      const hasChanged = last.ports !== String(listServicePorts(relay.service));
      if (hasChanged || performance.now() - last.atMs >= checkIntervalMs) runSync(relay.sync);
    },
    close() {
      isClosed = true;
      return enqueue(async () => entrance?.close());
    },
  };
  return relay;
}

/** Connects the relay in `folder` to the members' streams, in both directions. */
function connectStreams(
  streams: MemberStreams,
  member: string,
  folder: string,
  readService: () => ProjectService,
): Promise<RelayEntrance> {
  const { project, deployment } = readService();
  const name = `service:${project}/${deployment}`;
  streams.offer(name, (target) => {
    const [id, port] = target.split(":");
    const replica = readService().replicas.find((candidate) => candidate.id === id);
    if (replica?.member !== member) return null;
    const host = replicaHostName(`${deployment}/${id}`);
    return { host, port: Number(port), relayFolder: folder };
  });
  let connectionCount = 0;
  return streams.openRelayEntrance({
    folder,
    name,
    routes(port) {
      connectionCount += 1;
      return listServiceRoutes(readService(), port, connectionCount);
    },
  });
}
