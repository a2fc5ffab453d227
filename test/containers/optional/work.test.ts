/** Jobs in real containers: what they must not do, and that no container is left. */
import { randomUUID } from "node:crypto";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { type Description, description } from "../../../node/src/optional/jobs/schema.ts";
import type { Env } from "../../../node/src/services/sealedEnv.ts";
import {
  createContainerProgram,
  removeLeftContainers,
  requireDocker,
} from "../../../scripts/optional/jobs/worker/container.ts";
import { openFolders, removeLeftFolders } from "../../../scripts/optional/jobs/worker/folders.ts";
import { createPauseControl } from "../../../scripts/optional/jobs/worker/pauseControl.ts";
import { docker } from "../project.ts";

const memoryMb = 64;
const { signal } = new AbortController();
let image = "";

/** Builds an image that declares volumes on disk, writable for all. */
beforeAll(async () => {
  const context = await mkdtemp(join(tmpdir(), "cluster-"));
  const dockerfile = `FROM debian:bookworm-slim
    RUN mkdir -m 777 "/of, its own"
    VOLUME ["/of, its own", "/tmp"]
    CMD ["sleep", "600"]`;
  await writeFile(join(context, "Dockerfile"), dockerfile);
  image = (await docker(["build", "--quiet", context])).trim();
  await rm(context, { recursive: true });
  return () => docker(["image", "rm", "--force", image]);
});

type JobOverrides = Partial<Omit<Description, "env">> & { readonly env?: Env };

/** @param script a shell script; without one, the image's own command runs */
async function prepareJob(script?: string, { env = {}, ...overrides }: JobOverrides = {}) {
  const owner = `test-${randomUUID()}`;
  const command = script === undefined ? [] : ["sh", "-c", script];
  const requirements = { cpu: 1, memoryMb };
  const jobSpec = { kind: "docker", image, command, requirements, deadline: 1, ...overrides };
  const { remove, ...folders } = await openFolders(owner);
  onTestFinished(remove);
  await writeFile(join(folders.folder, "inputs", "text"), "one two  three\nfour");
  const task = { name: owner, description: description.parse(jobSpec), env, ...folders };
  const start = () => createContainerProgram(owner).start(task, signal);
  return { owner, output: folders.output, start };
}

async function runJob(script: string, overrides?: JobOverrides) {
  const { start } = await prepareJob(script, overrides);
  return await (await start()).ended;
}

const listContainers = (owner: string) =>
  docker(["ps", "--all", "--quiet", "--filter", `name=${owner}`]);

test("a job reads its inputs, and writes its result", async () => {
  const { start, output } = await prepareJob("wc -w < /inputs/text | tee /output/words");
  expect(await (await start()).ended).toEqual({ exitCode: 0, output: "4\n" });
  expect(await readFile(join(output, "words"), "utf8")).toBe("4\n");
});

test("the local Docker engine is accepted, and a job may run a program that it copies into /tmp", async () => {
  await requireDocker();
  const outcome = await runJob("cp /bin/echo /tmp/own && /tmp/own ran");
  expect(outcome).toEqual({ exitCode: 0, output: "ran\n" });
});

/** Attempts by their goal. All of them have to fail. */
const attempts = {
  network: "grep -v -e lo: -e '|' /proc/net/dev",
  root: "touch /new || touch /etc/new || touch /var/tmp/new",
  inputs: "touch /inputs/new || rm -f /inputs/text",
  disk: "df /of* | grep -v -e ^tmpfs -e ^Filesystem",
  capabilities: "grep ^Cap /proc/self/status | grep -v 0000000000000000",
  privileges: "grep NoNewPrivs:.0 /proc/self/status",
  namespaces: "unshare --user true",
  devices: "mknod /output/disk b 8 0",
  processes: "(for each in $(seq 300); do sleep 60 & done)",
};

test("a job cannot access anything outside its container", async () => {
  const lines = Object.entries(attempts).map(
    ([goal, attempt]) => `if ${attempt}; then echo "won: ${goal}"; fi`,
  );
  const { exitCode, output } = await runJob([...lines, "echo over"].join("\n"));
  expect([exitCode, output]).toEqual([0, expect.stringContaining("over")]);
  expect(output).not.toContain("won");
});

test.each([
  ["in process memory", "exec tail /dev/zero"],
  ["in its output folder", "exec dd if=/dev/zero of=/output/file bs=1M count=200"],
  [
    "in deleted files that are still open",
    "exec 3> /output/file; rm /output/file; exec dd if=/dev/zero bs=1M count=200 >&3",
  ],
  ["in its image's folder", "cd /of*; exec dd if=/dev/zero of=file bs=1M count=200"],
])("a job that exceeds its memory limit is killed: %s", async (_, attempt) => {
  const { exitCode, output } = await runJob(attempt);
  expect([exitCode, output]).toEqual([137, expect.stringContaining(`more than ${memoryMb} MB`)]);
});

test("a job's variables go to the container, and do not configure docker", async () => {
  const env = { DOCKER_HOST: "tcp://elsewhere", LD_AUDIT: "", text: " a=b #c " };
  const { output } = await runJob("env", { env });
  for (const [name, value] of Object.entries(env)) expect(output).toContain(`${name}=${value}\n`);
});

test.each([{ "a\nHOME": "" }, { "#a": "" }, { "": "a" }, { a: "b\nHOME" }])(
  "a variable that docker would misread is refused: %j",
  async (env) => {
    const { start } = await prepareJob("exit 0", { env });
    await expect(start()).rejects.toThrow("docker does not accept the variable");
  },
);

test("a job's container pauses, even if that was requested before its start, and resumes", async () => {
  const { owner, start } = await prepareJob();
  const running = await start();
  onTestFinished(() => running.stop());
  const readState = () => docker(["ps", "--filter", `name=${owner}`, "--format", "{{.State}}"]);
  const control = createPauseControl(() => undefined);
  onTestFinished(control.end);
  control.request("owner", true);
  control.begin(running, 1);
  await expect.poll(control.cpu).toBe(0);
  expect(await readState()).toContain("paused");
  await expect(running.pause(true)).resolves.toBeUndefined();
  control.request("owner", false);
  await expect.poll(control.cpu).toBe(1);
  expect(await readState()).toContain("running");
});

test("a job stopped before its container exists leaves no container", async () => {
  const { owner, start } = await prepareJob();
  const running = await start();
  await running.stop();
  expect((await running.ended).exitCode).toBeGreaterThan(0);
  expect(await listContainers(owner)).toBe("");
});

test("a restarted worker removes only its own leftover containers and folders", async () => {
  const [mine, other] = [
    await prepareJob("mkdir -m 0 /output/closed; sleep 600"),
    await prepareJob(),
  ];
  const running = [await mine.start(), await other.start()];
  onTestFinished(async () => void (await running[1]?.stop()));
  for (const { owner } of [mine, other]) {
    await expect.poll(() => listContainers(owner), { timeout: 60_000 }).not.toBe("");
  }
  await removeLeftContainers(mine.owner);
  await removeLeftFolders(mine.owner);
  expect((await running[0]?.ended)?.exitCode).toBe(137);
  expect(await listContainers(mine.owner)).toBe("");
  await expect(readdir(mine.output)).rejects.toThrow("ENOENT");
  expect(await listContainers(other.owner)).not.toBe("");
  expect(await readdir(other.output)).toEqual([]);
});

test("a missing image given by id is not pulled", async () => {
  const { start } = await prepareJob("true", { image: `sha256:${"0".repeat(64)}` });
  await expect(start()).rejects.toThrow("this machine has no image sha256:0000");
});
