/**
 * Members with a missing, unreachable, slow or faulty container engine: they report it, and everything else works.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { createConnection, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  engineSocket,
  listContainers,
  type Members,
  openMembers,
  patience,
  tagLocally,
  unique,
} from "./members.ts";

const name = unique("sleeper");
const spec = { image: await tagLocally("debian:bookworm-slim"), command: ["sleep", "600"] };
let folder: string;
let members: Members;
/** node1 reaches the engine through this proxy. node2 connects directly, and node3 has no engine. */
let proxy: Server;
/** How the proxy handles a connection. */
let handleConnection: (caller: Socket) => void;
const callers = new Set<Socket>();

function forward(caller: Socket): void {
  const engine = createConnection(engineSocket);
  for (const [one, other] of [[caller, engine] as const, [engine, caller] as const]) {
    one.pipe(other).on("error", () => one.destroy());
    one.on("close", () => other.destroy());
  }
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "engine-"));
  handleConnection = forward;
  proxy = createServer((caller) => {
    callers.add(caller.on("close", () => callers.delete(caller)).on("error", () => undefined));
    handleConnection(caller);
  });
  await open();
  const sockets = [join(folder, "engine.sock"), engineSocket, null];
  members = await openMembers((number) => sockets[number - 1] ?? null);
});

afterAll(async () => {
  await members?.remove();
  proxy?.close();
  await rm(folder, { recursive: true });
});

const open = () => new Promise<void>((done) => proxy.listen(join(folder, "engine.sock"), done));

/** Changes the proxy's behaviour, also for existing connections. */
function change(to: typeof handleConnection): void {
  handleConnection = to;
  for (const caller of callers) caller.destroy();
}

async function memberAt(position: number): Promise<string> {
  const response = await fetch(`${members.cluster.nodes[position]?.url}/status`);
  return ((await response.json()) as { node: { wallet: string } }).node.wallet;
}

const fetchReplicasByMember = async () =>
  new Map((await members.show(name)).replicas.map(({ member, ...its }) => [member, its]));

async function reasonAt(wallet: string): Promise<string | null> {
  type Machine = { readonly member: string; readonly reason: string | null };
  const all = await members.ask<readonly Machine[]>("GET", "/api/v1/machines");
  return all.find(({ member }) => member === wallet)?.reason ?? null;
}

/** A replica that may only run at this member waits, and gives the member's reason. */
async function expectWaitingFor(position: number, reason: string): Promise<void> {
  const waitingName = unique("waiting");
  const constraints = { members: [await memberAt(position)] };
  await members.ask("POST", "/deploy", { ...spec, name: waitingName, constraints });
  await expect
    .poll(() => members.show(waitingName), patience)
    .toMatchObject({ image: expect.any(String), waiting: expect.stringContaining(reason) });
  await members.ask("DELETE", `/api/v1/deployments/${waitingName}`);
}

test("a member without a container engine reports that, and the others run the replicas", async () => {
  await expectWaitingFor(2, "no member can: it has no container engine (DOCKER_SOCKET)");
  await members.ask("POST", "/deploy", { ...spec, name, replicas: 2, spread: "require" });
  const { replicas } = await members.untilHealthy(name, 2);
  const runs = replicas.map(({ member }) => member).toSorted();
  expect(runs).toEqual([await memberAt(0), await memberAt(1)].toSorted());
});

test.each([
  ["away", (caller: Socket) => caller.destroy(), "the engine at"],
  [
    "mad",
    (caller: Socket) => caller.end("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n<html>"),
    "with invalid JSON",
  ],
])(
  "a member reports an engine that is %s, and finds its containers again afterwards",
  async (...its) => {
    const [, wrong, reason] = its;
    const [[one, other], before] = [
      [await memberAt(0), await memberAt(1)],
      await listContainers(name),
    ];
    change(wrong);
    await expect
      .poll(async () => (await fetchReplicasByMember()).get(one), patience)
      .toMatchObject({ state: "unhealthy", reason: expect.stringContaining(reason) });
    expect((await fetchReplicasByMember()).get(other)?.state).toBe("healthy");
    // A member checks its engine only at intervals. Until then it may be given more replicas.
    await expect.poll(() => reasonAt(one), patience).toContain(reason);
    await expectWaitingFor(0, reason);

    // From now on the engine answers late.
    change((caller) => setTimeout(() => forward(caller), 300));
    await members.untilHealthy(name, 2);
    expect((await listContainers(name)).toSorted()).toEqual(before.toSorted());
    expect([...(await fetchReplicasByMember()).values()].map(({ restarts }) => restarts)).toEqual([
      0, 0,
    ]);
  },
);
