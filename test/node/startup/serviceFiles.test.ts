import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";

const loader = new URL("../../../node/src/startup/services.ts", import.meta.url);

test.each([
  ["throws", "const a: any = undefined;\nexport const b = a.x;\n"],
  ["has a syntax error", "const a = [1\nconst b = 2;\n"],
])("the error for a service's file that %s names the line", (_, source) => {
  const file = join(temporaryFolder(), "my service.ts");
  writeFileSync(file, source);
  // Vitest would compile the file itself, and report its own errors.
  const program = `import("${loader}").then((loaded) => loaded.loadServices([process.argv[1]]))`;
  const { stderr } = spawnSync(process.execPath, ["--eval", program, file], { encoding: "utf8" });
  expect(stderr).toMatch(/my service\.ts cannot be loaded: .* \(line 2\)/);
});

function runWithService(source: string, program: string) {
  const file = join(temporaryFolder(), "shop.ts");
  writeFileSync(file, source);
  const prefix = `const { loadServices } = await import("${loader}"); const files = [process.argv[1]];`;
  return spawnSync(process.execPath, ["--eval", prefix + program, file], { encoding: "utf8" });
}

/** The query makes Node.js load a second copy of the registry, as the package's export does. */
const registry = new URL("../services/events/handlerRegistry.ts", loader);

test("an event handler that another copy of the library has registered is known to the node", () => {
  const { stdout } = runWithService(
    `(await import("${registry}?copy")).handlers.push({ id: "shop/shop" });`,
    `await import(files[0]); console.log((await import("${registry}")).handlers.at(-1).id);`,
  );
  expect(stdout).toBe("shop/shop\n");
});

test("a service that handles events is refused while the service events is off", () => {
  const { stderr } = runWithService(
    `import { service } from "${new URL("../framework/service.ts", loader)}";
    import { onChain } from "${new URL("../services/events/library.ts", loader)}";
    export const shop = service("shop", onChain);`,
    `await loadServices(files, undefined, { servicesOn: ["counter"], servicesOff: [] });`,
  );
  expect(stderr).toContain("shop handles the events of contracts, but the service events is off");
});

test.each([
  ["a private table", "{ private: true }", "", true],
  ["a provable table", "{ provable: true }", "", true],
  ["an effect", "{}", 'shop.effect("pay", z.null(), async () => {});', true],
  ["only public tables", "{}", "", false],
])("onEvents in a service with %s", (_, options, more, isRefused) => {
  const { stderr, status } = runWithService(
    `import { service, table, z } from "${new URL("../framework/service.ts", loader)}";
    import { onChain, onEvents } from "${new URL("../services/events/library.ts", loader)}";
    export const shop = service("shop", { ...onChain, rows: table(z.int(), ${options}) });
    onEvents(shop, "shop", () => {}); ${more}`,
    `await loadServices(files, undefined, { servicesOn: ["events"], servicesOff: [] });`,
  );
  expect(stderr.includes("expected contract() from dstack-cluster/contracts")).toBe(isRefused);
  expect(status).toBe(isRefused ? 1 : 0);
});

function loadTable(declaration: string, prelude = "") {
  return runWithService(
    `import { service, table, z } from "${new URL("../framework/service.ts", loader)}";
    ${prelude}
    export const shop = service("shop", { lots: table(${declaration}) });`,
    `await loadServices(files, undefined, { servicesOn: ["counter"], servicesOff: [] });`,
  );
}

test.each([
  ["z.string().default(crypto.randomUUID())", ""],
  ["z.array(z.object({ pid: z.int().catch(process.pid) }))", ""],
  ["z.int().max(new Date().getFullYear())", ""],
  ['z.string().default(process.env.PATH ?? "")', ""],
  ['z.string().default(process.env.SHOP_REGION || "eu")', ""],
  ["z.string().default(hostname())", 'import { hostname } from "node:os";'],
  ["z.coerce.date().min(new Date())", ""],
  ["z.number().default(Math.random())", 'if (!process.env.PATH) throw new Error("no PATH");'],
])("a second load shows that %s is not a constant", (schema, prelude) => {
  expect(loadTable(`z.object({ seller: z.object({ id: ${schema} }) })`, prelude).stderr).toContain(
    "shop: the table lots, field seller.id: a default or limit is computed when the file loads",
  );
});

test.each([
  ["() => id", "const id = crypto.randomUUID();"],
  ["(row) => ({ name: row.title.trim(), startMs })", "const startMs = Date.now();"],
  ['(row) => Date.parse(row.day + "T00:00")', ""],
])("a second load shows that the upgrade %s depends on the process", (upgrade, prelude) => {
  const { stderr } = loadTable(`z.string(), { upgrade: ${upgrade} }`, prelude);
  expect(stderr).toContain("shop: the table lots, in its upgrade: a default or limit is computed");
});

test.each([
  [
    "prints, and keeps a timer",
    "console.log(1); setTimeout(() => {}, process.env.PATH ? 0 : 1e6);",
  ],
  ["reads a variable", 'const url = process.env.SHOP_URL ?? "http://localhost";'],
  ["needs a valid variable", 'new URL(process.env.SHOP_URL ?? "http://localhost");'],
  ["cannot load twice", '(await import("node:fs")).mkdirSync(import.meta.dirname + "/lock");'],
])("a file with constant defaults is accepted although it %s", (_, prelude) => {
  const schema = "z.int().default(24 * 60).describe(crypto.randomUUID())";
  expect(loadTable(schema, prelude)).toMatchObject({ status: 0, stderr: "" });
});

test.each([
  '(row) => ({ at: new Date(row.at ?? row.day + "T00:00Z"), seed: row.randomInt })',
  '(row) => ({ at: Date.parse(row.day.split("-").reverse().join("-")) })',
  '(row) => ({ at: new Date(row.month + "-01") })',
])("a second load accepts a fixed date, and the upgrade %s, which parses UTC", (upgrade) => {
  const schema = "z.object({ at: z.coerce.date().min(new Date(0)) })";
  expect(loadTable(`${schema}, { upgrade: ${upgrade} }`)).toMatchObject({ status: 0, stderr: "" });
});

test("a second load writes no file that a made-up variable names", () => {
  const folder = temporaryFolder();
  const prelude = `import { writeFileSync } from "node:fs";
    writeFileSync(${JSON.stringify(folder)} + "/" + (process.env.SHOP_LOG ?? "log"), "");`;
  expect(loadTable("z.string()", prelude).status).toBe(0);
  expect(readdirSync(folder)).toEqual(["log"]);
});

const library = new URL("../framework/service.ts", loader);

test("a file that exports the end of a chain of declarations is told what a timer returns", () => {
  const { stderr } = runWithService(
    `import { service, z } from "${library}";
    export default service("shop", {}).timer("close", z.null(), () => {});`,
    "await loadServices(files);",
  );
  expect(stderr).toContain("nor does the result of timer()");
});

test("a service that two files export is loaded once", () => {
  const { stdout } = runWithService(
    `import { service } from "${library}"; export const shop = service("shop", {});`,
    `const index = files[0].replace("shop.ts", "index.ts");
    (await import("node:fs")).writeFileSync(index, 'export * from "./shop.ts";');
    const names = (await loadServices([...files, index])).map(({ name }) => name);
    console.log(names.filter((name) => name === "shop").join());`,
  );
  expect(stdout).toBe("shop\n");
});

test("a node enters the folder of its service's package, and its own paths keep their meaning", () => {
  const cwd = realpathSync(temporaryFolder());
  mkdirSync(join(cwd, "shop/src"), { recursive: true });
  writeFileSync(join(cwd, "shop/package.json"), "{}");
  const config = {
    services: ["shop/src/service.ts"],
    dataDir: "data",
    dstackEndpoint: "./agent.sock",
    tls: { kind: "files", certificate: "a.pem", key: "a.key" },
  };
  const program = `const { enterServiceFolder } = await import("${new URL("workingFolder.ts", loader)}");
    console.log(JSON.stringify([enterServiceFolder(${JSON.stringify(config)}), process.cwd()]));`;
  const { stdout } = spawnSync(process.execPath, ["--eval", program], { cwd, encoding: "utf8" });
  expect(JSON.parse(stdout)).toEqual([
    {
      services: [join(cwd, "shop/src/service.ts")],
      dataDir: join(cwd, "data"),
      dstackEndpoint: join(cwd, "agent.sock"),
      tls: { kind: "files", certificate: join(cwd, "a.pem"), key: join(cwd, "a.key") },
    },
    join(cwd, "shop"),
  ]);
});

test("a node that starts elsewhere loads its service in the service's folder", () => {
  const [project, cwd] = [temporaryFolder(), temporaryFolder()];
  const source = `process.exit(process.getBuiltinModule("fs").readFileSync("code.txt", "utf8"));`;
  const files = { "package.json": "{}", "code.txt": "42", "service.ts": source };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
  const env = {
    SERVICES: join(project, "service.ts"),
    CONTRACT_ADDRESS: `0x${"11".repeat(20)}`,
    RPC_URLS: "http://127.0.0.1:1",
    PCCS_URL: "http://127.0.0.1:1",
    ENDPOINT: "http://127.0.0.1:1",
    PEER_ENDPOINT: "127.0.0.1:1",
  };
  const main = fileURLToPath(new URL("../main.ts", loader));
  const { status, stderr } = spawnSync(process.execPath, [main], { cwd, env, encoding: "utf8" });
  expect(status, stderr).toBe(42);
});
