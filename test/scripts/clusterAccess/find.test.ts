import { existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  findContract,
  findLocalCluster,
  findMembers,
  locateLocalCluster,
} from "../../../scripts/clusterAccess/find.ts";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { getChainPort } from "../../../scripts/clusterAccess/ports.ts";
import { writeRecord } from "../../../scripts/clusterAccess/record.ts";
import { UsageError } from "../../../scripts/lib/command.ts";
import { identifyProcess } from "../../../scripts/lib/identity.ts";
import { main as store } from "../../../scripts/store/main.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { listenLocally, serveHttp } from "../../support/servers.ts";

const [first, second] = ["http://127.0.0.1:1", "http://127.0.0.1:2"] as const;

const [contract, otherContract] = [`0x${"11".repeat(20)}`, `0x${"22".repeat(20)}`];

/** @returns a data directory whose cluster counts as running, because this process is its supervisor */
async function recordCluster({ basePort = 1, isRunning = true } = {}): Promise<string> {
  const dataDir = temporaryFolder();
  const supervisor = isRunning ? identifyProcess(process.pid) : null;
  await writeRecord(createLayout(dataDir).record, {
    format: 2,
    basePort,
    tls: false,
    blockTimeSeconds: null,
    socketDir: "/sockets",
    nodes: [{ number: 1, wallet: null, leaving: false }],
    lastNumber: 1,
    deployment: { chainId: 1, contract, appId: "" },
    supervisor: supervisor && { name: "start", ...supervisor },
    processes: [],
  });
  return dataDir;
}

test("--url and --cluster are refused together", async () => {
  await expect(store(["save", "-", "--url", first, "--cluster", second])).rejects.toThrow(
    "cannot be used with option '--url <url>'",
  );
});

test("members given by URL need no local cluster, and a healthy member is tried first", async () => {
  const dataDir = temporaryFolder();
  expect(await findMembers({ dataDir, url: first })).toEqual([first]);
  const unhealthy = await serveHttp((_request, response) => response.writeHead(503).end());
  const healthy = await serveHttp((_request, response) => response.end('{"health":"true"}'));
  const cluster = [unhealthy, healthy];
  expect(await findMembers({ dataDir, cluster })).toEqual([healthy, unhealthy]);
});

test("the error for a missing cluster mentions Compose only if Compose was searched", async () => {
  const dataDir = temporaryFolder();
  await expect(findLocalCluster({ dataDir })).rejects.toThrow(/start .* creates one$/);
  await expect(findLocalCluster({ dataDir, allowsCompose: true })).rejects.toThrow(
    /start .* creates one.*`docker compose up` starts one.*DSTACK_CLUSTER_DATA_DIR/,
  );
});

test("store uses the first healthy member of a list", async () => {
  const contacted: string[] = [];
  async function startMember(name: string, health: number): Promise<string> {
    const server = createServer(({ url }, response) => {
      if (url !== "/health") contacted.push(name);
      response.writeHead(url === "/health" ? health : 400).end('{"health":"true"}');
    });
    return `http://127.0.0.1:${await listenLocally(server)}`;
  }
  const members = [await startMember("unhealthy", 503), await startMember("healthy", 200)];
  const file = join(temporaryFolder(), "keys.jsonl");
  await expect(store(["save", file, "--cluster", members.join(",")])).rejects.toThrow();
  expect(new Set(contacted)).toEqual(new Set(["healthy"]));
});

test("an unreachable URL is a failure, and a member of another cluster is a usage error", async () => {
  const dataDir = await recordCluster();
  const unreachable = findContract({ dataDir, url: first }, 30_000);
  await expect(unreachable).rejects.toThrow("ECONNREFUSED");
  await expect(unreachable).rejects.not.toBeInstanceOf(UsageError);
  const status = JSON.stringify({ chain: { id: 1, contract: otherContract } });
  const url = await serveHttp((_request, response) => response.end(status));
  await expect(findContract({ dataDir, url }, 30_000)).rejects.toThrow(UsageError);
});

test("the error for a --contract that is not on the local chain names that option", async () => {
  const chain = await serveHttp(async (request, response) => {
    const { id } = JSON.parse(await text(request));
    response.end(JSON.stringify({ jsonrpc: "2.0", id, result: "0x" }));
  });
  const dataDir = await recordCluster({ basePort: Number(new URL(chain).port) - getChainPort(0) });
  await expect(findContract({ dataDir, contract: otherContract }, 30_000)).rejects.toThrow(
    `no contract at ${otherContract}; check --contract`,
  );
});

test("a stopped cluster is located, but only for its own URLs and contract", async () => {
  const dataDir = await recordCluster({ isRunning: false });
  await expect(findLocalCluster({ dataDir })).rejects.toThrow(dataDir);
  for (const mustInclude of [undefined, first, contract]) {
    expect(await locateLocalCluster({ dataDir, mustInclude })).toMatchObject({
      layout: { dataDir },
    });
  }
  const status = JSON.stringify({ chain: { id: 1, contract } });
  const impostor = await serveHttp((_request, response) => response.end(status));
  for (const mustInclude of [impostor, otherContract]) {
    expect(await locateLocalCluster({ dataDir, mustInclude })).toBeNull();
  }
});

test("allowsComposeIfDataDirIsEmpty asks Docker only if the data directory holds no cluster", async () => {
  // This stand-in for Docker leaves a file when it is called, and lists no project.
  const folder = temporaryFolder();
  const marker = join(folder, "called");
  writeFileSync(join(folder, "docker"), `#!/bin/sh\n: > "${marker}"\n`, { mode: 0o755 });
  const stopped = await recordCluster({ isRunning: false });
  vi.stubEnv("PATH", folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  await locateLocalCluster({ dataDir: temporaryFolder() });
  await locateLocalCluster({ dataDir: stopped, allowsComposeIfDataDirIsEmpty: true });
  expect(existsSync(marker)).toBe(false);
  await locateLocalCluster({ dataDir: temporaryFolder(), allowsComposeIfDataDirIsEmpty: true });
  expect(existsSync(marker)).toBe(true);
});
