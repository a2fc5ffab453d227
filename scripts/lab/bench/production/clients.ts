/** Closed-loop clients whose connections stay open between rounds, so that no round includes a handshake. */
import { openChannel } from "../load/etcd/channel.ts";
import { type GrpcConnection, openGrpc } from "../load/etcd/connection.ts";
import { withPrefix } from "../load/etcd/frames.ts";
import {
  benchPrefix,
  encodeBodies,
  encodeLargePut,
  type Operation,
  paths,
  watchBody,
} from "../load/etcd/operations.ts";
import type { Load } from "./rows.ts";

/** Writes go to `leader`, and reads and watches to `follower`. A URL's password is sent as the token. */
export type Targets = { readonly leader: string; readonly follower: string };
/** No more calls start once one of these is reached. */
export type Limits = { readonly seconds: number; readonly count?: number };
export type Tally = {
  /** Successful calls, or events that watchers received. */
  readonly count: number;
  readonly failed: number;
  /** From the first call until the last response. */
  readonly elapsedSeconds: number;
};

export type Clients = {
  /** @throws Error if a connection closes */
  run(limits: Limits): Promise<Tally>;
  isOpen(): boolean;
  close(): void;
};

type Client = Pick<GrpcConnection, "isOpen" | "close"> & {
  /** Makes one call. `onDone` gets the number of responses or events, which is 0 after a failure. */
  call(onDone: OnDone): void;
};
type OnDone = (count: number) => void;

/** Resolves once each connection has made a call. */
export async function openClients(load: Load, targets: Targets): Promise<Clients> {
  const clients = await connect(load, targets);
  const callers = clients.flatMap((client) => Array<Client>(load.depth ?? 1).fill(client));
  await run(clients, { seconds: 0 });
  return {
    run: (limits) => run(callers, limits),
    isOpen: () => clients.every((client) => client.isOpen()),
    close() {
      for (const client of clients) client.close();
    },
  };
}

async function run(callers: readonly Client[], limits: Limits): Promise<Tally> {
  const startedMs = performance.now();
  const endMs = startedMs + limits.seconds * 1_000;
  const countMax = limits.count ?? Number.POSITIVE_INFINITY;
  let [count, failed] = [0, 0];

  function callRepeatedly(client: Client): Promise<void> {
    return new Promise((resolve, reject) => {
      client.call(function onDone(added) {
        count += added;
        if (added === 0) failed += 1;
        if (!client.isOpen()) reject(new Error("a connection was closed during the load"));
        else if (count < countMax && performance.now() < endMs) client.call(onDone);
        else resolve();
      });
    });
  }

  await Promise.all(callers.map(callRepeatedly));
  return { count, failed, elapsedSeconds: (performance.now() - startedMs) / 1_000 };
}

async function connect(
  { workload, connections }: Load,
  targets: Targets,
): Promise<readonly Client[]> {
  if (workload === "watch") return [await openWatchers(targets, connections)];
  const url = new URL(workload === "range" ? targets.follower : targets.leader);
  if (workload === "large-put")
    return Array.from({ length: connections }, (_, number) => openLargePuts(url, number));
  const nextBody = cycleBodies(workload);
  return Array.from({ length: connections }, () => openCalls(url, paths[workload], nextBody));
}

function cycleBodies(operation: Operation): () => Buffer {
  const bodies = encodeBodies(operation);
  let position = 0;
  return () => bodies[position++ % bodies.length] ?? Buffer.alloc(0);
}

/** Only the totals matter, so a response is credited to the oldest call. */
function openCalls(url: URL, path: string, nextBody: () => Buffer): Client {
  const waiting: OnDone[] = [];
  let messageCount = 0;
  const connection = openGrpc(url, path, {
    onMessage() {
      messageCount += 1;
    },
    onEnd() {
      const count = Math.min(messageCount, 1);
      messageCount -= count;
      waiting.shift()?.(count);
    },
  });
  return {
    ...connection,
    call(onDone) {
      waiting.push(onDone);
      connection.call(nextBody());
    },
  };
}

function openLargePuts(url: URL, number: number): Client {
  const body = withPrefix(encodeLargePut(number));
  const channel = openChannel(url, paths.put);
  return {
    ...channel,
    call(onDone) {
      channel.callPrefixed(body).then(
        () => onDone(1),
        () => onDone(0),
      );
    },
  };
}

/** A call of this client puts a key, and is done once every watcher has received the event. */
async function openWatchers({ leader, follower }: Targets, count: number): Promise<Client> {
  const writer = openCalls(new URL(leader), paths.put, cycleBodies("put"));
  const created = Promise.withResolvers<number>();
  let onComplete: OnDone = created.resolve;
  let missing = count;

  function countDown(): void {
    missing -= 1;
    if (missing === 0) onComplete(count);
  }

  /** A put that failed may still cause events, so the counts cannot be trusted afterwards. */
  function close(): void {
    for (const connection of [writer, ...watchers]) connection.close();
    onComplete(0);
  }

  const watchers = Array.from({ length: count }, () =>
    openGrpc(new URL(follower), paths.watch, { onMessage: countDown, onEnd: close }),
  );
  for (const watcher of watchers) watcher.call(watchBody(benchPrefix));
  if ((await created.promise) === 0) throw new Error("a watch could not be created");
  return {
    call(onDone) {
      onComplete = onDone;
      missing = count + 1;
      writer.call((responses) => (responses === 0 ? close() : countDown()));
    },
    isOpen: writer.isOpen,
    close,
  };
}
