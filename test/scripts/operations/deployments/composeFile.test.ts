import { expect, test } from "vitest";
import { deploymentSpec } from "../../../../node/src/services/deployments/spec.ts";
import { parseComposeProject } from "../../../../scripts/operations/deployments/composeFile.ts";
import { formatDiff } from "../../../../scripts/operations/deployments/diff.ts";
import type { Cluster } from "../../../../scripts/operations/deployments/open.ts";
import { buildRequest } from "../../../../scripts/operations/deployments/request.ts";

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

test("each service becomes a deployment, after those that it depends on", () => {
  const { web, db } = project.services;
  expect(parseComposeProject({ ...project, services: { web, db } })).toMatchObject([
    {
      name: "db",
      entrypoint: ["run"],
      resources: { cpu: 1.5, memoryMb: 1_024 },
      capabilities: ["CHOWN"],
      volumes: [{ name: "data", path: "/var/lib/db" }],
      writable: ["/x"],
      policy: { stopGraceMs: 90_000 },
    },
    {
      name: "web",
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

test("a plain service has no field that members of version 0.1.0 cannot read", () => {
  const [plain] = parseComposeProject({ services: { web: { image: "web:1", entrypoint: null } } });
  expect(JSON.stringify(plain)).not.toMatch(/entrypoint|executable|volumes|stopGraceMs/);
});

const data = { type: "volume", source: "data", target: "/data" };
test.each([
  [
    { build: {}, user: "1" },
    "services.web.build: not supported\n  services.web.user: not supported",
  ],
  [{ volumes: [{ type: "bind", source: "/", target: "/a" }] }, "web.volumes.0.type: not supported"],
  [{ volumes: [{ type: "volume", target: "/a" }] }, "a volume without a name is not supported"],
  [{ volumes: [{ ...data, read_only: true }] }, "web.volumes.0.read_only: not supported"],
  [{ volumes: [data] }, "sharing data with db is not supported"],
  [{ ports: [{ target: 53, protocol: "udp" }] }, "web.ports.0.protocol: not supported"],
  [{ ports: [{ target: 80, host_ip: "127.0.0.1" }] }, "web.ports.0.host_ip: not supported"],
  [{ deploy: { resources: { reservations: {} } } }, "resources.reservations: not supported"],
  [{ networks: { back: null } }, "web.networks.back: not supported"],
  [{ restart: "on-failure:3" }, "web.restart: not supported, except for no, always"],
  [{ depends_on: { web: {} } }, "web depend on each other"],
  [{ image: undefined }, "services.web.image: expected one"],
])("the unsupported Compose setting %j is refused, and named in the error", (overrides, why) => {
  const services = {
    db: { image: "db:1", volumes: [data] },
    web: { image: "web:1", ...overrides },
  };
  expect(() => parseComposeProject({ services })).toThrow(why);
});

test("settings that a Compose file omits are dropped, unless Compose cannot express them, and the diff shows this", async () => {
  const spec = deploymentSpec.parse({
    image: "web:1",
    entrypoint: ["old"],
    env: { A: "1", B: "2" },
    egress: true,
    spread: "require",
    policy: { atMostOnce: true, stopGraceMs: 1_000 },
  });
  const cluster = {
    call: (async () => ({ spec })) as unknown as Cluster["call"],
    seal: async () => "",
  };
  const web = { image: "web:2", environment: { A: "1" }, cap_drop: ["ALL"] };
  const [{ name, ...settings } = { name: "", image: "" }] = parseComposeProject({
    services: { web },
  });
  const { changes, kept } = await buildRequest(cluster, {
    name,
    settings,
    secrets: {},
    isCompleteSpec: true,
  });
  expect(formatDiff(name, changes).split("\n")).toEqual([
    "web changes:",
    '- image: "web:1"',
    '+ image: "web:2"',
    '- entrypoint: ["old"]',
    '- env.B: "2"',
    "- policy.stopGraceMs: 1000",
  ]);
  expect(kept).toEqual(["spread", "policy.atMostOnce"]);
});
