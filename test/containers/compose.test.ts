import { execFile } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { leaderSeenBy } from "../support/clients.ts";
import { type CommandResult, program, runCli } from "../support/commandLine.ts";
import { sharedFolder } from "../support/folders.ts";
import { docker, openProject, type Project } from "./project.ts";

const services = ["node1", "node2", "node3"] as const;
const folder = sharedFolder();
let project: Project;
let value = 0;

beforeAll(async () => {
  project = await openProject();
  await project.compose("build");
  await project.composeWith({ DOCKER_CONFIG: writeProxyConfig() }, "up", "--wait");
});

/** The user's own configuration of Docker, with a company's proxy that nobody can reach. @returns its folder */
function writeProxyConfig(): string {
  const { DOCKER_CONFIG: own = join(homedir(), ".docker") } = process.env;
  const copy = join(folder, "docker");
  const [ownFile, names] = [join(own, "config.json"), existsSync(own) ? readdirSync(own) : []];
  mkdirSync(copy);
  for (const name of names)
    if (name !== "config.json") symlinkSync(join(own, name), join(copy, name));
  const config = existsSync(ownFile) ? JSON.parse(readFileSync(ownFile, "utf8")) : {};
  const proxies = { default: { httpProxy: "http://127.0.0.1:9", noProxy: "localhost" } };
  writeFileSync(join(copy, "config.json"), JSON.stringify({ ...config, proxies }));
  return copy;
}

afterAll(async () => {
  await project.remove();
});

test("`up --wait` returns once the ready message is printed, with the published ports", async () => {
  const message = await project.compose("logs", "ready");
  expect(message).toContain(`curl -X POST ${project.urls[0]}/increment`);
  expect(message).toContain(`curl ${project.urls[1]}/status`);
});

test("the story shows each node's key, quote and token, and the first leader", async () => {
  await expect.poll(readStory).toMatch(/node\d is the first leader/);
  const story = await readStory();
  for (const node of services) {
    const steps = ["derived its key", "got its attestation quote", "registered with membership"];
    expect(story).toMatch(new RegExp(steps.map((step) => `${node}: ${step}`).join(".*"), "s"));
  }
});

test("the services that `up` shows print no JSON and no error", async () => {
  const config = JSON.parse(await project.compose("config", "--format", "json"));
  const shown = Object.keys(config.services).filter(
    (name) => config.services[name].attach !== false,
  );
  expect(shown).toContain("story");
  expect(await project.compose("logs", ...shown)).not.toMatch(/"level"|error/i);
});

// An overloaded machine may rightly cause other warnings.
test("the nodes' logs are JSON, and have no warning about a peer that was still registering", async () => {
  // Compose 2.26 begins each line with a terminal's escape sequence, even in a pipe.
  const logs = await project.compose("logs", "--no-log-prefix", ...services);
  const lines = stripVTControlCharacters(logs).trim().split("\n");
  const entries = lines.map((line) => JSON.parse(line));
  expect(entries.filter(({ event }) => event === "registered")).toHaveLength(3);
  expect(
    entries.filter(({ level, reason }) => level === "warn" && reason === "not-a-member"),
  ).toEqual([]);
});

test("the chain of a project with other ports is published on a free port of 127.0.0.1", async () => {
  const address = (await project.compose("port", "chain", "8545")).trim();
  expect(address).toMatch(/^127\.0\.0\.1:85[2-4]\d$/);
  const chainId = await createRpcEndpoint(`http://${address}`, 0, 60_000).call("eth_chainId", []);
  expect(Number(chainId)).toBe(31_337);
});

test("the cluster has started although Docker gave its containers a proxy", async () => {
  expect(await project.compose("exec", "chain", "printenv", "HTTP_PROXY")).toContain("127.0.0.1:9");
});

test("a container of the project can reach every address in etcd's member list", async () => {
  const script = `const post = (url) => fetch(url, { method: "POST" }).then((response) => response.json());
    const { members } = await post("http://node2:8080/v3/cluster/member/list");
    for (const { clientURLs: [url] } of members) console.log(url, (await fetch(url + "/version")).status);`;
  const output = await project.compose(
    "exec",
    "ready",
    "node",
    "--input-type=module",
    "-e",
    script,
  );
  expect(output.trim().split("\n").sort()).toEqual(
    services.map((name) => `http://${name}:8080 200`),
  );
});

test("the nodes follow the job book, the deployment book and the governance", async () => {
  const read = async (path: string) => (await fetch(`${project.urls[0]}${path}`)).json();
  for (const name of ["jobbook", "deploymentbook", "governor"]) {
    expect(await read(`/api/v1/events/sources/${name}`)).toHaveProperty("address");
  }
  expect(await read("/api/tokenomics/stats")).toMatchObject({ supply: expect.any(String) });
});

test("each node's token has the name of its service", async () => {
  for (const [position, url] of project.urls.entries()) {
    const status = await (await fetch(`${url}/status`)).json();
    expect(status).toMatchObject({ node: { name: services[position] } });
  }
});

// Their exit code reports the health of one moment, which may be that of an election.
test.each(["status", "doctor"])("%s finds the project, and shows every node", async (command) => {
  const { stdout, stderr } = await runInProject([command]);
  expect(stderr).toBe(`Using Compose project ${project.name}\n`);
  for (const service of services) expect(stdout).toContain(service);
});

test.each([
  ["store", "save", "keys.jsonl"],
  ["deployment", "list"],
  ["governance", "list"],
])("%s finds the Compose project, and reports that once", async (...args) => {
  const { stderr } = await succeedInProject(args);
  expect(stderr).toBe(`Using Compose project ${project.name}\n`);
});

test("a job is funded on the Compose project's chain, and a worker completes it", async () => {
  const job = [
    "--module",
    resolve("scripts/commands/demo/words.wasm"),
    "--input",
    resolve("LICENSE"),
  ];
  await succeedInProject(["job", "post", ...job, "--reward", "1"]);
  const work = ["work", "--wasm", "--jobs", "1"];
  expect((await succeedInProject(work)).stdout).toContain("1 job completed");
});

test("a proposal on the Compose project's chain reaches the nodes", async () => {
  const governance = (...args: readonly string[]) =>
    succeedInProject(["governance", ...args, "--yes"]);
  await governance("stake", "100000");
  await governance("propose", "SUSPECT_AFTER_MS=3000", "--why", "a slow network");
  const proposals = async () =>
    (await fetch(`${project.urls[0]}/api/v1/governance/proposals`)).text();
  await expect.poll(proposals).toContain("a slow network");
});

test("on a Compose project, join, leave and stop explain what to do instead", async () => {
  for (const args of [["join"], ["leave", "2"]]) {
    const { code, stderr } = await runInProject(args);
    expect(stderr).toMatch(/does not work on a Compose cluster.*`npm start`/);
    expect(code).toBe(1);
  }
  const { stdout } = await succeedInProject(["stop"]);
  expect(stdout).toContain(`docker compose -p ${project.name} down`);
});

test("an explicit data directory never selects the Compose project", async () => {
  const { stderr } = await runInProject(["store", "save", "-", "--data-dir", folder]);
  expect(stderr).toContain(`there is no cluster in ${folder}`);
});

test("every node of a Compose cluster accepts increments", async () => {
  for (const url of project.urls) await increment(url);
});

test("the responses that the README fetches with curl end in a newline", async () => {
  const read = async (path: string, init?: RequestInit) =>
    (await fetch(`${project.urls[0]}${path}`, init)).text();
  const repeated = { method: "POST", headers: { "idempotency-key": `count-${value}` } };
  await expect.poll(() => read("/increment", repeated)).toMatch(/\}\n$/);
  expect(await read("/status")).toMatch(/\}\n$/);
});

test("the members verify from the host, against the simulator's root", async () => {
  const nowhere = ["--data-dir", join(tmpdir(), "no-cluster-here")];
  const args = ["verify", "--root", "dev", "--json", ...nowhere];
  const verify = (name: string) => runCli(args, { COMPOSE_PROJECT_NAME: name });
  await expect(verify("another")).rejects.toThrow("COMPOSE_PROJECT_NAME");
  const { stdout } = await verify(project.name);
  expect(JSON.parse(stdout)).toMatchObject({ verified: true, passing: 3 });
});

test("the cluster survives the loss of the leader's container, and `up` restores it", async () => {
  const leader = await findLeader(project.urls[0] ?? "");
  await docker(["kill", await project.containerOf(services[leader] ?? "")]);

  const survivors = project.urls.filter((_, position) => position !== leader);
  for (const url of survivors) await increment(url);
  expect(survivors).toContain(project.urls[await findLeader(survivors[0] ?? "")]);

  const { code, stdout } = await runInProject(["doctor"]);
  expect(stdout).toContain(`not running: ${services[leader]} (exited)`);
  expect(code).toBe(1);

  await project.compose("up", "--wait");
  for (const url of project.urls) await increment(url);

  const killed = services[leader];
  const steps = [
    "suspecting the leader",
    `voted no confidence in ${killed}`,
    "is the new leader",
    `${killed}: has rejoined`,
  ];
  await expect.poll(readStory).toMatch(new RegExp(steps.join(".*"), "s"));
});

test("the cluster keeps its counter after its containers are removed, even with root-owned files", async () => {
  await project.compose("down");
  const disk = ["--volume", `${project.name}_node1:/data`, "--user", "0", "--network", "none"];
  await docker(["run", "--rm", ...disk, project.image, "chown", "-R", "0:0", "/data"]);
  await project.compose("up", "--wait");
  for (const url of project.urls) await increment(url);
  expect(await project.compose("logs", "set-up")).toContain("found on chain");
  expect(await project.compose("logs", "ready")).toContain("The cluster is ready");
  await expect.poll(readStory).toContain("is the leader again");
  expect(await readStory()).not.toMatch(/registered with|first leader/);
});

test("the containers run as non-root, are read-only, and contain no tools", async () => {
  const confined = async (service: string, command: string) =>
    (await project.compose("exec", "-T", service, "sh", "-c", command)).trim();
  for (const service of [...services, "simulator", "chain"]) {
    expect(await confined(service, "id -u")).toBe("1000");
    expect(await confined(service, "touch /x 2>/dev/null || echo refused")).toBe("refused");
  }
  expect(await confined("node1", "ls node_modules")).not.toMatch(/^(node|vitest|viem)$/m);
});

test("the measured image contains the node, and no simulator", async () => {
  const list =
    "ls; ls node_modules node_modules/@peculiar; find / -name 'simulator*' -not -path '/proc/*' 2>/dev/null || true";
  const files = (await project.compose("exec", "-T", "node1", "sh", "-c", list)).split("\n");
  expect(files.slice(0, 3)).toEqual(["node", "node_modules", "package.json"]);
  for (const foreign of ["commander", "x509", "reflect-metadata"]) {
    expect(files).not.toContain(foreign);
  }
  expect(files.filter((path) => path.includes("simulator"))).toEqual([]);
});

test("ports are published only on the loopback interface", async () => {
  for (const service of ["chain", "simulator", ...services]) {
    const container = await project.containerOf(service);
    const published = await docker([
      "inspect",
      "--format",
      "{{json .NetworkSettings.Ports}}",
      container,
    ]);
    for (const binding of hostBindings(published)) expect(binding.HostIp).toBe("127.0.0.1");
  }
});

test("a node exits cleanly on SIGTERM", async () => {
  const container = await project.containerOf("node3");
  await docker(["stop", "--time", "20", container]);
  expect((await docker(["inspect", "--format", "{{.State.ExitCode}}", container])).trim()).toBe(
    "0",
  );
});

test("the story shows why a node fails before it listens", async () => {
  await project.composeWith(
    { STORE_MEMORY_QUOTA: "banana" },
    "up",
    "--detach",
    "--no-deps",
    "node3",
  );
  await expect.poll(readStory).toMatch(/node3: error: exited with code 2.*STORE_MEMORY_QUOTA/s);
});

function readStory(): Promise<string> {
  return project.compose("logs", "--no-log-prefix", "story");
}

/** Runs a command in a folder without a data directory or a deployment, which would come before Compose. */
function runInProject(args: readonly string[]): Promise<CommandResult> {
  const options = { cwd: folder, env: { ...process.env, COMPOSE_PROJECT_NAME: project.name } };
  return new Promise((done) => {
    execFile(process.execPath, [resolve(program), ...args], options, (error, stdout, stderr) =>
      done({ code: error === null ? 0 : Number(error.code), stdout, stderr }),
    );
  });
}

async function succeedInProject(args: readonly string[]): Promise<CommandResult> {
  const ended = await runInProject(args);
  expect(ended.code, ended.stdout + ended.stderr).toBe(0);
  return ended;
}

/** Each result must be one more than the last, whichever node is called: no call is lost or counted twice. */
async function increment(url: string): Promise<void> {
  const key = `count-${value + 1}`;
  await expect
    .poll(() => incrementOnce(url, key), { timeout: 30_000, interval: 200 })
    .toBe(value + 1);
  value += 1;
}

async function incrementOnce(url: string, key: string): Promise<unknown> {
  const headers = { "idempotency-key": key };
  const response = await fetch(`${url}/increment`, { method: "POST", headers }).catch(() => null);
  if (response === null) return null;
  const body = (await response.json()) as { value?: number };
  return body.value;
}

/** Position of the leader. */
async function findLeader(url: string): Promise<number> {
  return project.urls.indexOf(await leaderSeenBy(url));
}

type Binding = { readonly HostIp: string };

function hostBindings(ports: string): readonly Binding[] {
  const parsed = JSON.parse(ports) as Record<string, readonly Binding[] | null>;
  return Object.values(parsed).flatMap((bindings) => bindings ?? []);
}
