/** Closed-loop rounds whose connections stay open from one to the next, so that no round includes a handshake. */
import { isDeepStrictEqual } from "node:util";
import { type Client, callRepeatedly, type Observer } from "./closedLoop.ts";
import { type Load, openClients, type Targets } from "./etcd/clients.ts";

/** No more calls start once one of these is reached. */
export type Limits = { readonly seconds: number; readonly count?: number };

export type RoundOptions = Limits & {
  /** Each system keeps its connections while its load and its targets stay the same. */
  readonly system: string;
  readonly load: Load;
  readonly targets: Targets;
};

export type Tally = {
  /** Successful calls, or events that watchers received. */
  readonly count: number;
  readonly failed: number;
  /** From the first call until the last response. */
  readonly elapsedSeconds: number;
};

export type ClientsBySystem = Map<
  string,
  { readonly purpose: object; readonly clients: readonly Client[] }
>;

/**
 * A new connection makes one call before the round begins.
 * @throws Error if a connection closes
 */
export async function runRound(opened: ClientsBySystem, options: RoundOptions): Promise<Tally> {
  const { system, load, targets } = options;
  const purpose = { load, targets };
  const previous = opened.get(system);
  let clients = previous?.clients ?? [];
  if (!isDeepStrictEqual(previous?.purpose, purpose) || !areOpen(clients)) {
    for (const client of clients) client.close();
    clients = await openClients(load, targets);
    opened.set(system, { purpose, clients });
    await countCalls(clients, { ...options, seconds: 0 });
  }
  const callers = clients.flatMap((client) => Array<Client>(load.depth ?? 1).fill(client));
  return countCalls(callers, options);
}

/** Each client makes at least one call. @throws Error if a connection closes */
export async function countCalls(
  clients: readonly Client[],
  options: Limits & { readonly load?: Load },
): Promise<Tally> {
  const startedMs = performance.now();
  const endMs = startedMs + options.seconds * 1_000;
  const countMax = options.count ?? Number.POSITIVE_INFINITY;
  let count = 0;
  let failed = 0;
  const observer: Observer = {
    onResponse() {
      count += 1;
    },
    onFailure() {
      failed += 1;
      // A put that failed may still cause events, so the counts cannot be trusted afterwards.
      if (options.load?.workload === "watch") clients[0]?.close();
    },
    shouldContinue: (nowMs) => count < countMax && nowMs < endMs,
  };
  await Promise.all(
    clients.map(async (client) => {
      await callRepeatedly(client, observer);
      if (!client.isOpen()) throw new Error("a connection was closed during the load");
    }),
  );
  return { count, failed, elapsedSeconds: (performance.now() - startedMs) / 1_000 };
}

function areOpen(clients: readonly Client[]): boolean {
  return clients.every((client) => client.isOpen());
}
