/** Follows docs/build/private-state.md#try-to-break-in, with the files that the package ships. It needs etcdctl and python3-etcd3. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, onTestFailed, onTestFinished, test } from "vitest";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { shellWord } from "../../scripts/lib/shellWord.ts";
import { program } from "../support/commandLine.ts";
import { sharedFolder } from "../support/folders.ts";
import { freePort } from "../support/processes.ts";
import { findPython } from "../support/python.ts";

const execute = promisify(execFile);
const page = readFileSync("docs/build/private-state.md", "utf8");
const blocks = [...page.matchAll(/```sh\n(.*?)```/gs)].map(([, block = ""]) => block);
const folder = sharedFolder();
const basePort = await findBasePort(3);
const proxyPort = await freePort();
const proxy = `127.0.0.1:${proxyPort}`;
const options = {
  cwd: folder,
  env: {
    ...process.env,
    DSTACK_CLUSTER_DATA_DIR: join(folder, "cluster"),
    ETCDCTL_ENDPOINTS: proxy,
  },
};

let python = "";

// In place of the page's `npm install`, which package.test.ts covers.
beforeAll(async () => {
  python = findPython();
  await execute(process.execPath, ["scripts/build/package.ts"]);
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module" }));
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(resolve("."), join(folder, "node_modules/dstack-cluster"));
});

afterAll(() => run("npx dstack-cluster stop || true"));

test("both examples keep root out, and survive a new password, a killed leader and a restore", {
  timeout: 600_000,
}, async () => {
  await run(findBlock("cp "));
  openTerminal(findBlock("connect"));
  const bots = [openTerminal(findBlock("bot.py")), openTerminal(findBlock("bot.py"))];
  const listReports = () => bots.flatMap(({ read }) => parseReports(read()));
  const hash = await waitForHash(bots);
  await expect.poll(() => run(`curl -sf http://${proxy}/health`)).toBeTypeOf("string");

  await run(findBlock("swordfish"));
  const log = await run(`curl -sf http://${proxy}/log?limit=1000`);
  expect(log).toContain('"put":"private/');
  expect(log).not.toMatch(/door|swordfish/);

  const [enable = "", ...reads] = findBlock("auth enable").trim().split("\n");
  await run(enable);
  const [, appId] = /as the workload (\w+)/.exec(bots[0]?.read() ?? "") ?? [];
  expect(reads).toEqual([
    expect.stringContaining("/vaults/"),
    expect.stringContaining(`${appId}/`),
  ]);
  for (const read of reads) await expect(run(read)).rejects.toThrow("permission denied");
  const overwrite = `${reads[1]?.replace(" get ", " put ")} forged`;
  await expect(run(overwrite)).rejects.toThrow("permission denied");

  for (const fault of findBlock("passwd").trim().split("\n")) {
    await run(fault);
    // One report may have been on its way.
    const count = listReports().length + 1;
    await expect.poll(() => listReports().length).toBeGreaterThan(count);
  }

  await expectTakeover(bots);
  await Promise.all(bots.map(({ stop }) => stop()));
  expect(new Set(listReports()).size).toBe(listReports().length);

  await run(findBlock("restore"));
  const restored = openTerminal(findBlock("bot.py"));
  expect(await waitForHash([restored])).toBe(hash);
  await expect.poll(restored.read).toContain("signed report");
  expect(parseReports(restored.read())[0]).toBeGreaterThan(Math.max(...listReports()));
  expect(JSON.parse(await run(findBlock("guesses")))).toEqual({ secret: "swordfish" });
  for (const read of reads) {
    await expect(run(read.replace(":first", ":second"))).rejects.toThrow("permission denied");
  }
});

test("after SIGTERM the bot finishes its call, because gRPC may hang at the exit otherwise", async () => {
  const script = `
import signal, bot

def call(_):
    signal.raise_signal(signal.SIGTERM)
    raise ConnectionError("the call has ended")

bot.Bot.load_secret = call
bot.main()`;
  const cwd = "scripts/examples/privateState";
  const env = { ...process.env, ETCD_ENDPOINT: `http://${proxy}` };
  const { stdout } = await execute(python, ["-B", "-c", script], { cwd, env });
  expect(stdout).toContain("the call has ended");
});

/** Cuts the leading bot off by pausing its sidecar. It has to step down without hearing from the store. */
async function expectTakeover(bots: readonly Terminal[]): Promise<void> {
  const readRoles = () =>
    bots.map(({ read }) =>
      read()
        .match(/(?<=this replica is )(?:the leader|on standby)/g)
        ?.at(-1),
    );
  let roles = readRoles();
  const readSorted = () => {
    roles = readRoles();
    return roles.toSorted();
  };
  await expect.poll(readSorted).toEqual(["on standby", "the leader"]);
  const leader = bots[roles.indexOf("the leader")];
  leader?.signal("SIGSTOP");
  await expect.poll(readRoles).toEqual(roles.toReversed());
  leader?.signal("SIGCONT");
}

/** @returns the hash of the secret, which all these bots must print */
async function waitForHash(bots: readonly Terminal[]): Promise<string | undefined> {
  const pattern = /SHA-256 is ([0-9a-f]{64})/;
  for (const { read } of bots) await expect.poll(read).toMatch(pattern);
  const [hash, ...others] = new Set(bots.map(({ read }) => pattern.exec(read())?.[1]));
  expect(others).toEqual([]);
  return hash;
}

function parseReports(output: string): number[] {
  return [...output.matchAll(/signed report (\d+):/g)].map(([, number]) => Number(number));
}

function findBlock(text: string): string {
  const block = blocks.find((candidate) => candidate.includes(text));
  if (block === undefined) throw new Error(`the page has no commands with "${text}"`);
  return block;
}

/** Moves the page's commands to free ports, and skips npx, which would build the package each time. */
function adapt(commands: string): string {
  return commands
    .replaceAll("npx dstack-cluster", [process.execPath, resolve(program)].map(shellWord).join(" "))
    .replaceAll("--detach", `--detach --base-port ${basePort}`)
    .replaceAll("--root dev", `--root dev --port ${proxyPort}`)
    .replaceAll("127.0.0.1:2379", proxy)
    .replaceAll("python3", python);
}

async function run(commands: string): Promise<string> {
  return (await execute("bash", ["-ec", adapt(commands)], options)).stdout;
}

type Terminal = ReturnType<typeof openTerminal>;

/** Runs a command that goes on until it is stopped. */
function openTerminal(command: string) {
  const child = spawn("bash", ["-c", `exec ${adapt(command)}`], options);
  const closed = once(child, "close");
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk) => {
      output += chunk;
    });
  }
  async function stop(): Promise<void> {
    child.kill("SIGTERM");
    child.kill("SIGCONT");
    await closed;
  }
  onTestFinished(stop);
  onTestFailed(() => console.error(`$ ${command}${output}`));
  return { read: () => output, signal: (name: NodeJS.Signals) => child.kill(name), stop };
}
