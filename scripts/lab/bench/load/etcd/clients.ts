/** The clients of the closed loops that use etcd's API. */
import type { CallEvents, Client } from "../closedLoop.ts";
import { openGrpc } from "./connection.ts";
import { withPrefix } from "./frames.ts";
import {
  benchPrefix,
  encodeLargePut,
  encodeMessages,
  type Operation,
  paths,
  watchBody,
} from "./operations.ts";

export type Load = {
  readonly workload: Operation | "watch" | "large-put";
  readonly connections: number;
  /** The calls in flight on each connection. One by default. */
  readonly depth?: number;
};

/** Writes go to `leader`, and reads and watches to `follower`. A URL's password is sent as the token. */
export type Targets = { readonly leader: string; readonly follower: string };

export async function openClients(
  { workload, connections }: Load,
  targets: Targets,
): Promise<readonly Client[]> {
  if (workload === "watch") return [await openWatchers(targets, connections)];
  const url = workload === "range" ? targets.follower : targets.leader;
  if (workload === "large-put") {
    // Each connection overwrites its own key.
    return Array.from({ length: connections }, (_, number) =>
      openClient(url, paths.put, cycleBodies([encodeLargePut(number)])),
    );
  }
  const nextBody = cycleBodies(encodeMessages(workload));
  return Array.from({ length: connections }, () => openClient(url, paths[workload], nextBody));
}

function cycleBodies(messages: readonly Uint8Array[]): () => Buffer {
  const bodies = messages.map(withPrefix);
  let position = 0;
  return () => bodies[position++ % bodies.length] ?? Buffer.alloc(0);
}

function openClient(url: string, path: string, nextBody: () => Buffer): Client {
  const connection = openGrpc(new URL(url), path);
  return {
    ...connection,
    call(events) {
      connection.call(nextBody(), (chunks) => {
        if (chunks.length > 0) events.onResponse();
        events.onEnd(chunks.length > 0);
      });
    },
  };
}

/** A call of this client puts a key. It ends once the put is acknowledged and every watcher has received the event. */
async function openWatchers({ leader, follower }: Targets, count: number): Promise<Client> {
  const nextBody = cycleBodies(encodeMessages("put"));
  const writer = openGrpc(new URL(leader), paths.put);
  const watchers = Array.from({ length: count }, () => openGrpc(new URL(follower), paths.watch));
  // The first message of each watch confirms that it was created.
  const created = Promise.withResolvers<boolean>();
  let current: CallEvents = { onResponse: () => undefined, onEnd: created.resolve };
  let missing = count;

  function countDown(): void {
    missing -= 1;
    if (missing === 0) current.onEnd(true);
  }

  function onEvent(): void {
    current.onResponse();
    countDown();
  }

  /** Ends the current call, unless it has ended already. */
  function fail(): void {
    if (missing <= 0) return;
    missing = 0;
    current.onEnd(false);
  }

  function close(): void {
    for (const connection of [writer, ...watchers]) connection.close();
    fail();
  }

  for (const watcher of watchers) watcher.stream(watchBody(benchPrefix), onEvent, close);
  if (!(await created.promise)) throw new Error("a watch could not be created");
  return {
    call(events) {
      current = events;
      missing = count + 1;
      writer.call(nextBody(), (chunks) => (chunks.length > 0 ? countDown() : fail()));
    },
    isOpen: writer.isOpen,
    close,
  };
}
