import { expect, test } from "vitest";
import { formatNotes } from "../../../../../scripts/optional/deployments/compose/notes.ts";
import { readComposeProject } from "../../../../../scripts/optional/deployments/compose/project.ts";
import { readServices, readWeb } from "./read.ts";

/** As Compose 2.26 prints it. */
const project = {
  name: "shop",
  networks: { default: { name: "shop_default", ipam: {} } },
  services: {
    db: {
      cap_add: ["CHOWN"],
      cap_drop: ["ALL"],
      cpus: 1.5,
      command: null,
      entrypoint: ["run"],
      image: "db:1",
      mem_limit: "1073741824",
      networks: { default: null },
      stop_grace_period: "1m30s",
      volumes: [
        { type: "volume", source: "data", target: "/var/lib/db", volume: {} },
        { type: "tmpfs", target: "/x" },
      ],
    },
    web: {
      command: ["sh", "-c", "echo $$HOME"],
      depends_on: { db: { condition: "service_started", required: true } },
      deploy: {
        replicas: 2,
        resources: { limits: { cpus: 0.25, memory: "67108864" } },
        placement: {},
      },
      entrypoint: null,
      environment: { A: "1", B: null, C: "a$$b" },
      healthcheck: {
        test: ["CMD-SHELL", "curl -f localhost/$$X"],
        timeout: "500ms",
        interval: "1m30s",
        retries: 2,
        start_period: "1m0s",
      },
      image: "web:1",
      networks: { default: null },
      ports: [
        { mode: "ingress", target: 80, published: "8080", protocol: "tcp" },
        { mode: "ingress", target: 9000, protocol: "tcp" },
      ],
      restart: "unless-stopped",
      tmpfs: ["/run"],
    },
  },
  volumes: { data: { name: "shop_data" } },
  "x-a": 1,
};

test("each service becomes a deployment, after those that it depends on", async () => {
  const { web, db } = project.services;
  const services = await readServices({ ...project, services: { web, db } });
  expect(services.map(({ settings }) => settings)).toMatchObject([
    {
      project: { name: "shop", service: "db" },
      entrypoint: ["run"],
      resources: { cpu: 1.5, memoryMb: 1_024 },
      capabilities: ["CHOWN"],
      volumes: [{ name: "data", path: "/var/lib/db" }],
      writable: ["/x"],
      policy: { stopGraceMs: 90_000 },
    },
    {
      project: { name: "shop", service: "web" },
      replicas: 2,
      command: ["sh", "-c", "echo $HOME"],
      env: { A: "1", C: "a$b" },
      ports: [
        { port: 80, published: 8_080 },
        { port: 9_000, published: null },
      ],
      egress: true,
      resources: { cpu: 0.25, memoryMb: 64 },
      writable: ["/run"],
      health: {
        command: ["/bin/sh", "-c", "curl -f localhost/$X"],
        everyMs: 90_000,
        timeoutMs: 500,
        failuresMax: 2,
        startMs: 60_000,
      },
    },
  ]);
});

test("where the file is silent, Compose's defaults hold", async () => {
  expect((await readWeb({})).settings).toMatchObject({
    egress: true,
    writableRoot: true,
    capabilities: expect.arrayContaining(["CHOWN", "SETUID"]),
    health: { kind: "image" },
    policy: { restart: "never" },
  });
  expect((await readWeb({ healthcheck: { test: ["CMD", "true"] } })).settings.health).toEqual({
    kind: "exec",
    command: ["true"],
    everyMs: 30_000,
    timeoutMs: 30_000,
    failuresMax: 3,
    startMs: 0,
  });
});

test("where the cluster's defaults differ, a note names the services", async () => {
  const limited = { image: "db:1", cpus: 1, mem_limit: "1073741824", restart: "always" };
  const web = { image: "web:1" };
  const notes = formatNotes(await readServices({ name: "shop", services: { db: limited, web } }));
  expect(notes).toEqual(
    expect.arrayContaining([
      "web: Memory is limited to 256 MB. Set mem_limit for more.",
      "web: CPUs are limited to 0.5. Set cpus for more.",
      expect.stringMatching(/^web: Not restarted after it exits/),
      expect.stringMatching(/^db: A replica is restarted if it keeps failing/),
    ]),
  );
});

test.each([
  [
    { entrypoint: [], command: ["a", "b"] },
    { entrypoint: ["a", "b"], command: [] },
  ],
  [{ healthcheck: { interval: "2s" } }, { health: { kind: "image", everyMs: 2_000 } }],
  [{ healthcheck: { disable: true } }, { health: null }],
  [{ stop_signal: "int" }, { stopSignal: "SIGINT" }],
  [
    { user: "node", working_dir: "/app", stdin_open: true, shm_size: "134217728" },
    { user: "node", workingDir: "/app", stdinOpen: true, shmMb: 128 },
  ],
  [{ restart: "on-failure:3" }, { policy: { restart: "on-failure" } }],
  [{ deploy: { restart_policy: { condition: "any" } } }, { policy: { restart: "always" } }],
  [{ tmpfs: ["/a:exec,size=1m", "/b"] }, { executable: ["/a"], writable: ["/b"] }],
  [{ network_mode: "none" }, { egress: false }],
  [{ privileged: false, "x-own": 1 }, { image: "web:1" }],
])("the Compose setting %j is applied", async (service, settings) => {
  expect((await readWeb(service)).settings).toMatchObject(settings);
});

test("a service has every name that Docker would give it, and internal networks have no way out", async () => {
  const db = {
    image: "db:1",
    container_name: "shop_db",
    hostname: "primary",
    networks: { back: { aliases: ["sql"] } },
  };
  const web = { image: "web:1", links: ["db:store"], networks: { front: null } };
  const networks = { back: { internal: true }, front: {} };
  const services = await readServices({ name: "shop", services: { db, web }, networks });
  expect(services.map(({ settings }) => [settings.hostNames, settings.egress])).toEqual([
    [["db", "shop_db", "sql", "store", "primary"], false],
    [["web"], true],
  ]);
  expect(formatNotes(services).join("\n")).toContain(
    "db, web: `networks` do not keep services apart",
  );
});

test("keys that change nothing are passed over, and named in one note", async () => {
  const web = await readWeb({
    container_name: "a",
    expose: ["80"],
    labels: { a: "b" },
    logging: { driver: "local" },
    deploy: { resources: { reservations: { memory: "1" } } },
  });
  expect(formatNotes([web])[0]).toBe(
    "Passed over: container_name, deploy.resources.reservations.memory, expose, labels, logging.",
  );
});

test("a port for both TCP and UDP is published for TCP, with a note", async () => {
  const ports = ["tcp", "udp"].map((protocol) => ({ target: 514, published: "514", protocol }));
  expect(await readWeb({ ports })).toMatchObject({
    settings: { ports: [{ port: 514, published: 514 }] },
    notes: ["Port 514 is open only for TCP, not for UDP"],
  });
});

const data = { type: "volume", source: "data", target: "/data" };
test.each([
  [{ privileged: true }, "web.privileged: it needs privileges"],
  [{ cap_add: ["NET_ADMIN"] }, "web.cap_add: with NET_ADMIN, it needs privileges"],
  [{ network_mode: "host" }, "web.network_mode: with host, it needs privileges"],
  [{ security_opt: ["seccomp:unconfined"] }, "with seccomp:unconfined, it needs privileges"],
  [{ deploy: { resources: { reservations: { devices: [{}] } } } }, "devices: it needs privileges"],
  [{ volumes: [data] }, "web.volumes: data is shared with db"],
  [{ ports: [{ target: 53, protocol: "udp" }] }, "only TCP. Remove 53/udp"],
  [{ ports: [{ target: 80, host_ip: "127.0.0.1" }] }, "not only at 127.0.0.1"],
  [{ ports: [{ target: 80, published: "80-90" }] }, "expected one port instead of 80-90"],
  [{ networks: { back: { ipv4_address: "10.0.0.2" } } }, "networks.ipv4_address: a replica has no"],
  [{ platform: "wasi/wasm" }, "only Linux images"],
  [
    {
      ports: [
        { target: 80, published: "80" },
        { target: 80, published: "8080" },
      ],
    },
    "80 is published twice",
  ],
  [
    { volumes: ["/a", "/b"].map((target) => ({ type: "volume", source: "data", target })) },
    "data is mounted twice",
  ],
  [{ enviroment: { A: "1" } }, "web.enviroment: members cannot apply it"],
  [{ depends_on: { web: {} } }, "web depend on each other"],
  [{ depends_on: { db: { condition: "service_healthy" } } }, "db has its health check turned off"],
  [{ depends_on: { db: { condition: "service_completed_successfully" } } }, "db never completes"],
  [{ restart: "sometimes" }, "web.restart: expected no, always"],
  [{ image: undefined }, "services.web.image: expected one"],
  [{ scale: 101 }, "services.web.replicas: expected"],
])("the Compose setting %j is refused with its cause", async (overrides, why) => {
  const services = {
    db: { image: "db:1", volumes: [data], restart: "always", healthcheck: { disable: true } },
    web: { image: "web:1", ...overrides },
  };
  await expect(readServices({ services })).rejects.toThrow(why);
});

test("all problems are reported at once, with the two commands for images that are not built", async () => {
  const services = {
    api: { build: { context: "." }, image: "registry.example/api" },
    web: { build: { context: "." }, pid: "host" },
  };
  const content = { name: "shop", services, volumes: { data: { external: true } } };
  const options = { path: "my app/compose.yaml", findBuiltImage: async () => null };
  const { message } = await readComposeProject(content, options).catch((error) => error);
  expect(message.split("\n").slice(1)).toEqual([
    expect.stringContaining("volumes.data.external: "),
    expect.stringContaining("services.web.pid: "),
    "  build: there is no image yet for api, web. Run these two commands first:",
    "    docker compose -f 'my app/compose.yaml' build api web",
    "    docker compose -f 'my app/compose.yaml' push api web",
    "  Members on this machine need only the first.",
    "  For other members, first add `image: REGISTRY/NAME` to web.",
  ]);
});

test("a built image is looked for under the name that Compose gives it", async () => {
  const { settings } = await readWeb({ image: undefined, build: { context: "." } });
  expect(settings.image).toBe("built/shop-web");
});

test("project names that members would refuse are made to fit, and stay distinct", async () => {
  const names = ["x".repeat(64), "x".repeat(65), "my shop", "my/shop", ""];
  const services = await Promise.all(names.map((name) => readWeb({}, { name })));
  expect(new Set(services.map(({ settings }) => settings.project?.name)).size).toBe(names.length);
});

test("with --name, the problems of other services do not matter", async () => {
  const services = { db: { image: "db:1", privileged: true }, web: { image: "web:1" } };
  expect(await readServices({ services }, "web")).toMatchObject([{ name: "web" }]);
});
