/** Follows the guide for writing a service, command by command. */

import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";

const guide = readFileSync("docs/services.md", "utf8");
const steps = guide.slice(0, guide.indexOf("## Ship it"));
/** Inside the project, so that imports of its own name work. */
const folder = ".guide";
const basePort = await findBasePort(3);

// The services of the guide import the package's own JavaScript.
beforeAll(() => execFileSync("npm", ["run", "prepare"], { stdio: "ignore" }));

afterAll(() => {
  run("npx dstack-cluster stop || true");
  rmSync(folder, { recursive: true, force: true });
});

function run(command: string): string {
  const ports = command.replace(/:808([123])/g, (_, digit) => `:${basePort + Number(digit) - 1}`);
  const env = { ...process.env, DSTACK_CLUSTER_DATA_DIR: join(process.cwd(), folder, "cluster") };
  const script = ports.replace("start --detach", `start --detach --base-port ${basePort}`);
  return execFileSync("bash", ["-ec", script], { cwd: folder, env, encoding: "utf8" });
}

test("the guide's steps produce a service on a cluster", () => {
  mkdirSync(folder, { recursive: true });
  const blocks = [...steps.matchAll(/(?:`(\S+)`:\n\n)?```(\w+)\n(.*?)```/gs)];
  let output = "";
  for (const [, file, language, text = ""] of blocks) {
    if (file !== undefined) writeFileSync(join(folder, file), text);
    else if (language === "sh") output = run(text);
    else if (language === "json") expect(output).toContain(text.trim());
  }
  expect(blocks.filter(([, , language]) => language === "json")).toHaveLength(3);
});

test("the guide's timer ends a trial after a minute, and starts the effect", () => {
  const program = `
    import { inMemory } from "dstack-cluster/testing";
    import { trials } from "./trials.ts";
    const cluster = inMemory([trials], 0);
    const body = { hook: "https://hooks.example/ended" };
    const { endsMs } = cluster.call("POST /trials/:name", { params: { name: "ada" }, body }).body;
    await cluster.advance(endsMs);
    console.log(JSON.stringify({ endsMs, effects: cluster.effects() }));`;
  const printed = execFileSync(process.execPath, ["--input-type=module", "--eval", program], {
    cwd: folder,
    encoding: "utf8",
  });
  expect(JSON.parse(printed)).toMatchObject({
    endsMs: 60_000,
    effects: [{ name: "tell", input: { name: "ada", hook: "https://hooks.example/ended" } }],
  });
});

test("the guide's service equals the built-in flags service except for its name", () => {
  const [, built = ""] = /`toggles.ts`:\n\n```ts\n(.*?)```/s.exec(guide) ?? [];
  const own = readFileSync("node/src/services/flags/index.ts", "utf8");
  const [, ...lines] = own.split("\n");
  const renamed = built
    .replace("dstack-cluster/service", "../../framework/service.ts")
    .replaceAll("toggle", "flag");
  expect(renamed).toBe(lines.join("\n"));
});
