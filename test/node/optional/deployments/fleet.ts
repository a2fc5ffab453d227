/** Members that run their replicas without an engine. The test decides what they report to the cluster. */
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { deployments } from "../../../../node/src/optional/deployments/index.ts";
import { type Heartbeat, heartbeat } from "../../../../node/src/optional/deployments/tables.ts";
import { choices, strategies } from "../../../../node/src/optional/scheduler/strategy.ts";
import { wakeHandlers } from "../../../../node/src/services/events/handlers.ts";
import { newestFirst, onChain } from "../../../../node/src/services/events/tables.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";

export type ReplicaView = {
  readonly id: string;
  readonly member: string;
  readonly generation: number;
  readonly wanted: boolean;
  readonly state: string;
};

export const image = `web@sha256:${"1".repeat(64)}`;
const emptyHeartbeat = {
  sealed: null,
  reason: null,
  replicas: {},
  gone: [],
  images: {},
  silent: {},
};
const room = { cpu: 4, memoryMb: 4_096 };

/** Writes the tables of the service `events`, as if members had reported the events. */
const chain = service("chain", { ...onChain, unused: table(z.null()) })
  .command("POST /events", { body: z.object({ name: z.string(), args: z.any() }) }, (c) => {
    const total = (c.chainCursors.get("deploymentbook")?.total ?? 0) + 1;
    const place = { block: 1, blockHash: "0x00", transaction: "0x00", logIndex: 0 };
    const event = { source: "deploymentbook", nth: total, contract: "0x00", ...place, ...c.body };
    c.chainEvents.set(newestFirst("deploymentbook", total), { ...event, state: "confirmed" });
    const cursor = { block: 1, hash: "0x00", timestamp: 1, version: 1, total };
    c.chainCursors.set("deploymentbook", cursor);
    wakeHandlers(c);
  })
  .command("POST /reorganization", (c) => {
    const [[id, event] = c.refuse(404, "event.none")] = c.chainEvents.entries("deploymentbook/");
    c.chainEvents.set(id, { ...event, state: "reverted" });
    const handler = "deployments/deploymentbook";
    const handling = c.chainHandlers.get(handler) ?? c.refuse(404, "handler.none");
    c.chainHandlers.set(handler, { ...handling, undo: [event.nth] });
    wakeHandlers(c);
  });

/** Chooses as the service `jobs` does. */
const operator = service("operator", { strategies }).command(
  "POST /strategy",
  { body: choices },
  (c) => c.strategies.set(c.body),
);

/** @param getEndpoint returns the URL of the member at an index; by default, members report none */
export function createFleet(definition = deployments, getEndpoint?: (index: number) => string) {
  const cluster = inMemory([definition, chain, operator]);
  const { members } = cluster.cluster;
  const beats = new Map<string, string>();

  /** @param by the members that report, by default all; each has room for several replicas */
  async function sendHeartbeats(
    overrides: Partial<Heartbeat> = {},
    by: readonly string[] = members,
  ): Promise<void> {
    for (const member of by) {
      const beat = `b/${beats.size}/${Math.random()}`;
      beats.set(member, beat);
      const endpoint = getEndpoint?.(members.indexOf(member));
      const payload = { ...emptyHeartbeat, capacity: room, beat, endpoint, ...overrides };
      cluster.report({ report: "sign", schema: heartbeat }, payload, [member]);
    }
    await cluster.advance(0);
  }

  const replicas = (name = "web"): readonly ReplicaView[] =>
    cluster.call("GET /api/v1/deployments/:name", { params: { name } }).body.replicas;

  return {
    cluster,
    members,
    say: sendHeartbeats,
    replicas,
    /** The row as members see it. @param place `NAME/ID` */
    rowOf: (place: string) =>
      cluster
        .at(deployments, members[0] ?? "", async () => null)
        .read((c) => c.replicas.get(place)),
    async call(route: string, body?: unknown, name = "web", caller = "ann") {
      const { status, body: responseBody } = cluster.call(route, {
        params: { name },
        body,
        caller,
      });
      await cluster.advance(0);
      return { status, body: responseBody };
    },
    /** The replicas' members report this state. */
    async become(
      state: "healthy" | "unhealthy" | "exited",
      which = replicas(),
      exitCode: number | null = null,
    ): Promise<void> {
      for (const { id, member } of which) {
        const payload = { state, reason: null, exitCode, restarts: 0, urls: [] };
        await sendHeartbeats({ replicas: { [`web/${id}`]: payload } }, [member]);
      }
    },
    /** The members report that they have stopped the replicas that they should stop. */
    async stopAsked(): Promise<void> {
      for (const { id, member } of replicas().filter(({ wanted }) => !wanted)) {
        await sendHeartbeats({ gone: [`web/${id}`] }, [member]);
      }
    },
    /** The other members report that they have not heard from this one for so long. */
    async miss(member: string, ms: number): Promise<void> {
      const silent = { [member]: { beat: beats.get(member) ?? "", ms } };
      const others = members.filter((each) => each !== member);
      await sendHeartbeats({ silent }, others);
    },
  };
}
