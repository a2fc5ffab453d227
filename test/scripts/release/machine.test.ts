/** Further services go into the measured compose file, and nothing that a host could choose goes with them. */
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { parse } from "yaml";
import { hostSettableVariables } from "../../../node/src/config/hostVariables.ts";
import { chooseDeployment } from "../../../scripts/deploy/chooseDeployment.ts";
import { parseDeployOptions } from "../../../scripts/deploy/cli.ts";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import {
  type Deployment,
  readDeployment,
  writeDeployment,
} from "../../../scripts/deploymentState/deployment.ts";
import { buildAppCompose } from "../../../scripts/deploymentState/files.ts";
import { main as appCompose } from "../../../scripts/release/appComposeMain.ts";
import { findUnpinnedInputs } from "../../../scripts/release/composeHash.ts";
import { readFurtherServices } from "../../../scripts/release/furtherServices.ts";
import { renderReleaseAppCompose } from "../../../scripts/release/machine.ts";
import { readReleases, writeReleases } from "../../../scripts/release/records.ts";
import { sharedFolder } from "../../support/folders.ts";
import { digest } from "./samples.ts";

const image = `x/database@${digest}`;
const contract = `0x${"5f".repeat(20)}` as const;
const values = { RPC_URLS: "https://a.example", CONTRACT_ADDRESS: contract };
const member = await readFile("compose/postgres/member.yaml", "utf8");
const postgres = member.replace("dstack-cluster:local-postgres", image);
const folder = sharedFolder();
let record: string;

beforeAll(async () => {
  record = await recordPlaceholderRelease(folder, "1.0.0");
});

async function writeServicesFile(text: string): Promise<string> {
  const file = join(folder, "further.yaml");
  await writeFile(file, text);
  return file;
}

async function renderWithServices(text: string, others = {}, from = record): Promise<string> {
  const further = readFurtherServices(await writeServicesFile(text));
  return renderReleaseAppCompose(
    { record: from, release: "1.0.0" },
    { ...values, ...others },
    further,
  );
}

const readComposeFile = (text: string): string => JSON.parse(text).docker_compose_file;
/** Leaves the hash out of the services' names. */
const parseCompose = (text: string) => parse(readComposeFile(text).replaceAll(/-\w{16}"/g, '"'));
const listServices = (text: string) => Object.keys(parse(readComposeFile(text)).services);
const serviceWith = (fields: string) => `services: { a: { image: "${image}", ${fields} } }`;

test("PostgreSQL's services share the node's network, and give the host no further variables", async () => {
  const text = await renderWithServices(postgres);
  expect(findUnpinnedInputs(Buffer.from(text))).toEqual([]);
  expect(JSON.parse(text).allowed_envs).toEqual(hostSettableVariables);
  const { services, volumes } = parseCompose(text);
  const { machine, ...others } = services;
  expect(Object.keys(others)).toEqual(["node", "connect", "database", "primary"]);
  for (const service of Object.values(others)) {
    expect(service).toMatchObject({ network_mode: "service:machine" });
    expect(service).not.toHaveProperty("ports");
  }
  expect(machine.ports).toEqual(["8080:8080", "8181:8181"]);
  expect(machine.command[2]).toContain("127.77.0.$$slot database$$slot.cluster");
  expect(Object.keys(volumes)).toEqual(["data", "keys", "member", "database", "secrets"]);
  expect(others.connect.image).toBe((await readReleases(record))[0]?.connect?.image);

  const alone = await renderReleaseAppCompose({ record, release: "1.0.0" }, values, undefined);
  expect(others.node.environment).toEqual({
    ...parseCompose(alone).services.node.environment,
    SHARED_PORTS: "database:5432,database:8008",
    SHARED_PORTS_FILE: "/run/member/member.env",
  });
});

test("no service keeps its name when the release, a value or another service changes", async () => {
  const otherRecord = join(folder, "other.json");
  const releases = await readReleases(record);
  const connect = { image: `x/connect@${digest}`, imageId: null };
  await writeReleases(
    otherRecord,
    releases.map((release) => ({ ...release, connect })),
  );
  const renderAlone = (others = {}) =>
    renderReleaseAppCompose({ record, release: "1.0.0" }, { ...values, ...others }, undefined);
  const names = [
    await renderAlone(),
    await renderAlone({ COLD_START: "majority" }),
    await renderWithServices(postgres),
    await renderWithServices(postgres, { COLD_START: "majority" }),
    await renderWithServices(postgres, {}, otherRecord),
    await renderWithServices(postgres.replace("256m", "512m")),
  ].flatMap(listServices);
  expect(new Set(names).size).toBe(2 + 4 * 5);
});

test("services refer to each other by their hashed names, and their plain names still resolve", async () => {
  const b = `b: { image: "${image}", pid: "service:a", depends_on: { a: { condition: service_started } } }`;
  const text = await renderWithServices(
    `services: { a: { image: "${image}", depends_on: [node] }, ${b} }`,
  );
  const [machine = "", node = "", a = ""] = listServices(text);
  expect(node).toMatch(/^node-[0-9a-f]{16}$/);
  expect(Object.values(parse(readComposeFile(text)).services)).toMatchObject([
    {
      networks: { default: { aliases: ["machine"] } },
      extra_hosts: ["node:127.0.0.1", "a:127.0.0.1", "b:127.0.0.1"],
    },
    { network_mode: `service:${machine}`, environment: { MEASURED_SERVICE: node } },
    { depends_on: [node] },
    { pid: `service:${a}`, depends_on: { [a]: { condition: "service_started" } } },
  ]);
});

test("the local Compose file has the same machine service and shared ports that CVMs get", async () => {
  const { machine, node } = parseCompose(await renderWithServices(postgres)).services;
  const local = parse(await readFile("compose/postgres.yaml", "utf8"), { logLevel: "silent" });
  const { image: _, ports: __, networks: _networks, extra_hosts: _hosts, ...same } = machine;
  expect(local["x-machine"]).toMatchObject(same);
  const { ROOT_PASSWORD: ___, ...environment } = local["x-node-environment"];
  expect(node.environment).toMatchObject(environment);
});

test("an added service's ports are published by the machine service, and its escapes and octal values are preserved", async () => {
  const fields = `ports: ["443:8443"], command: "echo $$HOME", configs: [{ source: c, mode: 0440 }]`;
  const text = `name: mine\n${serviceWith(fields)}\nconfigs: { c: { content: no } }`;
  const { services, configs } = parseCompose(await renderWithServices(text));
  expect(services.machine.ports).toEqual(["8080:8080", "8181:8181", "443:8443"]);
  expect(services.a).toMatchObject({ command: "echo $$HOME", configs: [{ mode: 0o440 }] });
  expect(configs).toEqual({ c: { content: "no" } });
});

test("deploy keeps added services and settings until they are changed, and app-compose produces the same bytes", async () => {
  const dir = join(folder, "deployment");
  async function deploy(...args: readonly string[]) {
    const options = parseDeployOptions(["--rpc", "http://127.0.0.1:8545", ...args]);
    const decided: Deployment = chooseDeployment(await readDeployment(dir), options, 1);
    await writeDeployment(dir, decided);
    return (await buildAppCompose(record, { ...decided, contract })).text;
  }
  const urls = `RPC_URLS=${values.RPC_URLS}`;
  const alone = await deploy("--kms", contract, "--release", "1.0.0", "--no-gateway", urls);
  const file = await writeServicesFile(postgres);
  const first = await deploy("--with", file);
  const output = join(folder, "app-compose.json");
  const pathArgs = ["--record", record, "--output", output, "--with", file];
  await appCompose([
    "--no-gateway",
    ...pathArgs,
    "--release",
    "1.0.0",
    urls,
    `CONTRACT_ADDRESS=${contract}`,
  ]);
  expect(await readFile(output, "utf8")).toBe(first);

  await rm(file);
  expect(await deploy()).toBe(first);
  expect(await deploy("--no-with")).toBe(alone);
  expect(await deploy()).toBe(alone);

  expect(JSON.parse(alone)).toMatchObject({ public_logs: false, gateway_enabled: false });
  await deploy("--public-logs", "--gateway", "gateway.example");
  expect(JSON.parse(await deploy())).toMatchObject({ public_logs: true, gateway_enabled: true });
  expect(await deploy("--no-public-logs", "--no-gateway")).toBe(alone);
});

test.each<readonly [text: string, problem: string]>([
  ["", "expected a compose file in UTF-8, with services"],
  ["services: [", "at line 1"],
  ["services: {}", "services: expected at least one"],
  [member, "services.database.image: dstack-cluster:local-postgres may change"],
  ["services: { a: { build: . } }", "services.a.image: expected name@sha256:…"],
  [`services: { a: { image: "$R/a@${digest}" } }`, "may change"],
  [`services: { node: { image: "${image}" } }`, "services.node: reserved for the node"],
  [`${serviceWith("")}\nvolumes: { keys: }`, "volumes.keys: reserved for the node"],
  [`${serviceWith("")}\ninclude: [other.yaml]`, '"include"'],
  [`${serviceWith("")}\nconfigs: { c: { file: c.txt } }`, "configs.c.content: expected the text"],
  [`${serviceWith("")}\nconfigs: { c: { content: $A } }`, "configs.c.content: the host would"],
  [serviceWith("environment: { A: $LOG_LEVEL }"), "a.environment.A: the host would fill in"],
  [serviceWith("environment: { A: }"), "a.environment.A: the host would choose it"],
  [serviceWith("environment: [A]"), "a.environment.A: the host would choose it"],
  [serviceWith("environment: { A: 12345678901234567890 }"), "would be rounded"],
  [serviceWith("env_file: .env"), "a.env_file: the compose hash would not cover it"],
  [serviceWith("networks: [back]"), "a.networks: all services share"],
  [serviceWith("volumes: ['./a:/a']"), "a.volumes: ./a is not in a CVM"],
  [serviceWith("volumes: [{ type: volume, source: keys, target: /a }]"), "keys is unknown"],
  [serviceWith("volumes: [/a]"), "a.volumes: every upgrade would empty /a;"],
  [serviceWith("volumes: [{ type: volume, target: /a }]"), "every upgrade would empty /a;"],
  [serviceWith("volumes: !override []"), "!override"],
  [serviceWith("depends_on: [b]"), "there is no service b"],
  [
    serviceWith(`depends_on: [b] }, b: { image: "b@${digest}", pid: "service:a"`),
    "services.a: it depends on itself",
  ],
  [
    serviceWith(`container_name: db }, b: { image: "b@${digest}", container_name: db`),
    "container_name: db is used twice",
  ],
  [serviceWith("pid: 'service:b'"), "a.pid: there is no service b"],
  [serviceWith("ipc: 'service:b'"), "a.ipc: there is no service b"],
  [serviceWith("external_links: [b]"), "a.external_links: all services share"],
  [
    serviceWith("post_start: [{ command: a, environment: [RPC_KEYS] }]"),
    "RPC_KEYS: the host would",
  ],
  [serviceWith("ports: ['8090:80']"), "8090 belongs to dstack's guest agent"],
  [serviceWith("ports: ['90:80/tcp', { published: 90, target: 81 }]"), "90 is published twice"],
  [
    `{ services: { a: { image: "a@${digest}" } }, volumes: { b: { external: true } } }`,
    "volumes.b.external",
  ],
  [serviceWith("ports: ['80:8080']"), "a.ports: 8080 is the node's"],
  [serviceWith("ports: ['0.0.0.0:8100-8199:9100-9199/tcp']"), "a.ports: 8181 is the node's"],
  [serviceWith("ports: [{ published: 8080, target: 80 }]"), "a.ports: 8080 is the node's"],
  [serviceWith("enviroment: { A: b }"), "services.a: Compose does not know enviroment"],
  [serviceWith("healthcheck: { intervall: 5s }"), "a.healthcheck: Compose does not know intervall"],
  [serviceWith("healthcheck: { interval: '5' }"), "a.healthcheck.interval: expected a duration"],
  [serviceWith("ports: [{ taget: 80 }]"), "a.ports.0: Compose does not know taget"],
  [serviceWith("depends_on: { node: { condition: up } }"), "a.depends_on.node.condition"],
  [
    serviceWith("command: [sleep, 5]"),
    "a.command: expected a text, or a list of texts; put a number",
  ],
  [serviceWith("restart: never"), 'a.restart: expected "no"'],
  [serviceWith("configs: [c]"), "a.configs: c is unknown"],
  [serviceWith("label_file: labels"), "a.label_file: the compose hash would not cover it"],
  [
    `${serviceWith("")}\nvolumes: { v: { drivr: local } }`,
    "volumes.v: Compose does not know drivr",
  ],
  [serviceWith("environment: { A: 1_000_000 }"), "line 1: Compose and other programs read 1_000"],
  [serviceWith("x-shared-ports: [0]"), "a.x-shared-ports.0"],
  [serviceWith("x-shared-ports: [8080]"), "the node listens there"],
  [serviceWith("x-shared-ports: [1]").replace("a:", "A_:"), "with x-shared-ports, SHARED_PORTS"],
])("the invalid file of added services number %# is refused", async (text, problem) => {
  await expect(renderWithServices(text)).rejects.toThrow(problem);
});

test("ports that Docker can publish together are accepted", async () => {
  const ports = ["90:80", "90:80/tcp", "90:81/udp", "91:8090", "8090", "92-93:80", "92-93:81"];
  const bound = ["127.0.0.1:94:80", "127.0.0.2:94:81", "127.0.0.1::80", "127.0.0.1::81"];
  const text = serviceWith(`pid: "service:node", ports: ${JSON.stringify([...ports, ...bound])}`);
  expect(await renderWithServices(text)).toContain("91:8090");
});

test("only the node gets the engine's socket, and no service may impersonate the node", async () => {
  const engine = { DOCKER_SOCKET: "/var/run/docker.sock" };
  const { node, ...others } = parseCompose(await renderWithServices(postgres, engine)).services;
  expect(node.volumes).toContain("/var/run/docker.sock:/var/run/docker.sock");
  expect(JSON.stringify(others)).not.toContain("docker.sock");
  const twin = serviceWith("environment: [DOCKER_SOCKET=/a]");
  await expect(renderWithServices(twin, engine)).rejects.toThrow(
    "finds its own container by this variable",
  );
});

test("added services are refused with a release that has no `connect` image", async () => {
  const earlier = join(folder, "earlier.json");
  const releases = await readReleases(record);
  await writeReleases(
    earlier,
    releases.map(({ connect: _, ...release }) => release),
  );
  await expect(renderWithServices(postgres, {}, earlier)).rejects.toThrow(
    "has no image of connect",
  );
});
