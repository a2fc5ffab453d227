/** Releases a service from the folder that `new` creates, with a real engine, skopeo and a registry, and runs its image. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { buildReservationMs, findBasePort } from "../../scripts/clusterAccess/ports.ts";
import type { Release } from "../../scripts/release/records.ts";
import { program, runCli } from "../support/commandLine.ts";
import { sharedFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";
import { commitAll, gitIdentity } from "../support/serviceProject.ts";
import { docker, openProject } from "./project.ts";

const hasPrograms = ["docker-registry", "skopeo"].every(
  (name) => spawnSync(name, ["--version"]).status === 0,
);
const folder = sharedFolder();
const project = join(folder, "shop");
const buildMs = 900_000;

async function run(script: string, cwd = project): Promise<string> {
  const env = { ...process.env, ...gitIdentity };
  return (await promisify(execFile)("bash", ["-ec", script], { cwd, env })).stdout;
}

/** Installs a package whose install script writes the file `built`. */
async function addPackage(name: string, code: string): Promise<void> {
  mkdirSync(join(folder, name));
  const manifest = { name, version: "1.0.0", scripts: { postinstall: "touch built" } };
  writeFileSync(join(folder, name, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(folder, name, "index.js"), code);
  await run(`npm install --ignore-scripts "./$(npm pack ../${name})"`);
  appendFileSync(join(project, "service.ts"), `import "${name}";\n`);
}

let name = "";
let release: Release;
let stopRegistry = () => false;
const listFiles = async (image: string) =>
  await docker(["run", "--rm", "--network", "none", "--entrypoint", "find", image, "/app"]);

beforeAll(async () => {
  if (!hasPrograms) return;
  const address = `127.0.0.1:${await findBasePort(1, buildReservationMs)}`;
  const storage = { filesystem: { rootdirectory: join(folder, "images") } };
  writeFileSync(
    join(folder, "registry.json"),
    JSON.stringify({ version: 0.1, storage, http: { addr: address } }),
  );
  const registry = spawn("docker-registry", ["serve", join(folder, "registry.json")], {
    stdio: "ignore",
  });
  stopRegistry = () => registry.kill();
  name = `${address}/shop`;

  await runCli(["new", project]);
  await run("git init --quiet && npm install --save-exact ms@2.1.3");
  await addPackage("scripted", "");
  const routes =
    'import ms from "ms";\nprocess.getBuiltinModule("fs").readFileSync("page/index.html");\nexport const clock = service("clock", {}).query("GET /minute", {}, () => ms(60_000));\n';
  const seats = `export const rooms = service("rooms", { seats: table(z.object({ guest: z.string() })) })
    .watch("GET /seats", (c) => c.seats)
    .command("PUT /seats/:seat", { body: z.object({ guest: z.string() }) }, (c) => c.seats.set(c.params.seat, c.body));\n`;
  appendFileSync(join(project, "service.ts"), routes + seats);
  const manifest = join(project, "package.json");
  writeFileSync(manifest, `\uFEFF${readFileSync(manifest, "utf8")}`);
  for (const path of ["web", ".tools"]) {
    mkdirSync(join(project, path));
    writeFileSync(join(project, path, ".npmrc"), "//registry.example/:_authToken=secret\n");
  }
  commitAll(project);
  writeFileSync(join(project, ".env"), "KEY=secret");
  writeFileSync(join(project, "untracked.ts"), "");
  appendFileSync(join(project, "service.ts"), 'throw new Error("uncommitted");\n');
  release = JSON.parse(await run(`npx dstack-cluster release --build ${name} --push --json`));
  await run("git checkout service.ts && rm untracked.ts");
  commitAll(project);
  await docker(["pull", release.image]);
}, buildMs);

afterAll(async () => {
  if (!hasPrograms) return;
  stopRegistry();
  await docker(["image", "rm", "--force", release.image]);
});

describe.skipIf(!hasPrograms)("a service's image", { timeout: buildMs }, () => {
  test("has the commit's files and dependencies, no optional service, and no trace of an install script", async () => {
    const files = await listFiles(release.image);
    expect(files).toMatch(/^\/app\/node_modules\/ms\/index\.js$/m);
    expect(files).toMatch(/^\/app\/node_modules\/scripted\/index\.js$/m);
    expect(files).not.toMatch(
      /\.env|\.npmrc|untracked|scripted\/built|optional\/jobs\/index|node_modules\/(pg|viem|typescript)$/m,
    );
    const bundle = "dstack-cluster/dist/node/src/runNode.js";
    const inImage = await docker([
      "run",
      "--rm",
      "--network",
      "none",
      release.image,
      "cat",
      `/app/node_modules/${bundle}`,
    ]);
    const inPackage = readFileSync(join(project, "node_modules", bundle), "utf8");
    expect([inImage, inPackage].map((code) => code.includes("createDeploymentsService"))).toEqual([
      false,
      true,
    ]);
  });

  test("is reproduced in another folder, with another umask and other line ends, by a clone's `release`", async () => {
    const settings = "--config tar.umask=0077 --config core.autocrlf=true";
    const output = await run(
      `umask 077; git clone --quiet ${settings} shop stranger; cd stranger; '${process.execPath}' '${resolve(program)}' release --check 0.1.0`,
      folder,
    );
    expect(output).toMatch(`image digest   ok      ${release.imageDigest}`);
    expect(output).toContain("Release 0.1.0+core is reproduced.");
  });

  test("runs as three members, which keep a seat when one is killed", async () => {
    const cluster = await openProject();
    onTestFinished(cluster.remove);
    await cluster.compose("build", "prepare");
    await docker(["tag", release.image, cluster.image]);
    await cluster.compose("up", "--detach", "--no-build", "--wait");
    const [first, second, third] = cluster.urls;
    const headers = { "content-type": "application/json" };
    expect(
      (await fetch(`${first}/seats/a1`, { method: "PUT", headers, body: '{"guest":"Ada"}' }))
        .status,
    ).toBe(204);
    expect(await (await fetch(`${second}/minute`)).json()).toBe("1m");
    expect((await fetch(`${second}/api/v1/jobs`)).status).toBe(404);
    expect((await fetch(`${second}/docs/swagger-ui.js`)).status).toBe(200);
    await cluster.compose("kill", "node1");
    await expect
      .poll(async () => (await fetch(`${third}/seats`)).json(), { timeout: patienceMs })
      .toEqual({ a1: { guest: "Ada" } });
  });

  test("is not recorded by its id, which cannot be pulled", async () => {
    const recordImage = (digest: string | null) =>
      run(`npx dstack-cluster release --image ${name}@${digest} --record ../other.json`);
    await expect(recordImage(release.imageId)).rejects.toThrow("not the image's id");
    expect(await recordImage(release.imageDigest)).toContain("Release 0.1.0 is recorded.");
  });

  test("has the optional services only with --full, which a service that handles events needs", async () => {
    appendFileSync(join(project, "service.ts"), 'import "dstack-cluster/events";\n');
    await run("git commit --quiet --all --message a && npm version minor");
    const command = `npx dstack-cluster release --build ${name} --json`;
    await expect(run(command)).rejects.toHaveProperty(
      "stdout",
      expect.stringContaining("release --full"),
    );
    expect(JSON.parse(await run(`${command} --full`))).toMatchObject({ version: "0.2.0" });
  });

  test("is not made if its declarations would make members disagree", async () => {
    const field = "stamp: table(z.number().default(() => Math.random()))";
    appendFileSync(
      join(project, "service.ts"),
      `export const dice = service("dice", { ${field} });\n`,
    );
    commitAll(project);
    await run("npm version patch");
    await expect(run(`npx dstack-cluster release --build ${name}`)).rejects.toThrow(
      "members would disagree",
    );
    await run("git reset --hard HEAD~2");
  });

  test("is not made if a dependency needs its install script", async () => {
    await addPackage("native", 'require("./built");');
    commitAll(project);
    await run("npm version minor");
    await expect(run(`npx dstack-cluster release --build ${name} --full`)).rejects.toThrow(
      /Cannot find module '.\/built'.*No install script/s,
    );
    expect(readFileSync(join(project, "compose/releases.json"), "utf8")).not.toContain("0.3.0");
  });
});
