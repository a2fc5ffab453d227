/** The npm package as its users get it: packed, and installed into a folder that knows nothing of the clone. */

import { execFile } from "node:child_process";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { type ClusterOptions, openCluster } from "../../node/client/page.ts";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { runCli } from "../support/commandLine.ts";
import { sharedFolder } from "../support/folders.ts";
import { createVisitor } from "../support/sessions.ts";

const execute = promisify(execFile);
const folder = sharedFolder();
const installMs = 900_000;
/** Saves requests to the registry. */
const npmSettings = {
  npm_config_audit: "false",
  npm_config_fund: "false",
  npm_config_update_notifier: "false",
};

/** Calls the service of the guide, and one that is built in. Nothing of the project's own sources is checked. */
const program = `
import { createClient } from "dstack-cluster/client";
import { verifyReceipt } from "dstack-cluster/client/verify";
import { type ChainEvent, onChain, onEvents } from "dstack-cluster/events";
import { openCluster } from "dstack-cluster/page";
import { service, z } from "dstack-cluster/service";
import type { flags } from "dstack-cluster/services/flags";
import { authenticateCall, nonces, signatureFields } from "dstack-cluster/signed";
import { inMemory } from "dstack-cluster/testing";
import { toggles } from "./toggles.ts";

const shop = service("shop", { ...onChain, nonces });
shop.command("POST /shop", { body: z.object(signatureFields) }, (c): string => authenticateCall(c));
onEvents(shop, "shop", (event: ChainEvent, c) => void c.nonces.has(event.name));
const alone = inMemory([toggles, shop]);
const dark = { params: { name: "dark" }, body: { on: true } };
const { percent } = alone.call("PUT /toggles/:name", dark).body;
const client = createClient({ members: [process.argv[2] ?? "http://127.0.0.1:1"] });
const typed: number = (await client.service<typeof toggles>().call("PUT /toggles/:name", dark)).version;
const builtIn: boolean = (await client.service<typeof flags>().call("PUT /flags/:name", dark)).on;
const untyped: unknown = await client.service().call("GET /toggles");
export async function callFromPage(rpc: string, contract: string): Promise<number> {
  const cluster = await openCluster({ chainId: 8453, contract, rpc });
  return (await cluster.service<typeof toggles>().call("PUT /toggles/:name", dark)).version;
}
console.log(JSON.stringify({ percent, typed, builtIn, untyped, verify: typeof verifyReceipt }));
`;

const compilerOptions = {
  module: "nodenext",
  target: "esnext",
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  types: ["node"],
  allowImportingTsExtensions: true,
  noEmit: true,
};

beforeAll(async () => {
  const { stdout } = await execute("npm", ["pack", "--pack-destination", folder]);
  const packed = stdout.trim().split("\n").at(-1) ?? "";
  await write("package.json", JSON.stringify({ private: true, type: "module" }));
  await install(folder, `./${packed}`, "@types/node@26");
  const guide = await readFile("docs/build/service-api.md", "utf8");
  await write("toggles.ts", /`toggles.ts`:\n\n```ts\n(.*?)```/s.exec(guide)?.[1] ?? "");
  await write("program.ts", program);
  await write("tsconfig.json", JSON.stringify({ compilerOptions, include: ["*.ts"] }));
  await execute(process.execPath, ["node_modules/typescript/bin/tsc", "-p", folder]);
}, installMs);

test(
  "the package starts a cluster with a custom service",
  async () => {
    const env = {
      ...userEnvironment(),
      DSTACK_CLUSTER_DATA_DIR: "cluster",
      SERVICES: "toggles.ts",
    };
    const run = async (command: string, ...args: readonly string[]) =>
      (await execute(command, args, { cwd: folder, env })).stdout;
    const dstackCluster = join(folder, "node_modules/.bin/dstack-cluster");
    const basePort = await findBasePort(3);
    const url = `http://127.0.0.1:${basePort}`;
    // The template's test runs three nodes.
    await run(dstackCluster, "start", "--detach", "--nodes", "1", "--base-port", `${basePort}`);
    try {
      const counted = await fetch(`${url}/increment`, { method: "POST" });
      expect(await counted.json()).toMatchObject({ value: 1 });
      expect(JSON.parse(await run("node", "program.ts", url))).toEqual({
        percent: 100,
        typed: 1,
        builtIn: true,
        untyped: { dark: { on: true, percent: 100, version: 1 } },
        verify: "function",
      });
      expect(await run(dstackCluster, "verify", "--root", "dev")).toContain("node1");
    } finally {
      await run(dstackCluster, "stop");
    }
    const fromDisk = ["--from", "cluster", "--prefix", "dstack-cluster/counter"];
    await run(dstackCluster, "store", "save", "saved.jsonl", ...fromDisk);
    const saved = await readFile(join(folder, "saved.jsonl"), "utf8");
    expect(saved).toContain(btoa("dstack-cluster/counter"));
  },
  installMs,
);

test(
  "a service from the template passes its tests, runs on a cluster and survives a killed leader",
  async () => {
    const env = userEnvironment();
    const service = join(folder, "my-rooms");
    const runShell = async (script: string, cwd = service) =>
      (await execute("bash", ["-ec", script], { cwd, env })).stdout;
    await runShell("npx dstack-cluster new my-rooms", folder);
    // As a workspace it gets its own copy of the package, and shares that one's dependencies.
    await runShell("npm pkg set 'workspaces[]=my-rooms'", folder);
    await install(folder);
    expect(await runShell("npm test")).toMatch(/ pass 1$/m);

    const readme = await readFile(join(service, "README.md"), "utf8");
    const [, start = ""] = /`(npm start -- --detach)`/.exec(readme) ?? [];
    const [, kill = ""] = /^(npx dstack-cluster fault kill leader)$/m.exec(readme) ?? [];
    onTestFinished(async () => void (await runShell("npm stop")));
    const output = await runShell(`${start} --base-port ${await findBasePort(3)}`);
    const [, origin = ""] = /Page: +(http:\S+)/.exec(output) ?? [];
    vi.stubGlobal("location", { origin });
    onTestFinished(() => void vi.unstubAllGlobals());
    const options = (await (await fetch(`${origin}/cluster.json`)).json()) as ClusterOptions;
    const page = await openCluster(options);
    const { address, signText } = createVisitor("ada");
    await page.signIn({ address, sign: signText });
    const notes = page.service();
    await notes.call("PUT /notes/:id", { params: { id: "1" }, body: { text: "Buy milk" } });
    expect(await runShell(kill)).toContain("leader");
    expect(await notes.call("GET /notes")).toEqual({ 1: { text: "Buy milk" } });
  },
  installMs,
);

test(
  "`new` hands out one tarball, from the clone and from a package that has been used",
  async () => {
    const env = userEnvironment();
    const installed = "npx dstack-cluster start --help && npx dstack-cluster new from-package";
    await execute("bash", ["-ec", `umask 077; ${installed}`], { cwd: folder, env });
    await runCli(["new", join(folder, "from-clone")]);
    const hash = async (name: string) =>
      (await execute("bash", ["-ec", `gzip -dc ${name}/*.tgz | shasum -a 256`], { cwd: folder }))
        .stdout;
    expect(await hash("from-package")).toBe(await hash("from-clone"));
  },
  installMs,
);

test("the package has the examples of private state", async () => {
  const examples = join(folder, "node_modules/dstack-cluster/scripts/examples/privateState");
  expect((await readdir(examples)).toSorted()).toEqual(["bot.py", "vault", "vault.ts"]);
});

/** A user's environment with this Node.js, and without the other programs of the clone. */
function userEnvironment(): NodeJS.ProcessEnv {
  const { PATH: path = "" } = process.env;
  const outside = path.split(":").filter((entry) => !entry.startsWith(resolve("node_modules")));
  return {
    ...process.env,
    PATH: [dirname(process.execPath), ...outside].join(":"),
    ...npmSettings,
    XDG_CACHE_HOME: join(folder, "cache"),
    NODE_COMPILE_CACHE: undefined,
  };
}

async function write(file: string, text: string): Promise<void> {
  await writeFile(join(folder, file), text);
}

function install(directory: string, ...packages: readonly string[]): Promise<unknown> {
  return execute("npm", ["install", "--ignore-scripts", ...packages], {
    cwd: directory,
    env: { ...process.env, ...npmSettings },
  });
}
