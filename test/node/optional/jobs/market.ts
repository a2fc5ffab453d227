/** Workers, creators and a chain's clock for the services `workers` and `jobs`, in memory. */
import type { AnyService } from "../../../../node/src/framework/anyService.ts";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { governance } from "../../../../node/src/optional/governance/index.ts";
import { jobs } from "../../../../node/src/optional/jobs/index.ts";
import type { Description } from "../../../../node/src/optional/jobs/schema.ts";
import { workers } from "../../../../node/src/optional/workers/index.ts";
import { wakeHandlers } from "../../../../node/src/services/events/handlers.ts";
import { newestFirst, onChain } from "../../../../node/src/services/events/tables.ts";
import { signCall, signerAddress } from "../../../../node/src/services/signed.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";

/** Fixed, because the time until a schedule's next run decides what else happens meanwhile. */
const startMs = Date.UTC(2026, 0, 1, 12, 10, 20);

export const createKey = (byte: string) => `0x${byte.repeat(32)}`;
export const creator = createKey("c1");
export const [ann, bob] = [createKey("a1"), createKey("b0")];
export const [annsAddress, bobsAddress] = [signerAddress(ann), signerAddress(bob)];
export const book = `0x${"b0".repeat(20)}`;
export const createCid = (letter: string) => `bafkrei${letter.repeat(52)}`;

/**
 * Writes the tables of the service `events`, as if members had reported the events. It also has what the contract
 * reads.
 */
const chain = service("chain", {
  ...onChain,
  settled: table(z.unknown(), { key: "dstack-cluster/jobs/settlements" }),
})
  .query("GET /settled", ({ settled }) =>
    Object.fromEntries([...settled.entries()].map(([id, row]) => [id, JSON.stringify(row)])),
  )
  .query("GET /handlers", ({ chainHandlers }) =>
    [...chainHandlers.entries()].flatMap(([, { error }]) => error ?? []),
  )
  .query("GET /stored", ({ chainEvents }) =>
    [...chainEvents.entries("jobbook/")].map(([, { nth }]) => nth),
  )
  .command("POST /total", { body: z.int() }, ({ body, ...c }) => {
    const cursor = c.chainCursors.get("jobbook") ?? c.refuse(404, "cursor.none");
    c.chainCursors.set("jobbook", { ...cursor, total: body });
  })
  .command("POST /busy/:service", { body: z.boolean() }, ({ body, params, ...c }) => {
    const id = `${params.service}/jobbook`;
    const handling = c.chainHandlers.get(id) ?? c.refuse(404, "handler.none");
    c.chainHandlers.set(id, { ...handling, isBusy: body });
  })
  .command("POST /time", { body: z.int() }, ({ chainTime, body }) => {
    chainTime.set({ block: body, hash: "0x00", timestamp: body });
  })
  .command("POST /reorganization", (c) => {
    const [[id, event] = c.refuse(404, "event.none")] = c.chainEvents.entries("jobbook/");
    c.chainEvents.set(id, { ...event, state: "reverted" });
    const handling = c.chainHandlers.get("jobs/jobbook") ?? c.refuse(404, "handler.none");
    c.chainHandlers.set("jobs/jobbook", { ...handling, undo: [event.nth] });
    wakeHandlers(c);
  })
  .command("POST /beginning", ({ chainEvents }) => {
    const event = { source: "membership", nth: 1, name: "Begun", args: {}, contract: book };
    const position = { block: 1, blockHash: "0xbe", transaction: "0x00", logIndex: 0 };
    chainEvents.set(newestFirst("membership", 1), { ...event, ...position, state: "confirmed" });
  })
  .command("POST /events", { body: z.record(z.string(), z.json()) }, (c) => {
    const { name, args, state, contract } = c.body;
    const cursor = c.chainCursors.get("jobbook") ?? {
      block: 1,
      hash: "0x00",
      timestamp: 1,
      version: 1,
      total: 0,
    };
    const total = cursor.total + 1;
    const event = {
      source: "jobbook",
      nth: total,
      contract,
      block: 1,
      blockHash: "0x00",
      transaction: "0x00",
      logIndex: 0,
      name,
      args,
      state,
    };
    c.chainEvents.set(newestFirst("jobbook", total), event as never);
    c.chainCursors.set("jobbook", { ...cursor, total });
    wakeHandlers(c);
  });

export const jobDescription: Partial<Description> & object = {
  kind: "wasm",
  module: createCid("a"),
  requirements: { cpu: 1, memoryMb: 512 } as Description["requirements"],
  deadline: 2_000,
};

export type Market = ReturnType<typeof createMarket>;

/** At first the chain's clock shows 1000 s, as the leader's does. */
export function createMarket(...others: readonly AnyService[]) {
  // Votes set the fee of the job book, so `governance` receives its events too.
  const cluster = inMemory([workers, jobs, governance, chain, ...others], startMs);
  let nonce = 0;
  cluster.call("POST /time", { body: 1_000 });

  /** @param route with the values of its parameters */
  function sendSigned(key: string, route: string, body: object = {}) {
    nonce += 1;
    return call(route, signCall(key, cluster.cluster, { route, body, nonce }));
  }
  function call(route: string, body?: unknown, caller?: string) {
    const { declared, params } = matchRoute(route);
    return cluster.call(declared, { params, body, ...(caller === undefined ? {} : { caller }) });
  }
  return {
    cluster,
    say: sendSigned,
    call,
    get: (route: string, query: object = {}) => {
      const { declared, params } = matchRoute(`GET ${route}`);
      return cluster.call(declared, { params, query }).body as never;
    },
    register: (key: string, capabilities: object = {}) =>
      sendSigned(key, "POST /api/v1/workers/register", {
        capabilities: { cpu: 2, memoryMb: 2_048, docker: false, wasm: true, ...capabilities },
      }),
    create: (overrides: object = {}) =>
      (
        sendSigned(creator, "POST /api/v1/jobs", { ...jobDescription, ...overrides }).body as {
          id: string;
        }
      ).id,
    settled: () => cluster.call("GET /settled").body as Record<string, string>,
    tellTime: (seconds: number) => cluster.call("POST /time", { body: seconds }),
    /** The cluster's own contract, as members saw it first. */
    begin: () => cluster.call("POST /beginning"),
    async takeBack() {
      cluster.call("POST /reorganization");
      await cluster.advance(0);
    },
    /** As if the job book had written so many events. */
    skipTo: (total: number) => cluster.call("POST /total", { body: total }),
    /** Whether a service handles no more events for now. */
    hold: (service: string, isBusy: boolean) =>
      cluster.call("POST /busy/:service", { params: { service }, body: isBusy }),
    /** The events that members store, by `nth`. */
    stored: () => cluster.call("GET /stored").body as readonly number[],
    async tell(name: string, args: object, contract = book) {
      cluster.call("POST /events", { body: { name, args, state: "confirmed", contract } });
      await cluster.advance(0);
      const { body: errors } = cluster.call("GET /handlers");
      if (errors.length > 0) throw new Error(`${name} was not taken: ${errors}`);
    },
  };
}

const declaredRoutes = [...workers.calls, ...jobs.calls].map(({ route }) => route);

function matchRoute(route: string) {
  for (const declared of declaredRoutes) {
    const names = [...declared.matchAll(/:(\w+)/g)].map(([, name = ""]) => name);
    const found = new RegExp(`^${declared.replace(/:\w+/g, "([^/]+)")}$`).exec(route);
    if (found === null) continue;
    const params = names.map((name, at) => [name, found[at + 1] ?? ""]);
    return { declared, params: Object.fromEntries(params) as Record<string, string> };
  }
  throw new Error(`no service declares ${route}`);
}
