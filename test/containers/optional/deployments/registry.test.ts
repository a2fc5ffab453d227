/** Images from Debian's registry program. Replicas run the image that a tag named first, and evidence shows this. */

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { buildReservationMs, findBasePort } from "../../../../scripts/clusterAccess/ports.ts";
import { tryCli } from "../../../support/commandLine.ts";
import { docker } from "../../project.ts";

const registryProgram = "docker-registry";
const hasRegistry = spawnSync(registryProgram, ["--version"]).status === 0;

/** Only a shell and its libraries, so that little has to be pushed. */
const dockerfile = `FROM debian:bookworm-slim AS whole
  RUN mkdir -p /small/bin && cp /bin/sh /bin/sleep /small/bin && \
    cp --parents --dereference $(ldd /bin/sh /bin/sleep | grep -o '/lib[^ ]*' | sort -u) /small
  FROM scratch
  COPY --from=whole /small /
  ARG VERSION
  ENV VERSION=$VERSION
  CMD ["sh", "-c", "echo this is $VERSION; exec sleep 3600"]`;

let folder = "";
let image = "";
/** The cluster's own. With Intel's root, the default would be Intel's service. */
let pccs = "";
/** The same image at a registry that requires a password. */
let locked = "";
const registries: ChildProcess[] = [];
/** In the format of `htpasswd -B`. */
const password = "ann:$2b$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a";

type CommandResult = {
  readonly code: number;
  // biome-ignore lint/suspicious/noExplicitAny: tests say by what they expect of it what it is
  readonly document: any;
};

/** Runs a command of `dstack-cluster` like a person. */
async function run(...args: readonly string[]): Promise<CommandResult> {
  const command = [...args, "--data-dir", join(folder, "cluster"), "--json"];
  const logins = { LOGIN: "ann:secret", WRONG: "ann:guess" };
  const { code, stdout } = await tryCli(command, {
    ...logins,
    DOCKER_SOCKET: "/var/run/docker.sock",
  });
  return { code, document: JSON.parse(stdout) };
}

/** Pushes an image, and removes it from this machine. @returns its digest in the registry */
async function push(version: string): Promise<string> {
  await docker(["build", "--quiet", "--tag", image, "--build-arg", `VERSION=${version}`, folder]);
  const [, digest = ""] = /digest: (sha256:[0-9a-f]{64})/.exec(await docker(["push", image])) ?? [];
  await docker(["image", "rm", "--force", image]);
  return digest;
}

/** Starts a registry. All share the same images. */
async function startRegistry(port: number, more: object = {}): Promise<void> {
  const file = join(folder, `${port}.json`);
  const storage = { filesystem: { rootdirectory: join(folder, "images") } };
  const settings = { version: 0.1, storage, http: { addr: `127.0.0.1:${port}` }, ...more };
  await writeFile(file, JSON.stringify(settings));
  registries.push(spawn(registryProgram, ["serve", file], { stdio: "ignore" }));
}

beforeAll(async () => {
  if (!hasRegistry) return;
  folder = await mkdtemp(join(tmpdir(), "registry-"));
  const basePort = await findBasePort(3, buildReservationMs);
  [image, locked] = [
    `127.0.0.1:${basePort + 1}/shop/web:1`,
    `127.0.0.1:${basePort + 2}/shop/web:1`,
  ];
  await writeFile(join(folder, "Dockerfile"), dockerfile);
  await writeFile(join(folder, ".dockerignore"), "*");
  await writeFile(join(folder, "passwords"), password);
  await startRegistry(basePort + 1);
  const htpasswd = { realm: "shop", path: join(folder, "passwords") };
  await startRegistry(basePort + 2, { auth: { htpasswd } });
  const started = ["start", "--nodes", "1", "--detach", "--base-port", `${basePort}`];
  const { code, document } = await run(...started);
  expect(code).toBe(0);
  pccs = document.pccs;
});

afterAll(async () => {
  if (!hasRegistry) return;
  await run("stop");
  for (const registry of registries) {
    registry.kill();
    await once(registry, "exit");
  }
  const names = [image, locked].map((each) => each.replace(/:1$/, ""));
  const left = await Promise.all(names.map((name) => docker(["images", "--quiet", name])));
  for (const id of new Set(left.join("").split("\n").filter(Boolean))) {
    await docker(["image", "rm", "--force", id]);
  }
  await rm(folder, { recursive: true });
});

test.skipIf(!hasRegistry)("replicas keep a tag's digest until the next `run`", async () => {
  const name = image.replace(/:1$/, "");
  const [first, logs] = [await push("one"), ["deployment", "logs", "web"]];
  const deployed = await run("run", image);
  expect(deployed).toMatchObject({
    code: 0,
    document: { image: `${name}@${first}`, healthy: 1 },
  });
  expect((await run(...logs)).document.logs).toContain("this is one");

  const second = await push("two");
  expect(second).not.toBe(first);
  const scaled = await run("deployment", "scale", "web", "2");
  expect(scaled).toMatchObject({ code: 0, document: { image: `${name}@${first}`, healthy: 2 } });
  expect((await run(...logs)).document.logs.match(/this is \w+/g)).toEqual(
    Array(2).fill("this is one"),
  );

  const evidence = ["deployment", "evidence", "web", "--root", "dev"];
  const { code, document } = await run(...evidence);
  const proven = `2 of 2 run ${name}@${first} with the requested settings`;
  expect([code, document.steps.at(-1).detail]).toEqual([0, proven]);
  expect((await run(...evidence.slice(0, 3), "--pccs", pccs)).document.holds).toBe(false);

  expect(await run("run", image)).toMatchObject({
    code: 0,
    document: { image: `${name}@${second}` },
  });
  expect((await run(...logs)).document.logs).toContain("this is two");
});

// `run` waits 15 s for a member that might know the tag. These tests wait together.
const together = test.skipIf(!hasRegistry).concurrent;

async function expectRefusal(words: RegExp, ...args: readonly string[]): Promise<void> {
  const { code, document } = await run("run", ...args);
  expect([code, document.error]).toEqual([1, expect.stringMatching(words)]);
}

together("what a registry does not have is said in its own words", async () => {
  const name = image.replace(/:1$/, "");
  const missing = `${name}@sha256:${"0".repeat(64)}`;
  await Promise.all([
    expectRefusal(/exited, .*(unknown|not found)/, missing, "--name", "missing"),
    expectRefusal(/unknown|not found/, `${name}:none`, "--name", "untagged"),
  ]);
  expect(await run("deployment", "remove", "missing")).toMatchObject({ code: 0 });
});

together("a registry that wants a password gets it by the members alone", async () => {
  await push("guarded");
  const args = [locked, "--name", "guarded", "--registry-auth"];
  await Promise.all([
    expectRefusal(/auth/, locked, "--name", "anonymous"),
    expectRefusal(/auth/, ...args, "WRONG"),
  ]);
  const { code, document } = await run("run", ...args, "LOGIN");
  expect([code, document.healthy]).toEqual([0, 1]);
  expect((await run("deployment", "logs", "guarded")).document.logs).toContain("this is guarded");
  expect(JSON.stringify(document)).not.toMatch(/secret|ann/);
});
