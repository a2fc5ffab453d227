import { createServer } from "node:http";
import { join } from "node:path";
import { expect, test } from "vitest";
import { main as store } from "../../../scripts/commands/store/main.ts";
import { findLocalCluster, findMembers } from "../../../scripts/target/find.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { listenLocally, serveHttp } from "../../support/servers.ts";

const [first, second] = ["http://127.0.0.1:1", "http://127.0.0.1:2"] as const;

test("--url and --cluster are refused together", async () => {
  await expect(store(["save", "-", "--url", first, "--cluster", second])).rejects.toThrow(
    "cannot be used with option '--url <url>'",
  );
});

test("members given by URL need no local cluster, and a healthy member is tried first", async () => {
  const dataDir = temporaryFolder();
  expect(await findMembers({ dataDir, url: first })).toEqual([first]);
  const unhealthy = await serveHttp((_request, response) => response.writeHead(503).end());
  const healthy = await serveHttp((_request, response) => response.end());
  const cluster = [unhealthy, healthy];
  expect(await findMembers({ dataDir, cluster })).toEqual([healthy, unhealthy]);
});

test("the error for a missing cluster mentions Compose only if Compose was searched", async () => {
  const dataDir = temporaryFolder();
  await expect(findLocalCluster({ dataDir })).rejects.toThrow(/start .* makes one$/);
  await expect(findLocalCluster({ dataDir, allowsCompose: true })).rejects.toThrow(
    /start .* makes one.*`docker compose up` starts one$/,
  );
});

test("store uses the first healthy member of a list", async () => {
  const contacted: string[] = [];
  async function startMember(name: string, health: number): Promise<string> {
    const server = createServer(({ url }, response) => {
      if (url !== "/health") contacted.push(name);
      response.writeHead(url === "/health" ? health : 400).end("{}");
    });
    return `http://127.0.0.1:${await listenLocally(server)}`;
  }
  const members = [await startMember("unhealthy", 503), await startMember("healthy", 200)];
  const file = join(temporaryFolder(), "keys.jsonl");
  await expect(store(["save", file, "--cluster", members.join(",")])).rejects.toThrow();
  expect(new Set(contacted)).toEqual(new Set(["healthy"]));
});
