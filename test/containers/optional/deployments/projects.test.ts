/** Compose files as people write them, run with the command line on three members. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { shellWords } from "../../../../scripts/lib/shellWord.ts";
import { program } from "../../../support/commandLine.ts";
import { docker } from "../../project.ts";
import {
  buildImage,
  type DeploymentView,
  type Members,
  openMembers,
  patience,
  unique,
} from "./members.ts";

const names = { shop: unique("shop"), blog: unique("blog"), queue: unique("queue") };
type Project = keyof typeof names;

let members: Members;
const builtImages: string[] = [];

beforeAll(async () => {
  members = await openMembers();
});

afterAll(async () => {
  const withVolumes = await members.ask<{ deployment: string }[]>("GET", "/api/v1/volumes");
  await Promise.all(
    withVolumes.map(({ deployment }) => cli(["deployment", "remove", deployment, "--volumes"])),
  );
  await members.remove();
  if (builtImages.length > 0) await docker(["image", "rm", ...builtImages]);
});

test("three projects are built as `run` advises, stay apart, and survive a killed member", async () => {
  await Promise.all([build("shop"), build("blog"), build("queue")]);
  // On the empty cluster, each member gets one of shop's services.
  const shop = await run("shop");
  expect(shop.output).toMatch(/Passed over: container_name, expose, labels\..*limited to 256 MB/s);
  const results = [shop, ...(await Promise.all([run("blog"), run("queue")]))];
  for (const { code, output } of results) expect(code, output).toBe(0);

  expect(await request("shop", "proxy", "POST", "/cart")).toBe("shop\ncart\n");
  expect(await request("blog", "app", "POST", "/post")).toBe("post\n");
  expect(await request("queue", "worker", "GET", "/")).toBe("migrated\n");
  const shown = await cli(["deployment", "show", `${names.blog}/db`, "--json"]);
  expect(shown.output).toContain("/run/secrets/password");
  expect(shown.output).not.toMatch(new RegExp(`password-of-blog|${btoa("password-of-blo")}`));

  const position = await killMemberWithoutVolumes();
  await Promise.all([
    ...["proxy", "app", "cache"].map((service) => untilMoved(`${names.shop}-${service}`, 1)),
    untilMoved(`${names.blog}-app`, 3),
    untilMoved(`${names.queue}-worker`, 3),
  ]);
  await expect.poll(() => request("shop", "proxy", "GET", "/"), patience).toMatch(/^shop\n/);
  await expect.poll(() => request("blog", "app", "GET", "/"), patience).toBe("post\n");

  await members.cluster.restart(position);
  const { generation } = await members.show(`${names.shop}-proxy`);
  const [blog, queue, update] = await Promise.all([
    run("blog"),
    run("queue"),
    run("shop", { VERSION: "2" }),
  ]);
  expect(update.code, update.output).toBe(0);
  expect((await members.untilHealthy(`${names.shop}-proxy`, 1)).generation).toBeGreaterThan(
    generation,
  );
  await expect.poll(() => request("shop", "proxy", "GET", "/"), patience).toMatch(/^shop\n/);
  expect(blog.output.match(/has these settings already/g)).toHaveLength(2);
  expect(queue.output).toContain(`${names.queue}-migrate is done`);
  await expect.poll(() => request("queue", "worker", "GET", "/"), patience).toBe("migrated\n");
});

test("service_healthy rests on the image's own check, so a client of an unhealthy service does not start", async () => {
  const name = unique("sick");
  const image = await buildImage(
    'FROM debian:bookworm-slim\nHEALTHCHECK --interval=200ms CMD false\nCMD ["sleep", "600"]',
  );
  const file = `
    services:
      store: { image: "${image}", cpus: 0.1 }
      client: { image: "${image}", depends_on: { store: { condition: service_healthy } } }`;
  const { code, output } = await cli(["run", "--file", "-"], {
    input: file,
    env: { COMPOSE_PROJECT_NAME: name },
  });
  expect([code, output]).toEqual([1, expect.stringContaining("it is unhealthy")]);
  expect(output).toContain(`Not updated: ${name}-client.`);
});

test("`run` names a VOLUME folder whose files are hidden, and a Compose service sees them", async () => {
  const name = unique("seeded");
  const image = await buildImage(
    'FROM debian:bookworm-slim\nRUN mkdir /app && echo seeded > /app/settings\nVOLUME /app\nCMD ["cat", "/app/settings"]',
  );
  const alone = await cli(["run", image, "--name", name, "--restart", "never", "--cpu", "0.1"]);
  expect([alone.code, alone.output]).toEqual([1, expect.stringContaining("image's files in /app")]);
  const input = `services: { app: { image: "${image}", cpus: 0.1 } }`;
  const env = { COMPOSE_PROJECT_NAME: name };
  expect((await cli(["run", "--file", "-"], { input, env })).code).toBe(0);
  const readLogs = async () => (await cli(["deployment", "logs", `${name}/app`])).output;
  await expect.poll(readLogs, patience).toMatch(/^seeded$/m);
});

test("`run` deploys the image that a tag names now", async () => {
  const name = unique("tag");
  // No registry listens there, so the members find the tag on their own machine.
  const tag = `127.0.0.1:${members.frontPort}/${name}:latest`;
  builtImages.push(tag);
  for (const version of ["one", "two"]) {
    const image = await buildImage(`FROM debian:bookworm-slim\nCMD ["echo", "${version}"]`);
    await docker(["tag", image, tag]);
    const { code, output } = await cli(["run", tag, "--restart", "never", "--cpu", "0.1"]);
    expect([code, output]).toEqual([0, expect.stringContaining(`which is ${image}`)]);
    expect((await cli(["deployment", "logs", name])).output).toContain(version);
  }
});

async function cli(args: readonly string[], { input = "", env = {} } = {}) {
  const running = promisify(execFile)(process.execPath, [program, ...args], {
    env: { ...process.env, DSTACK_CLUSTER_DATA_DIR: members.dataDir, ...env },
  });
  running.child.stdin?.end(input);
  const { code = 0, stdout, stderr } = await running.catch((error) => error);
  return { code, output: `${stderr}${stdout}` };
}

function run(project: Project, variables: object = {}) {
  const file = join(import.meta.dirname, "projects", project, "compose.yaml");
  const env = {
    COMPOSE_PROJECT_NAME: names[project],
    PROXY_PORT: String(members.frontPort + 1),
    APP_PORT: String(members.frontPort + 2),
    CACHE_PORT: String(members.frontPort + 3),
    ...variables,
  };
  return cli(["run", "--file", file], { env });
}

/** Runs the first of the two commands that `run` asks for. */
async function build(project: Project): Promise<void> {
  const { output } = await run(project);
  const [, command = ""] = /two commands first:\n +docker (.*)\n.* push /.exec(output) ?? [];
  const words = shellWords(command) ?? [];
  expect(words, output).toContain("build");
  const [compose = "", ...rest] = words;
  await docker([compose, "--project-name", names[project], ...rest]);
  const services = words.slice(words.indexOf("build") + 1);
  builtImages.push(...services.map((service) => `${names[project]}-${service}`));
}

/** @returns the response's text; null unless its status is 200 */
async function request(project: Project, service: string, method: string, path: string) {
  const { urls } = await members.show(`${names[project]}-${service}`);
  const url = new URL(path, urls[0]);
  // A replica without a health check counts as healthy before it listens. A GET waits for that, so no POST is repeated.
  const isServing = async () => (await fetch(url).catch(() => null))?.ok;
  await expect.poll(isServing, patience).toBe(true);
  const response = await fetch(url, { method });
  return response.ok ? response.text() : null;
}

const killed = new Set<string>();

/**
 * Ends a node and its replicas, as if its machine had failed. Shop's replica is left running, as after `fault kill`, so
 * that it holds the port that its replacement needs.
 * @returns the node's position
 */
async function killMemberWithoutVolumes(): Promise<number> {
  const volumes = await members.ask<{ member: string }[]>("GET", "/api/v1/volumes");
  const deployments = await members.ask<DeploymentView[]>("GET", "/api/v1/deployments");
  const replicas = deployments.flatMap((deployment) => deployment.replicas);
  const victim = replicas.find(({ member }) => volumes.every((each) => each.member !== member));
  const position = members.cluster.nodes.findIndex(({ url }) => url === victim?.endpoint);
  await members.cluster.kill(position, "SIGKILL");
  for (const { deployment, id, member } of replicas) {
    if (member !== victim?.member) continue;
    killed.add(`${deployment}/${id}`);
    if (deployment.startsWith(names.shop)) continue;
    const filter = `label=dstack-cluster.replica=${deployment}/${id}`;
    const container = (await docker(["ps", "--quiet", "--filter", filter])).trim();
    if (container !== "") await docker(["kill", container]);
  }
  expect(killed.size).toBeGreaterThanOrEqual(2);
  return position;
}

async function untilMoved(name: string, count: number): Promise<void> {
  const countHealthy = async () =>
    (await members.show(name)).replicas.filter(
      ({ id, state }) => state === "healthy" && !killed.has(`${name}/${id}`),
    ).length;
  await expect.poll(countHealthy, patience).toBe(count);
}
