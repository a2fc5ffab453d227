/** Replicas start, are replaced and end as requested, whatever else happens around them. */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readdir } from "node:fs/promises";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { openFront } from "../../../../scripts/optional/deployments/forward.ts";
import { program } from "../../../support/commandLine.ts";
import { docker } from "../../project.ts";
import {
  buildImage,
  listContainers,
  type Members,
  openMembers,
  patience,
  unique,
} from "./members.ts";

const health = { kind: "http", port: 8000, everyMs: 300 };
const web = unique("web");
let members: Members;
let image: string;
let unrelatedContainers: readonly string[];

const spec = (version: string) => ({
  image,
  replicas: 3,
  ports: [{ port: 8000 }],
  front: [{ port: 8000, at: members.frontPort }],
  env: { VERSION: version },
  health,
  resources: { cpu: 0.1, memoryMb: 32 },
});
const fetchText = async (url: string) => (await fetch(url)).text();
const frontUrl = () => `http://127.0.0.1:${members.frontPort}`;

beforeAll(async () => {
  const dockerfile = `FROM debian:bookworm-slim
    COPY server.pl /
    ENTRYPOINT ["env"]
    CMD ["perl", "/server.pl"]`;
  [members, image] = await Promise.all([openMembers(), buildImage(dockerfile)]);
  unrelatedContainers = await Promise.all([
    startUnrelatedContainer(`dstack-cluster.replica=${web}/1-0`),
    startUnrelatedContainer(
      "dstack-cluster.node=0123456789abcdef",
      `dstack-cluster.replica=${web}/2-0`,
    ),
    startUnrelatedContainer("dstack-cluster.node"),
  ]);
});

afterAll(async () => {
  if (unrelatedContainers) await docker(["rm", "--force", ...unrelatedContainers]);
  await members?.remove();
  if (image) await docker(["image", "rm", "--force", image]);
});

/** Starts another container whose labels and name are similar to those of replicas. */
async function startUnrelatedContainer(...labels: readonly string[]): Promise<string> {
  const named = ["--name", unique(`dstack-cluster-${web}`)];
  const args = labels.flatMap((label) => ["--label", label]);
  return (await docker(["run", "--detach", ...named, ...args, image, "sleep", "600"])).trim();
}

const replicas = async () =>
  (await listContainers(web)).filter(
    (id) => !unrelatedContainers.some((stranger) => stranger.startsWith(id)),
  );

/** The nodes to which these containers belong, according to their labels. */
async function getNodeLabels(containers: readonly string[]): Promise<readonly string[]> {
  const format = '{{index .Config.Labels "dstack-cluster.node"}}';
  return (await docker(["inspect", "--format", format, ...containers])).trim().split("\n");
}

test("three replicas of a locally built image respond on three members", async () => {
  await members.ask("POST", "/deploy", { name: web, ...spec("1") });
  const { urls, replicas: all } = await members.untilHealthy(web, 3);
  expect(new Set(all.map(({ member }) => member)).size).toBe(3);
  expect(await Promise.all(urls.map(fetchText))).toEqual(["1", "1", "1"]);
  const [node] = await getNodeLabels(await replicas());
  unrelatedContainers = [
    ...unrelatedContainers,
    await startUnrelatedContainer(`dstack-cluster.node=${node}`),
  ];
});

test("a replica without ports reaches another deployment by its name", async () => {
  // One member listens here, so some connections have to come out at the others.
  async function exits(): Promise<number> {
    await fetchText(frontUrl());
    const metrics = members.cluster.nodes.map(({ url }) => fetchText(`${url}/metrics`));
    const opened = /streams_total\{.*"exit",outcome="opened"/;
    return (await Promise.all(metrics)).filter((text) => opened.test(text)).length;
  }
  await expect.poll(exits, patience).toBe(2);
  const name = unique("caller");
  const connect = `until exec 3<>/dev/tcp/${web}.cluster/${members.frontPort}; do sleep 1; done`;
  const script = `${connect}; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3; exit $(tail -n 1 <&3)0`;
  const task = { command: ["bash", "-c", script], policy: { restart: "never" } };
  await members.ask("POST", "/deploy", { name, image, uses: [web], ...task });
  const exitCode = async () => (await members.show(name)).replicas[0]?.exitCode;
  await expect.poll(exitCode, patience).toBe(10);
  await members.ask("DELETE", `/api/v1/deployments/${name}`);
});

test("clients see no failed request while all replicas are replaced", async () => {
  let [isOver, urls] = [false, (await members.show(web)).urls];
  const pollUrls = async () => {
    while (!isOver) urls = (await members.show(web)).urls;
  };
  const front = await openFront(0, async () => urls);
  const { port } = front.address() as AddressInfo;
  const [versions, failures] = [new Set<string>(), [] as unknown[]];
  const callInLoop = async (stable?: string) => {
    for (let nth = 0; !isOver; nth += 1) {
      const url = stable ?? urls[nth % urls.length] ?? "";
      await fetchText(url).then(
        (version) => versions.add(version),
        (error: Error) => failures.push([url, error.cause ?? error]),
      );
    }
  };
  const clients = [pollUrls(), callInLoop(), callInLoop(), callInLoop(`http://127.0.0.1:${port}`)];
  clients.push(callInLoop(frontUrl()));
  await members.ask("PUT", `/api/v1/deployments/${web}`, spec("2"));
  await members.untilHealthy(web, 3);
  await expect.poll(() => versions.has("2")).toBe(true);
  isOver = true;
  await Promise.all(clients);
  front.close();
  expect(failures).toEqual([]);
});

test("a failing replica reports why, is restarted, and does not affect others", async () => {
  const before = await replicas();
  const name = unique("failing");
  const command = ["sh", "-c", "echo no database at db:5432 >&2; exit 3"];
  await members.ask("POST", "/deploy", { name, image, command, replicas: 2 });
  const fetchReplicas = async () => (await members.show(name)).replicas;
  await expect
    .poll(async () => (await fetchReplicas()).map(({ restarts }) => restarts >= 2), patience)
    .toEqual([true, true]);
  await expect
    .poll(async () => (await fetchReplicas()).map(({ reason }) => reason))
    .toEqual(Array(2).fill("it ended with 3: no database at db:5432"));
  expect((await replicas()).toSorted()).toEqual(before.toSorted());
  await members.ask("DELETE", `/api/v1/deployments/${name}`);
  await expect.poll(() => listContainers(name), patience).toEqual([]);
});

test("an unhealthy replica is restarted, and a completed task is not", async () => {
  const [unhealthy, done] = [unique("sick"), unique("done")];
  const check = { kind: "exec", command: ["false"], everyMs: 100, startMs: 0 };
  await members.ask("POST", "/deploy", { name: unhealthy, image, health: check });
  const policy = { restart: "on-failure" };
  await members.ask("POST", "/deploy", { name: done, image, command: ["true"], policy });
  await expect.poll(() => listContainers(unhealthy), patience).toHaveLength(1);
  const [first] = await listContainers(unhealthy);
  await expect
    .poll(async () => (await listContainers(unhealthy))[0] ?? first, patience)
    .not.toBe(first);
  expect((await members.show(done)).replicas).toMatchObject([
    { restarts: 0, state: "exited", exitCode: 0, reason: "it ended with 0" },
  ]);
  for (const name of [unhealthy, done]) await members.ask("DELETE", `/api/v1/deployments/${name}`);
});

test("a killed member's replica is replaced, and no extra copy runs when it returns", async () => {
  const { cluster } = members;
  await cluster.kill(2, "SIGKILL");
  const isLost = async () => (await members.show(web)).replicas.map(({ state }) => state);
  await expect.poll(isLost, patience).toContain("lost");
  await expect.poll(async () => (await members.show(web)).healthy, patience).toBe(3);
  // On one machine, another member takes the front over if the lost one had it.
  await expect.poll(() => fetchText(frontUrl()), patience).toBe("2");
  await cluster.restart(2);
  await cluster.waitUntilServing(60_000);
  const { urls } = await members.untilHealthy(web, 3);
  await expect.poll(async () => (await replicas()).length, patience).toBe(3);
  expect(await Promise.all(urls.map(fetchText))).toEqual(["2", "2", "2"]);
});

test("a removed deployment leaves nothing behind, and unrelated containers are untouched", async () => {
  const nodes = await getNodeLabels(await replicas());
  await members.ask("DELETE", `/api/v1/deployments/${web}`);
  await expect.poll(replicas, patience).toEqual([]);
  const folders = members.cluster.nodes.map(({ dataDir }) => join(dataDir, "services/deployments"));
  const left = () => Promise.all(folders.map((folder) => readdir(folder).catch(() => [])));
  await expect.poll(async () => (await left()).flat(), patience).toEqual([]);
  for (const node of nodes) {
    const label = `label=dstack-cluster.node=${node}`;
    const networks = () => docker(["network", "ls", "--quiet", "--filter", label]);
    await expect.poll(networks, patience).toBe("");
  }
  const running = (await docker(["ps", "--no-trunc", "--format", "{{.ID}}"])).split("\n");
  expect(running).toEqual(expect.arrayContaining([...unrelatedContainers]));
});

test("a deployment's entrypoint overrides the image's, and programs can be executed only in the folders that allow it", async () => {
  const name = unique("task");
  const script = "for d in /tmp /data /opt/lib; do cp /bin/true $d; $d/true 2>&-; echo $d $?; done";
  await members.ask("POST", "/deploy", {
    name,
    // Its own entrypoint would refuse these arguments.
    image,
    entrypoint: ["bash"],
    command: ["-c", script],
    writable: ["/data"],
    executable: ["/opt/lib"],
    policy: { restart: "never" },
  });
  await expect.poll(async () => (await members.show(name)).replicas[0]?.exitCode, patience).toBe(0);
  const [container = ""] = await listContainers(name);
  expect(await docker(["logs", container])).toBe("/tmp 126\n/data 126\n/opt/lib 0\n");
});

const commandLine = (...args: readonly string[]) => [
  program,
  ...args,
  "--url",
  members.cluster.nodes[0]?.url ?? "",
  "--data-dir",
  members.dataDir,
];

/** @returns its output and errors, whatever its exit code */
async function cli(args: readonly string[], input = ""): Promise<string> {
  const running = promisify(execFile)(process.execPath, commandLine(...args));
  running.child.stdin?.end(input);
  const { stdout, stderr } = await running.catch((error) => error);
  return `${stderr}${stdout}`;
}

test("a Compose service keeps its volume through update, rollback and removal, until the volume is deleted", async () => {
  const name = unique("db");
  // It takes a second to end, and only then writes its last line.
  const script =
    'trap "sleep 1; echo end >> /data/log; exit" TERM; echo $$VERSION >> /data/log; echo has $$(cat /data/log); sleep 600 & wait';
  const file = (VERSION: string) => {
    const service = {
      image,
      command: ["sh", "-c", script],
      environment: { VERSION },
      volumes: [{ type: "volume", source: "data", target: "/data" }],
      stop_grace_period: VERSION === "b" ? "0s" : "30s",
      cpus: 0.1,
    };
    return JSON.stringify({ services: { [name]: service }, volumes: { data: null } });
  };
  const volumes = async () =>
    (await docker(["volume", "ls", "--quiet", "--filter", `name=${name}`]))
      .split("\n")
      .filter(Boolean);
  expect(await cli(["run", "--file", "-"], file("a"))).toContain("healthy: 1 of 1");
  const follower = spawn(process.execPath, commandLine("deployment", "logs", name, "--follow"));
  onTestFinished(() => void follower.kill());
  const followerEnded = once(follower, "close");
  let followed = "";
  for (const stream of [follower.stdout, follower.stderr]) {
    stream.on("data", (data) => {
      followed += data;
    });
  }
  await expect.poll(() => followed, patience).toContain("| has a\n");

  expect(await cli(["run", "--file", "-"], file("b"))).toContain(
    '+ sealedComposeEnv: "sealed anew"',
  );
  expect(await cli(["deployment", "rollback", name, "--to", "1"])).toContain("healthy: 1 of 1");
  await expect
    .poll(() => followed.match(/has.*/g), patience)
    .toEqual(["has a", "has a end b", "has a end b a"]);
  expect(await cli(["deployment", "stats", name])).toMatch(/[\d.]+ of 0\.1 +[\d.]+ of 256/);
  expect(await cli(["deployment", "members"])).toMatch(
    new RegExp(`CPUs.*${name} [\\d-]+: healthy`),
  );

  expect(await cli(["deployment", "remove", name])).toContain("Its volumes stay");
  expect(await followerEnded).toEqual([0, null]);
  expect(followed).toMatch(/^(?:[\d-]+ \| .*\n)+$/);
  expect(await volumes()).toHaveLength(1);
  expect(await cli(["deployment", "remove", name, "--volumes"])).toContain("Removed: data-");
  expect(await volumes()).toEqual([]);
});
