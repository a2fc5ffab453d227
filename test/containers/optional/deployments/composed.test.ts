/** Nodes that are containers themselves, as in a CVM. Their workloads run beside them, on the same engine. */
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { buildReservationMs, findBasePort } from "../../../../scripts/clusterAccess/ports.ts";
import { docker, openProject, type Project } from "../../project.ts";
import { listContainers, tagLocally, unique } from "./members.ts";

type Deployment = {
  /** URLs of the healthy replicas. */
  readonly urls: readonly string[];
  readonly replicas: readonly { readonly id: string; readonly exitCode: number | null }[];
};

const patience = { timeout: 180_000, interval: 500 };
/** Returns what its member's socket returns. */
const program = `
  const http = require("node:http");
  const member = { socketPath: "/run/dstack-cluster/member.sock", path: "/" };
  http.createServer((_, response) => {
    http.get(member, (said) => said.pipe(response)).on("error", () => response.destroy());
  }).listen(8000);`;
const server = {
  image: await tagLocally("node:24-bookworm-slim"),
  command: ["node", "--eval", program],
  ports: [{ port: 8_000 }],
  resources: { cpu: 0.1 },
  health: { kind: "http", port: 8_000, everyMs: 500, timeoutMs: 10_000 },
};

let project: Project;
/** On the engine's bridge, which only this machine and its containers reach. */
let front: { readonly host: string; readonly at: number };
const [web, single, caller] = [unique("web"), unique("single"), unique("caller")];
const [shop, fixed] = [unique("shop"), unique("fixed")];

beforeAll(async () => {
  const format = "{{(index .IPAM.Config 0).Gateway}}";
  const host = (await docker(["network", "inspect", "bridge", "--format", format])).trim();
  front = { host, at: await findBasePort(1, buildReservationMs) };
  vi.stubEnv("FRONT_HOST", front.host);
  vi.stubEnv("FRONT_PORTS", `${front.at}`);
  project = await openProject("compose/workloads.yaml", "compose/fronts.yaml");
  await project.compose("up", "--build", "--wait");
});

afterAll(async () => {
  await project.remove();
  vi.unstubAllEnvs();
});

test("replicas of containerized nodes are health-checked, are reachable by clients, and can reach their members", async () => {
  await deploy({ ...server, name: web, replicas: 3, front: [{ port: 8_000, at: front.at }] });
  await expect.poll(async () => (await fetchDeployment(web)).urls.length, patience).toBe(3);
  const { urls, replicas } = await fetchDeployment(web);
  for (const url of urls) expect(new URL(url).hostname).toBe("127.0.0.1");
  const responses = urls.map(async (url) => (await fetch(url)).json());
  const bodies = (await Promise.all(responses)) as readonly { readonly replica: string }[];
  expect(bodies.map(({ replica }) => replica).toSorted()).toEqual(
    replicas.map(({ id }) => id).toSorted(),
  );
});

test("the load balancer of a containerized node reaches all replicas, for clients and for other replicas", async () => {
  const reached = new Set<string>();
  async function reach(): Promise<number> {
    const request = { headers: { connection: "close" } };
    const response = await fetch(`http://${front.host}:${front.at}`, request);
    return reached.add(((await response.json()) as { readonly replica: string }).replica).size;
  }
  await expect.poll(reach, patience).toBe(3);
  const script = `exec 3<>/dev/tcp/${web}.cluster/${front.at}; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3; grep ${web} <&3`;
  const task = { command: ["bash", "-c", script], policy: { restart: "on-failure" } };
  await deploy({ image: server.image, name: caller, uses: [web], ...task });
  await expect
    .poll(async () => (await fetchDeployment(caller)).replicas[0]?.exitCode, patience)
    .toBe(0);
});

test("containerized nodes mount a deployment's files, and connect a project's services by name", async () => {
  const toService = (service: string) => ({
    image: server.image,
    name: `${shop}-${service}`,
    project: { name: shop, service },
    hostNames: [service],
    resources: server.resources,
  });
  const files = [{ kind: "file", path: "/srv/server.js", content: program }];
  await deploy({ ...toService("api"), command: ["node", "/srv/server.js"], files });
  const script = `exec 3<>/dev/tcp/api/8000 && printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3 && grep ${shop}-api <&3`;
  await deploy({
    ...toService("client"),
    command: ["bash", "-c", `until (${script}); do sleep 0.2; done`],
    policy: { restart: "never" },
  });
  await expect
    .poll(async () => (await fetchDeployment(`${shop}-client`)).replicas[0]?.exitCode, patience)
    .toBe(0);
});

test("a replica with a published port is updated, although the nodes share one engine", async () => {
  const published = front.at + 1;
  const readReplica = async () => {
    const response = await fetch(`http://127.0.0.1:${published}`).catch(() => null);
    return response?.json().catch(() => null);
  };
  await deploy({ ...server, name: fixed, ports: [{ port: 8_000, published }] });
  await expect.poll(async () => (await fetchDeployment(fixed)).urls.length, patience).toBe(1);
  const [old] = (await fetchDeployment(fixed)).replicas;
  await deploy({ name: fixed, image: server.image, env: { VERSION: "2" } });
  await expect
    .poll(readReplica, patience)
    .toMatchObject({ replica: expect.not.stringMatching(`^${old?.id}$`) });
});

test("the guard process stops an at-most-once replica that has lost its node, and then exits", async () => {
  const policy = { atMostOnce: true };
  const status = await fetch(`${project.urls[0]}/status`);
  const { node } = (await status.json()) as { readonly node: { readonly wallet: string } };
  await deploy({ ...server, name: single, policy, constraints: { members: [node.wallet] } });
  await expect.poll(async () => (await fetchDeployment(single)).urls.length, patience).toBe(1);
  expect(await guards()).toHaveLength(1);
  const format = '{{.Name}} of "{{index .Config.Labels "com.docker.compose.project"}}"';
  const guard = await docker(["inspect", "--format", format, ...(await guards())]);
  expect(guard).toMatch(/^\/dstack-cluster-guard-\w+ of ""/);

  const container = await project.containerOf("node1");
  await docker(["kill", container]);
  expect(await listContainers(single)).toHaveLength(1);
  await expect.poll(() => listContainers(single), patience).toEqual([]);
  await expect.poll(guards, patience).toEqual([]);
  await docker(["start", container]);
  await expect.poll(async () => (await fetchDeployment(single)).urls.length, patience).toBe(1);
});

test("removed deployments leave no containers", async () => {
  for (const name of [web, single, caller, fixed, `${shop}-api`, `${shop}-client`]) {
    const remove = async () => (await fetch(getDeploymentUrl(name), { method: "DELETE" })).status;
    await expect.poll(remove, patience).toBe(404);
    await expect.poll(() => listContainers(name), patience).toEqual([]);
  }
  const filter = ["--quiet", "--filter", `name=${shop}`];
  await expect.poll(() => docker(["ps", "--all", ...filter]), patience).toBe("");
  await expect.poll(() => docker(["network", "ls", ...filter]), patience).toBe("");
});

/** The URL at a node that is never killed. */
const getDeploymentUrl = (name: string): string => `${project.urls[1]}/api/v1/deployments/${name}`;

async function deploy(spec: object): Promise<void> {
  const headers = { "content-type": "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify(spec) };
  const postDeploy = async () => (await fetch(`${project.urls[1]}/deploy`, request)).status;
  await expect.poll(postDeploy, patience).toBe(200);
}

async function fetchDeployment(name: string): Promise<Deployment> {
  return (await (await fetch(getDeploymentUrl(name))).json()) as Deployment;
}

/** The ids of the guards' containers. */
async function guards(): Promise<readonly string[]> {
  const filters = ["label=dstack-cluster.guard", `ancestor=${project.image}`];
  const args = filters.flatMap((filter) => ["--filter", filter]);
  const ids = await docker(["ps", "--all", "--quiet", ...args]);
  return ids.split("\n").filter((id) => id !== "");
}
