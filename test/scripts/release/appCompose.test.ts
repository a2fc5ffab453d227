import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { variableNames } from "../../../node/src/config/config.ts";
import { hostSettableVariables } from "../../../node/src/config/hostVariables.ts";
import {
  buildTemplate,
  findValueProblems,
  renderAppCompose,
} from "../../../scripts/release/appCompose.ts";
import { findUnpinnedInputs } from "../../../scripts/release/composeHash.ts";
import { findForeignFields } from "../../../scripts/release/foreignFields.ts";

const root = join(import.meta.dirname, "../../..");
const image = `ghcr.io/x/y@sha256:${"ab".repeat(32)}`;
const composeFile = await readFile(join(root, "compose/dstack.yaml"), "utf8");
const bytes = (text: string) => new TextEncoder().encode(text);
const template = buildTemplate(composeFile, image);
const cluster = {
  RPC_URLS: "https://eth.example/v2/{key},https://other.example/",
  CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
};

type AppCompose = {
  readonly docker_compose_file: string;
  readonly allowed_envs: readonly string[];
};
const read = (file: string) => JSON.parse(file) as AppCompose;

test("the template contains the node's whole compose file, with its image by digest", () => {
  const [before, after] = composeFile.split(/\$\{NODE_IMAGE[^}]*\}/);
  expect(read(template).docker_compose_file).toBe(`${before}${image}${after}`);
  expect(findUnpinnedInputs(bytes(template))).toEqual([]);
});

test("allowed_envs has exactly the host's variables, in their declared order", () => {
  expect(read(template).allowed_envs).toEqual(hostSettableVariables);
});

test("a template's bytes depend only on the compose file and the image", () => {
  const file = buildTemplate(`a: \${A:-1}\nimage: \${NODE_IMAGE:?x}\nb: \${B} \${A}\n`, image);
  expect(file).toBe(`{
  "manifest_version": 2,
  "name": "dstack-cluster",
  "runner": "docker-compose",
  "docker_compose_file": "a: \${A:-1}\\nimage: ${image}\\nb: \${B} \${A}\\n",
  "kms_enabled": true,
  "gateway_enabled": true,
  "local_key_provider_enabled": false,
  "key_provider_id": "",
  "public_logs": false,
  "public_sysinfo": false,
  "public_tcbinfo": true,
  "allowed_envs": [
    "A",
    "B"
  ],
  "no_instance_id": false,
  "secure_time": true
}
`);
});

test.each<readonly [string, number]>([
  ["image: x", 0],
  [`image: \${NODE_IMAGES}`, 0],
  [`image: \${NODE_IMAGE}\nb: \${NODE_IMAGE:?}`, 2],
])("a compose file that does not name the image once is refused", (text, count) => {
  const message = `the compose file names \${NODE_IMAGE} ${count} times; expected once`;
  expect(() => buildTemplate(text, image)).toThrow(message);
});

test("a cluster's app-compose.json equals its release's template, except for the configured values", () => {
  const values = { ...cluster, PCCS_URL: `https://pccs.example/"$A\${B}'` };
  const file = renderAppCompose(bytes(template), values);
  const readEnvironment = (text: string) =>
    parse(read(text).docker_compose_file).services.node.environment as Record<string, string>;
  // Compose reads `$$` as a plain dollar sign.
  const PCCS_URL = values.PCCS_URL.replaceAll("$", "$$$$");
  expect(readEnvironment(file)).toEqual({ ...readEnvironment(template), ...values, PCCS_URL });
  expect({ ...read(file), docker_compose_file: "" }).toEqual({
    ...read(template),
    docker_compose_file: "",
  });
  expect(findUnpinnedInputs(bytes(file))).toEqual([]);
});

test("the engine's socket is mounted for nodes that run deployments, and for no others", () => {
  const readVolumes = (values: Readonly<Record<string, string>>): readonly string[] => {
    const { docker_compose_file: text } = read(renderAppCompose(bytes(template), values));
    return parse(text).services.node.volumes;
  };
  const socket = "/var/run/docker.sock";
  expect(readVolumes({ ...cluster, DOCKER_SOCKET: "" })).toEqual(readVolumes(cluster));
  expect(readVolumes(cluster).join()).not.toContain(socket);
  expect(readVolumes({ ...cluster, DOCKER_SOCKET: socket })).toContain(`${socket}:${socket}`);
});

test("the load balancer ports of deployments (FRONT_PORTS) are published", () => {
  const file = renderAppCompose(bytes(template), { ...cluster, FRONT_PORTS: "9000-9009" });
  const { ports } = parse(read(file).docker_compose_file).services.node;
  expect(ports).toEqual(["8080:8080", "8181:8181", "9000-9009:9000-9009"]);
});

test("app-compose.json does not depend on the order of the values, or on whether a default is given explicitly", () => {
  const { RPC_URLS, CONTRACT_ADDRESS } = cluster;
  const others = { COLD_START: "all", CONTRACT_ADDRESS, RPC_QUORUM: "", RPC_URLS };
  expect(renderAppCompose(bytes(template), others)).toBe(
    renderAppCompose(bytes(template), cluster),
  );
});

test("a value is refused if a node would refuse it, or if its variable cannot be set for the whole cluster", () => {
  expect(findValueProblems(cluster)).toEqual([]);
  expect(
    findValueProblems({ RPC_URLS: "http://chain", DURABILITY: "often", COLDSTART: "all" }),
  ).toEqual([
    "CONTRACT_ADDRESS: not set; expected an address, 0x and 40 hex digits",
    'DURABILITY: expected fsync or none, got "often"',
    "RPC_URLS: entry 1 is plain http to another machine; expected https, or RPC_PLAINTEXT=allowed",
    "COLDSTART: unknown variable; did you mean COLD_START?",
  ]);
  expect(findValueProblems({ ...cluster, ENDPOINT: "https://a", DATA_DIR: "/x" })).toEqual([
    "ENDPOINT: differs for each member; expected it in the member's .env file, or exported before `deploy`",
    "DATA_DIR: fixed by the rest of the compose file",
  ]);
});

test("every variable is in the release's file, or is refused with a reason", () => {
  const settable = variableNames.filter((name) => {
    const isRefused = findValueProblems({ ...cluster, [name]: "" }).some((one) =>
      /differs for each member;|fixed by/.test(one),
    );
    return !isRefused;
  });
  for (const name of settable) renderAppCompose(bytes(template), { [name]: "x" });
  expect(() => renderAppCompose(bytes(template), { OTHER: "x" })).toThrow(
    "the release's compose file has no OTHER",
  );
});

test("quotas and the container's memory limit are included in the measured compose file", () => {
  const readNodeService = (values: Record<string, string>) => {
    expect(findValueProblems({ ...cluster, ...values })).toEqual([]);
    const file = read(renderAppCompose(bytes(template), { ...cluster, ...values }));
    expect(file.allowed_envs).toEqual(hostSettableVariables);
    return parse(file.docker_compose_file).services.node;
  };
  const quotas = { STORE_MEMORY_QUOTA: "300MiB", STORE_DISK_QUOTA: "4GB" };
  expect(readNodeService({ ...quotas, NODE_MEMORY_LIMIT: "1.5g" })).toMatchObject({
    mem_limit: 1_536 * 2 ** 20,
    environment: quotas,
  });
  expect(readNodeService({ NODE_MEMORY_LIMIT: "" })).not.toHaveProperty("mem_limit");
});

test.each([
  [{ NODE_MEMORY_LIMIT: "2048" }, "NODE_MEMORY_LIMIT: expected a size of at least 1024MiB"],
  [{ NODE_MEMORY_LIMIT: "much" }, "NODE_MEMORY_LIMIT: expected a size"],
  [{ NODE_MEMORY_LIMIT: "2g", STORE_MEMORY_QUOTA: "1g" }, "expected at most 448MiB, got 1024MiB"],
])("memory settings with which no node would run are refused: %j", (values, problem) => {
  expect(findValueProblems({ ...cluster, ...values })).toEqual([expect.stringContaining(problem)]);
});

const render = (values: Readonly<Record<string, string>>, from = template) =>
  read(renderAppCompose(bytes(from), { ...cluster, ...values })).docker_compose_file;

test.each([
  ["ROOT_PASSWORD", /^ROOT_PASSWORD is empty, .* ROOT_PASSWORD=off/],
  ["TLS", /^TLS is empty, .* TLS=attested, or TLS=off/],
])("an empty %s is refused, with the ways out", (name, message) => {
  expect(() => render({ [name]: "" })).toThrow(message);
});

test("an empty value is refused only where the release's default is not the node's", () => {
  expect(render({ SNAPSHOT_EVERY: "", ANCHOR_EVERY_MS: "" })).toContain('SNAPSHOT_EVERY: ""');
  const other = buildTemplate(composeFile.replace('EVERY: "20000"', 'EVERY: "300"'), image);
  expect(() => render({ SNAPSHOT_EVERY: "" }, other)).toThrow(
    "pass SNAPSHOT_EVERY=300, or another",
  );
});

test("ROOT_PASSWORD=off gives the file that an empty value gave", () => {
  expect(findValueProblems({ ...cluster, ROOT_PASSWORD: "off" })).toEqual([]);
  expect(render({ ROOT_PASSWORD: "off" })).toBe(
    render({}).replace('ROOT_PASSWORD: "none"', 'ROOT_PASSWORD: ""'),
  );
});

test("no field of a release's own file counts as foreign", () => {
  const values = {
    ...cluster,
    PROXY_PROTOCOL_FROM: "10.0.0.0/8",
    HEALTH_FILE: "/run/health/status",
  };
  expect(findForeignFields(read(renderAppCompose(bytes(template), values)))).toEqual([]);
});
