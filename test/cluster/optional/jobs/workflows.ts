/** Jobs that follow one another, schedules, and the examples. They share the cluster of `jobs.test.ts`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { signerAddress } from "../../../../node/src/services/signed.ts";
import { loadOrCreateKey } from "../../../../scripts/lib/key.ts";
import { fetchBlockNumber } from "../../../../scripts/local/chain/blocks.ts";
import { tick } from "../../../../scripts/local/start/clock.ts";
import { main as job } from "../../../../scripts/optional/jobs/main.ts";
import { openJobs } from "../../../../scripts/optional/jobs/open.ts";
import { createWasmProgram } from "../../../../scripts/optional/jobs/worker/wasm.ts";
import { runWorker } from "../../../../scripts/optional/jobs/worker/worker.ts";
import { launchBrowser, noBrowser } from "../../../support/browser.ts";
import type { useCluster } from "../../../support/cluster.ts";
import { patienceMs } from "../../../support/patience.ts";

type Cluster = ReturnType<typeof useCluster>;

const patience = { timeout: 60_000, interval: 250 };
const render = "scripts/examples/render/mandelbrot.wasm";
const words = "scripts/commands/demo/words.wasm";
const { NATS_SERVER: natsServer = "/usr/sbin/nats-server" } = process.env;

export function testWorkflows(cluster: Cluster): void {
  test("a job can use another job's named result as input, and its output can be read at any member", () =>
    testPipeline(cluster));
  test("a job schedule can be created, listed and ended from the command line", () =>
    testSchedule(cluster));
  test.skipIf(noBrowser)("a browser renders a picture for the cluster while its page is open", () =>
    testBrowserWorker(cluster),
  );
  test.skipIf(!existsSync(natsServer))("a worker that listens on NATS completes a job", () =>
    testNatsWorker(cluster),
  );
}

function createFixture({ nodes, rpcUrl, layout: { dataDir } }: Cluster) {
  const urls = nodes.map(({ url }) => url);
  const file = (name: string) => join(dataDir, name);
  const targetArgs = ["--cluster", urls.join(), "--rpc", rpcUrl];
  const as = async <Document>(key: string, ...args: readonly string[]) =>
    (await job([...targetArgs, "--key", file(key), ...args])).document as Document;
  const run = <Document>(...args: readonly string[]) => as<Document>("creator.key", ...args);
  return {
    urls,
    file,
    as,
    run,
    open: (key: string) => openJobs({ cluster: urls, rpc: rpcUrl, dataDir, key: file(key) }),
    post: async (...args: readonly string[]) =>
      (await run<{ id: string }>("post", "--reward", "0.01", ...args)).id,
    /** Later tests expect that the contract holds no money. */
    async settle(...ids: readonly string[]) {
      // Judging a result needs no chain.
      for (const id of ids) await run("--rpc", "http://127.0.0.1:1", "confirm", id);
      for (const id of ids) await run("settle", id);
    },
  };
}

async function testPipeline(cluster: Cluster): Promise<void> {
  const { urls, file, as, open, post, settle } = createFixture(cluster);
  const first = await post("--module", render);
  const after = ["--after", first, "--after-state", "submitted"];
  const second = await post("--module", words, ...after, "--command", `${first}/mandelbrot.bmp`);

  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const head = await fetchBlockNumber(rpc);
  await tick(cluster, rpc);
  expect(await fetchBlockNumber(rpc)).toBeGreaterThan(head);

  const { market, content } = await open("renderer.key");
  const { signal } = new AbortController();
  const machine = { cpu: 1, memoryMb: 512, gpuModel: null, vramMb: 0, network: false };
  const outcomes = await runWorker({
    market,
    content,
    log: () => undefined,
    drainSignal: signal,
    abortSignal: signal,
    contact: null,
    minReward: 0n,
    policy: null,
    jobsMax: 2,
    shareOutput: true,
    programs: { wasm: createWasmProgram(content) },
    capabilities: { ...machine, docker: false, wasm: true },
  });
  expect(outcomes).toEqual(["completed", "completed"]);
  for (const url of urls) {
    const log = await (await fetch(`${url}/api/v1/jobs/${first}/log`)).json();
    expect(log).toMatchObject({ text: "25 %\n50 %\n75 %\n" });
  }
  for (const id of [first, second]) await as("none.key", "show", id, "--dir", file("result"));
  const picture = await readFile(file("result/mandelbrot.bmp"));
  const wordCount = String(picture.toString("latin1").match(/[!-\xff]+/g)?.length);
  expect(await readFile(file("result/words"), "utf8")).toBe(wordCount);
  expect(await as("none.key", "logs", second, "--follow")).toMatchObject({ text: wordCount });
  expect(existsSync(file("none.key"))).toBe(false);
  await settle(first, second);
}

async function testSchedule(cluster: Cluster): Promise<void> {
  const { run } = createFixture(cluster);
  const when = ["--every", "0 3 29 2 *", "--time-zone", "Asia/Tokyo"];
  const { nextMs } = await run<{ nextMs: number }>("schedule", "leap", "--module", render, ...when);
  expect(new Date(nextMs).toISOString()).toContain("-02-28T18:00");
  expect(await run("schedules")).toMatchObject({ schedules: [{ name: "leap", nextMs }] });
  await run("unschedule", "leap");
  expect(await run("schedules")).toEqual({ schedules: [] });
}

/** Starts a program that ends with the test. @returns the pattern's first group, once the program has printed it */
async function startProgram(program: string, args: readonly string[], pattern: RegExp) {
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"] });
  const closed = once(child, "close");
  onTestFinished(async () => {
    child.kill();
    await closed;
  });
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      printed += chunk;
    });
  }
  await expect.poll(() => printed, patience).toMatch(pattern);
  return pattern.exec(printed)?.[1] ?? "";
}

/** Chromium drops requests, even to loopback, when the machine gets or loses an address, as with each container. */
async function load(page: Page, url: string): Promise<void> {
  let isDropped = false;
  page.on("requestfailed", (request) => {
    isDropped ||= request.failure()?.errorText === "net::ERR_NETWORK_CHANGED";
  });
  do {
    isDropped = false;
    // The same address with a fragment would not be loaded again.
    await page.goto("about:blank");
    await page.goto(url).catch((error: unknown) => {
      if (!isDropped) throw error;
    });
  } while (isDropped);
}

async function testBrowserWorker(cluster: Cluster): Promise<void> {
  const { urls, run, post, settle } = createFixture(cluster);
  const [member = "", other = ""] = urls;
  const args = ["scripts/examples/phone/serve.ts", member, "0"];
  const origin = await startProgram(process.execPath, args, /open (http:\S+)\/\n/);
  expect((await fetch(`${origin}/increment`, { method: "POST" })).status).toBe(404);
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());

  const overview = await browser.newPage();
  const choose = async (name: string) => {
    await overview.getByRole("button", { name, exact: true }).click();
    await overview.getByRole("button", { name, exact: true, pressed: true }).waitFor();
  };
  const id = await post("--module", render);
  await load(overview, `${other}/#jobs/${id}`);
  await choose("pareto");

  const page = await browser.newPage({ viewport: { width: 360, height: 640 }, isMobile: true });
  await load(page, origin);
  await page.getByRole("button", { name: "Start" }).click();
  await page.getByText(`${id}: done`).waitFor(patience);
  await page.getByRole("button", { name: "Stop" }).click();
  await page.getByText("Stopped.").waitFor();
  const worker = signerAddress(await page.evaluate<string>("'0x' + localStorage.workerKey"));
  const shown = await run<{ result: string[] }>("show", id);
  expect(shown).toMatchObject({ worker, resultNames: ["mandelbrot.bmp"] });
  const size = `fetch("/ipfs/${shown.result[0]}").then((got) => got.blob()).then(createImageBitmap).then(({ width, height }) => [width, height])`;
  expect(await page.evaluate(size)).toEqual([256, 192]);

  await overview.getByText(/^offered by pareto: /).waitFor();
  await overview.getByRole("link", { name: "mandelbrot.bmp" }).waitFor();
  await choose("none");
  await settle(id);
}

async function testNatsWorker(cluster: Cluster): Promise<void> {
  const { urls, file, run, post, settle } = createFixture(cluster);
  const listening = /client connections on 127\.0\.0\.1:(\d+)\n/;
  const port = await startProgram(natsServer, ["--addr", "127.0.0.1", "--port", "-1"], listening);
  const socket = connect(Number(port), "127.0.0.1").on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  const subject = `jobs.dispatch.${signerAddress(await loadOrCreateKey(file("bridge.key")))}`;
  socket.write(`CONNECT {"verbose":false}\r\nSUB ${subject} 1\r\n`);
  let inbox = "";
  createInterface(socket).on("line", (line) => {
    if (line === "PING") socket.write("PONG\r\n");
    if (line.startsWith("MSG ")) inbox = line.split(" ")[3] ?? "";
    if (!line.startsWith("{")) return;
    const reply = JSON.stringify({ output: line, files: { "out/frame": btoa("pixels") } });
    socket.write(`PUB ${inbox} ${reply.length}\r\n${reply}\r\n`);
  });
  const bridge = ["scripts/examples/nats/bridge.ts", urls[0] ?? "", "", file("bridge.key")];
  await startProgram(
    "env",
    [`NATS_URL=nats://127.0.0.1:${port}`, process.execPath, ...bridge],
    /(registered)/,
  );

  const dockerImage = `renderer@sha256:${"ab".repeat(32)}`;
  const jobId = await post("--image", dockerImage, "--input", "LICENSE");
  const show = () =>
    run<{ output: string; inputs: string[] }>("show", jobId, "--dir", file("nats"));
  await expect.poll(show, patience).toMatchObject({ status: "submitted" });
  const { output, inputs } = await show();
  expect(JSON.parse(output)).toMatchObject({ jobId, dockerImage, inputFileCID: inputs[0] });
  expect(await readFile(file("nats/out/frame"), "utf8")).toBe("pixels");
  await settle(jobId);
}
