import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as fc from "fast-check";
import { beforeAll, expect, test } from "vitest";
import { recordPlaceholderRelease } from "../../../../scripts/deploy/rehearse.ts";
import {
  type ClusterValues,
  withComposeFile,
  withSettings,
} from "../../../../scripts/release/appCompose.ts";
import {
  type FurtherServices,
  furtherServicesSchema,
} from "../../../../scripts/release/furtherServices.ts";
import { renderReleaseAppCompose } from "../../../../scripts/release/machine.ts";
import { toProviderFile } from "../../../../scripts/release/providerFile.ts";
import { examineFile } from "../../../../scripts/verify/audit/examineFile.ts";
import { sharedFolder } from "../../../support/folders.ts";

const folder = sharedFolder();
const record = join(folder, "releases.json");
const versions = ["1.0.0", "1.0.0+core", "1.1.0"];
const image = `registry.example/database@sha256:${"ab".repeat(32)}`;
const required = {
  CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
  RPC_URLS: "https://a.example/v2/{key},https://b.example/$path,https://c.example",
};

beforeAll(async () => {
  for (const version of versions) await recordPlaceholderRelease(folder, version);
});

function render(values: ClusterValues, services?: FurtherServices): Promise<string> {
  return renderReleaseAppCompose(
    { record, release: "1.0.0" },
    { ...required, ...values },
    services,
  );
}

const optional = <Fields extends Record<string, fc.Arbitrary<unknown>>>(fields: Fields) =>
  fc.record(fields, { requiredKeys: [], noNullPrototype: true });

const commonValues = {
  ROOT_PASSWORD: fc.constantFrom("off", "none", `scrypt:${"1".repeat(32)}:${"2".repeat(64)}`),
  NODE_MEMORY_LIMIT: fc.constantFrom("2g", "3584MiB"),
  ANCHOR_EVERY_MS: fc.integer({ min: 1_000, max: 1e9 }).map(String),
  CHAIN_GRACE_MS: fc.constant("259200000"),
  COLD_START: fc.constantFrom("all", "majority"),
  HEALTH_FILE: fc.constant("/run/health/status"),
  PROXY_PROTOCOL_FROM: fc.constant("10.0.0.0/8"),
  PUBLIC_ROUTES: fc.constant("GET /status,POST /increment"),
  SITES: fc.constant("https://app.example"),
  SHARED_PORTS: fc.constant("cache:6379"),
};
const fullValues = {
  ...commonValues,
  DOCKER_SOCKET: fc.constant("/var/run/docker.sock"),
  FRONT_PORTS: fc.constant("9000-9009"),
  SERVICES: fc.stringMatching(/^[a-z$"\\{}ü]{1,12}$/),
};
const service = optional({
  restart: fc.constant("always"),
  ports: fc.constantFrom(["5432:5432"], ["80:80", { target: 443, published: 443 }]),
  depends_on: fc.constantFrom<unknown>(["node"], { node: { condition: "service_started" } }),
  pid: fc.constantFrom("service:node", "host"),
  volumes: fc.constant(["tables:/tables", "member:/run/member"]),
  environment: fc.constant({ PRICE: "$$5" }),
  "x-shared-ports": fc.constant([5_432]),
}).map((fields): Record<string, unknown> => ({ ...fields, image }));
const furtherServices = fc
  .tuple(service, service, optional({ configs: fc.constant({ text: { content: "a\nb" } }) }))
  .map(([database, { "x-shared-ports": _, ...proxy }, rest]) =>
    furtherServicesSchema.parse({
      services: { database, proxy },
      volumes: { tables: null },
      ...rest,
    }),
  );
const providerForm = fc.record({
  layout: fc.constantFrom("compact", "indented"),
  changes: optional({
    name: fc.constant(""),
    features: fc.constant(["kms", "tproxy-net"]),
    key_provider_id: fc.constant(null),
    storage_fs: fc.constant("zfs"),
    pre_launch_script: fc.constant(""),
  }),
});
const cluster = fc.constantFrom(...versions).chain((release) =>
  fc.record({
    release: fc.constant(release),
    values: optional(release.endsWith("+core") ? commonValues : fullValues),
    services: fc.option(furtherServices, { nil: undefined, freq: 2 }),
    gateway: fc.boolean(),
    publicLogs: fc.constantFrom(undefined, true, false),
    form: fc.option(providerForm),
  }),
);
type Cluster = typeof cluster extends fc.Arbitrary<infer Value> ? Value : never;

async function renderCluster({ values, services, form, ...source }: Cluster): Promise<string> {
  const file = await renderReleaseAppCompose(
    { ...source, record },
    { ...required, ...values },
    services,
  );
  return form === null ? file : toProviderFile(file, form);
}

const runs = { numRuns: 40 };

test("any rendered file, in any provider's form, matches its release", async () => {
  const property = fc.property(cluster, async (inputs) => {
    expect(await examineFile(await renderCluster(inputs), record)).toMatchObject({
      release: { version: inputs.release, changedFields: [] },
      services: Object.keys(inputs.services?.services ?? {}).map((name) => ({ name, image })),
      settings: { hasPublicLogs: inputs.publicLogs === true },
    });
  });
  await fc.assert(property, runs);
});

test("any other value of a field is reported by the field's name", async () => {
  const name = fc.constantFrom(
    ...["init_script", "pre_launch_script", "bash_script", "runner", "allowed_envs", "storage_fs"],
    ...[
      "kms_enabled",
      "gateway_enabled",
      "public_logs",
      "secure_time",
      "port_policy",
      "constructor",
    ],
  );
  const value = fc.constantFrom<unknown>("echo root", 7, ["LD_PRELOAD"], { a: 1 });
  const property = fc.property(cluster, name, value, async (inputs, field, changed) => {
    const file = withSettings(await renderCluster(inputs), { [field]: changed });
    expect(await examineFile(file, record)).toMatchObject({
      release: { version: inputs.release, changedFields: [field] },
    });
  });
  await fc.assert(property, runs);
});

test("a file with any character of its compose text changed matches no release", async () => {
  const character = fc.constantFrom("", " ", "0", "x", "$", '"', "\n");
  const property = fc.property(
    cluster,
    fc.noBias(fc.nat()),
    character,
    async (inputs, place, other) => {
      const file = withComposeFile(await renderCluster(inputs), (text) => {
        const index = place % text.length;
        fc.pre(text[index] !== other);
        return text.slice(0, index) + other + text.slice(index + 1);
      });
      expect(await examineFile(file, record)).not.toMatchObject({ release: { changedFields: [] } });
    },
  );
  await fc.assert(property, runs);
});

test.each<ClusterValues>([
  { ATTESTATION_ROOT: "/data/root.pem" },
  { WALLET_SECRET: "/tmp/wallet" },
  { FRONT_PORTS: '9000", "22' },
])(
  "a file that was rendered with the forbidden value %j differs from its release",
  async (values) => {
    expect(await examineFile(await render(values), record)).toMatchObject({
      release: { version: "1.0.0", changedFields: ["docker_compose_file"] },
    });
  },
);

test("a file whose image is in no release is unknown, and its settings are still read", async () => {
  const file = await render({
    ROOT_PASSWORD: "off",
    TLS: "off",
    DURABILITY: "none",
    RPC_QUORUM: "1",
  });
  expect(await examineFile(file, join(folder, "none.json"))).toMatchObject({
    release: {
      unknown: expect.stringMatching(/^no release in .* has the image registry\.example/),
    },
    settings: {
      hasRootPassword: false,
      rpcHosts: ["a.example", "b.example", "c.example"],
      rpcQuorum: 1,
      weakValues: { TLS: "off", DURABILITY: "none" },
    },
  });
});

test("the template's own values are not weak", async () => {
  const facts = await examineFile(await render({}), record);
  expect(facts).toHaveProperty("settings.weakValues", {});
  expect(facts).toHaveProperty("settings.rpcQuorum", 2);
});

test.each([
  ["TLS", "off"],
  ["RPC_PLAINTEXT", "allowed"],
  ["TCB_POLICY", "UpToDate, OutOfDate"],
  ["COLD_START", "majority"],
  ["ACCEPT_DATA_LOSS", "0123456789abcdef"],
  ["DURABILITY", "none"],
  ["ALLOW_RESTORE", "on"],
  ["DOCKER_SOCKET", "/var/run/docker.sock"],
])("%s=%s is a weak value", async (name, value) => {
  const facts = await examineFile(await render({ [name]: value }), record);
  expect(facts).toHaveProperty("settings.weakValues", { [name]: value });
  expect(facts).toHaveProperty("release.changedFields", []);
});

test.each(["", "[]", "{}", '{"docker_compose_file": "services: {}"}'])(
  "the file %j is unknown",
  async (file) => {
    expect(await examineFile(file, record)).toEqual({ unknown: expect.any(String) });
  },
);

test("the grace period for the chain is a fact of the file, and three days are no weakness", async () => {
  const examine = async (values: ClusterValues) => examineFile(await render(values), record);
  expect(await examine({})).toHaveProperty("settings.chainGraceMs", 3_600_000);
  const facts = await examine({ CHAIN_GRACE_MS: "259200000" });
  expect(facts).toHaveProperty("settings.chainGraceMs", 259_200_000);
  expect(facts).toHaveProperty("settings.weakValues", {});
  expect(facts).toHaveProperty("release.changedFields", []);
});

test("the settings say whether the measured file refuses an app on another OS", async () => {
  const examine = async (values: ClusterValues) => examineFile(await render(values), record);
  expect(await examine({})).toHaveProperty("settings.refusesAppOsMismatch", true);
  const facts = await examine({ APP_OS_MISMATCH: "report" });
  expect(facts).toHaveProperty("settings.refusesAppOsMismatch", false);
});

test("a damaged record of releases leaves the release unknown, and the settings are still read", async () => {
  const damaged = join(folder, "damaged.json");
  await writeFile(damaged, "{");
  expect(await examineFile(await render({}), damaged)).toMatchObject({
    release: { unknown: expect.stringContaining("damaged.json") },
    settings: { rpcQuorum: 2 },
  });
});
