/** How a node process ends before it has become a node. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { compileCacheEnvironment } from "../../../scripts/lib/compileCache.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { freePort } from "../../support/processes.ts";
import { listenLocally } from "../../support/servers.ts";
import { startSimulator } from "../../support/simulator.ts";

type Started = { readonly child: ChildProcess; readonly output: () => string };

/** It has everything that it needs, except a guest agent and a chain that answer. */
async function start(environment: Readonly<Record<string, string>>): Promise<Started> {
  const port = await freePort();
  const env = {
    ...process.env,
    ...compileCacheEnvironment,
    RPC_URLS: "http://127.0.0.1:1",
    CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
    DSTACK_SIMULATOR_ENDPOINT: join(temporaryFolder(), "none.sock"),
    ENDPOINT: `http://127.0.0.1:${port}`,
    HTTP_HOST: "127.0.0.1",
    HTTP_PORT: `${port}`,
    PEER_ENDPOINT: "127.0.0.1:1",
    DATA_DIR: temporaryFolder(),
    ...environment,
  };
  const child = spawn(process.execPath, ["node/src/main.ts"], { env, stdio: "pipe" });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk: Buffer) => {
      output += chunk.toString();
    });
  }
  return { child, output: () => output };
}

/** The exit code or signal, and the whole output. */
async function waitForExit({ child, output }: Started): Promise<readonly [unknown, string]> {
  const [code, signal] = await once(child, "close");
  return [code ?? signal, output()];
}

test("a node that is stopped during start-up exits cleanly", async () => {
  for (const line of ['"starting"', "waiting for the guest agent"]) {
    const node = await start({});
    const ended = waitForExit(node);
    await expect.poll(node.output, { interval: 1, timeout: 30_000 }).toContain(line);
    node.child.kill("SIGTERM");
    expect((await ended)[0]).toBe(0);
  }
});

test("a guest agent that hangs does not keep a node from exiting", async () => {
  const agent = createServer();
  const port = await listenLocally(agent);
  const node = await start({ DSTACK_SIMULATOR_ENDPOINT: `http://127.0.0.1:${port}` });
  const ended = waitForExit(node);
  await once(agent, "connection");
  node.child.kill("SIGTERM");
  expect(await ended).toEqual([0, expect.stringContaining("asked to stop")]);
});

test("all invalid variables and files are reported together, with exit code 2", async () => {
  const [code, output] = await waitForExit(
    await start({ HTTP_PORT: "web", ATTESTATION_ROOT: "/none/root", TLS_CERT: "/none/a" }),
  );
  expect(code).toBe(2);
  expect(output.split("\n")).toEqual([
    "The configuration cannot be used:",
    expect.stringMatching(/^ {2}- HTTP_PORT: expected a whole number/),
    "  - TLS_KEY: not set; expected a file's path, as TLS_CERT is set",
    expect.stringMatching(/^ {2}- ATTESTATION_ROOT: \/none\/root cannot be used: ENOENT/),
    "",
  ]);
});

test("an unusable folder and a port in use are reported, with exit code 2", async () => {
  // Here Linux says "no such folder" about a name in a folder that exists.
  expect(await waitForExit(await start({ DATA_DIR: "/proc/none" }))).toEqual([
    2,
    expect.stringContaining("cannot use /proc/none: "),
  ]);
  const port = String(await listenLocally(createServer()));
  expect(await waitForExit(await start({ HTTP_PORT: port }))).toEqual([
    2,
    expect.stringContaining(`127.0.0.1:${port} is in use: expected a free address for HTTP`),
  ]);
});

test("a private service's error is withheld under Intel's root, and shown under a simulator's", async () => {
  const simulator = await startSimulator({ instances: 1 });
  onTestFinished(simulator.stop);
  const SERVICES = join(temporaryFolder(), "service.mjs");
  const vault = JSON.stringify(resolve("test/support/services/pinVault.ts"));
  const failure = 'setTimeout(() => { throw new Error("Ada bids 4711"); });';
  writeFileSync(SERVICES, `export * from ${vault};\n${failure}\n`);

  const [, real] = await waitForExit(await start({ SERVICES, ATTESTATION_ROOT: "" }));
  expect(real).toContain("the message is withheld");
  expect(real).not.toContain("Ada");
  const ATTESTATION_ROOT = simulator.attestationRoot;
  const [, simulated] = await waitForExit(await start({ SERVICES, ATTESTATION_ROOT }));
  expect(simulated).toContain("Ada bids 4711");
});

test("a default that differs between members is refused on simulated hardware, and otherwise only logged", async () => {
  const simulator = await startSimulator({ instances: 1 });
  onTestFinished(simulator.stop);
  const SERVICES = join(temporaryFolder(), "service.mjs");
  writeFileSync(
    SERVICES,
    `import { service, table, z } from ${JSON.stringify(resolve("node/src/framework/service.ts"))};
    export const shop = service("shop", { lots: table(z.object({ at: z.int().default(Date.now) })) });`,
  );
  const problem = "shop: the table lots, field at: its default depends on more than the stored row";

  const simulated = await start({ SERVICES, ATTESTATION_ROOT: simulator.attestationRoot });
  expect(await waitForExit(simulated)).toEqual([2, expect.stringContaining(problem)]);
  const real = await start({ SERVICES, ATTESTATION_ROOT: "", PCCS_URL: "http://127.0.0.1:1" });
  await expect.poll(real.output, { timeout: 30_000 }).toContain("waiting for the guest agent");
  const lines = real.output().split("\n");
  expect(lines.find((line) => line.includes(problem))).toContain('"level":"warn"');
});
