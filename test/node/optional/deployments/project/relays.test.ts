import { expect, onTestFinished, test, vi } from "vitest";
import type {
  FindTarget,
  MemberStreams,
  RelayEntranceOptions,
} from "../../../../../node/src/framework/streams.ts";
import { deployments } from "../../../../../node/src/optional/deployments/index.ts";
import type { WorkloadHost } from "../../../../../node/src/optional/deployments/member/containers.ts";
import { createRelays } from "../../../../../node/src/optional/deployments/project/relays.ts";
import { replicaHostName } from "../../../../../node/src/optional/deployments/project/services.ts";
import { temporaryFolder } from "../../../../support/folders.ts";
import { createFleet, image } from "../fleet.ts";

/** The first member, with relays that respond without a container. */
async function startMember() {
  const fleet = createFleet();
  await fleet.say();
  const [member = ""] = fleet.members;
  const offers = new Map<string, FindTarget>();
  const entrances = new Map<string, RelayEntranceOptions>();
  const ports = new Map<string, readonly number[]>();
  const streams: MemberStreams = {
    host: "127.0.0.1",
    relayProgramPath: "relay.js",
    createEntrances: () => expect.unreachable(),
    offer: (name, find) => void offers.set(name, find),
    async openRelayEntrance(options) {
      entrances.set(options.name, options);
      return {
        listenOn: async (wanted) => void ports.set(options.name, wanted),
        close: () => void ports.delete(options.name),
      };
    },
  };
  const stopping = new AbortController();
  onTestFinished(() => stopping.abort());
  const relays = createRelays({
    ...fleet.cluster.at(deployments, member, async () => null),
    folder: temporaryFolder(),
    signal: stopping.signal,
    streams: () => streams,
  });

  async function report(
    name: string,
    position: number,
    state: "healthy" | "starting",
    port: number,
  ) {
    const replica = fleet.replicas(name)[position] ?? expect.unreachable();
    const fields = {
      state,
      reason: null,
      exitCode: null,
      restarts: 0,
      urls: [],
      listening: [port],
    };
    await fleet.say({ replicas: { [`${name}/${replica.id}`]: fields } }, [replica.member]);
    return { member: replica.member, target: `${replica.id}:${port}` };
  }

  return {
    ...fleet,
    offers,
    ports,
    report,
    /** Runs one replica at each of `members`. */
    async deploy(project: string, service: string, members = [member]) {
      const name = `${project}-${service}`;
      const placement = { replicas: members.length, constraints: { members } };
      const spec = { name, image, project: { name: project, service }, hostNames: [service] };
      await fleet.call("POST /deploy", { ...spec, ...placement });
    },
    relays,
    sync: (project: string) => relays.waitUntilReady({} as WorkloadHost, project),
    listRoutes: (name: string, port: number) => entrances.get(name)?.routes(port),
  };
}

test("a member has relays for all services of its replicas' projects, and for no others", async () => {
  const { deploy, report, sync, ports, members } = await startMember();
  await deploy("shop", "web");
  await deploy("shop", "db", members.slice(1, 2));
  await deploy("blog", "db", members.slice(1, 2));
  await report("shop-db", 0, "healthy", 5_432);
  await Promise.all([sync("shop"), sync("blog")]);
  expect(Object.fromEntries(ports)).toEqual({
    "service:shop/shop-db": [5_432],
    "service:shop/shop-web": [],
  });
});

test("a relay leads only to its own service's replicas, and only to ports on which they listen", async () => {
  const { deploy, report, sync, offers, listRoutes, replicas } = await startMember();
  await deploy("shop", "db");
  await deploy("blog", "db");
  const ofShop = await report("shop-db", 0, "healthy", 5_432);
  const ofBlog = await report("blog-db", 0, "healthy", 5_432);
  await Promise.all([sync("shop"), sync("blog")]);
  expect(listRoutes("service:shop/shop-db", 5_432)).toEqual([ofShop]);
  expect(listRoutes("service:shop/shop-db", 8_080)).toEqual([]);
  const find = offers.get("service:shop/shop-db") ?? expect.unreachable();
  // Without `relayFolder`, the node would connect from its own network.
  expect(find(ofShop.target)).toEqual({
    host: replicaHostName(`shop-db/${replicas("shop-db")[0]?.id}`),
    port: 5_432,
    relayFolder: expect.any(String),
  });
  expect([find(ofBlog.target), find("127.0.0.1:8080")]).toEqual([null, null]);
});

test("a relay prefers healthy replicas, uses them in turns, and leaves out those of a lost member", async () => {
  const { deploy, report, sync, listRoutes, members, miss, offers } = await startMember();
  await deploy("shop", "web");
  await deploy("shop", "db", [...members]);
  const starting = await report("shop-db", 0, "starting", 80);
  const first = await report("shop-db", 1, "healthy", 80);
  const second = await report("shop-db", 2, "healthy", 80);
  await sync("shop");
  const next = () => listRoutes("service:shop/shop-db", 80);
  expect([next(), next()]).toEqual([
    [second, first, starting],
    [first, second, starting],
  ]);
  const remote = first.member === members[0] ? second : first;
  expect(offers.get("service:shop/shop-db")?.(remote.target)).toBeNull();
  await miss(remote.member, 10_000);
  await sync("shop");
  expect(next()).toHaveLength(2);
  expect(next()).not.toContainEqual(remote);
});

test("a deployment that another project has replaced does not lead to its former replicas", async () => {
  const { deploy, report, sync, listRoutes, cluster } = await startMember();
  await deploy("blog", "web");
  await deploy("shop", "db");
  await report("shop-db", 0, "healthy", 80);
  const body = {
    name: "shop-db",
    image,
    project: { name: "blog", service: "db" },
    hostNames: ["db"],
  };
  cluster.call("POST /deploy", { body, query: { replace: "true" }, caller: "ann" });
  await sync("blog");
  expect(listRoutes("service:blog/shop-db", 80)).toEqual([]);
});

test("relays and networks are removed with the member's last replica of a project, before the cluster knows", async () => {
  const { deploy, sync, ports, relays, replicas } = await startMember();
  await deploy("shop", "web");
  await deploy("shop", "db");
  await sync("shop");
  const removeUnused = vi.fn(async () => undefined);
  const host = { engine: { json: async () => [] }, networks: { removeUnused } };
  const release = (name: string) =>
    relays.release(host as unknown as WorkloadHost, `${name}/${replicas(name)[0]?.id}`);
  await release("shop-web");
  expect(ports.size).toBe(2);
  removeUnused.mockClear();
  await release("shop-db");
  expect([ports.size, removeUnused.mock.calls.length]).toEqual([0, 1]);
});
