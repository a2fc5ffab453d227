import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { getChainPort, getNodePorts } from "../../../scripts/clusterAccess/ports.ts";
import { type ClusterRecord, readRecord } from "../../../scripts/clusterAccess/record.ts";
import {
  type ClusterLocation,
  callScript,
  listenOn,
  reserveLocation,
  runScript,
  startArgs,
} from "../../scripts/local/start/command.ts";
import { temporaryFolder } from "../../support/folders.ts";

/** A place with the record of a stopped cluster of three: a fourth node had joined, and the second had left. */
async function usedPlace(change: Partial<ClusterRecord> = {}): Promise<ClusterLocation> {
  const place = await reserveLocation();
  const record: ClusterRecord = {
    format: 2,
    nodes: [1, 3, 4].map((number) => ({ number, wallet: null, leaving: false })),
    lastNumber: 4,
    basePort: place.basePort,
    tls: false,
    blockTimeSeconds: null,
    socketDir: join(place.dataDir, "sockets"),
    deployment: { chainId: 31_337, contract: `0x${"11".repeat(20)}`, appId: "22".repeat(20) },
    supervisor: null,
    processes: [],
    ...change,
  };
  await mkdir(place.dataDir);
  await writeFile(createLayout(place.dataDir).record, JSON.stringify(record));
  return place;
}

test("every port in use is reported before anything starts", async () => {
  const place = await reserveLocation();
  const chain = getChainPort(place.basePort);
  const { peer } = getNodePorts(place.basePort, 2);
  await listenOn(chain);
  await listenOn(peer);

  const { code, output } = await runScript("start", startArgs(place));

  expect(output).toContain(`${peer} (node2, peers), ${chain} (chain)`);
  expect(output).toContain("--base-port");
  expect(code).toBe(1);
  expect(existsSync(place.dataDir)).toBe(false);
});

test("a missing anvil is reported before anything starts", async () => {
  const place = await reserveLocation();
  const { code, output } = await runScript("start", startArgs(place), { ANVIL: "/no/anvil" });
  expect(output).toContain("/no/anvil (from ANVIL) is not an executable program");
  expect(code).toBe(1);
  expect(existsSync(place.dataDir)).toBe(false);
});

test("a certificate without --tls is refused before anything starts", async () => {
  const place = await reserveLocation();
  const { code, output } = await runScript("start", startArgs(place), { TLS_CERT: "node.pem" });
  expect(output).toContain("TLS_CERT is set, but the cluster has no TLS; expected --tls");
  expect(code).toBe(1);
});

test("a node count that differs from the data directory's is refused", async () => {
  const place = await usedPlace();
  const { code, output } = await runScript("start", startArgs(place, "--nodes", "5"));
  expect(output).toMatch(/holds a cluster of 3 \(node1, node3, node4\), not of 5: /);
  expect(output).toMatch(
    /`npx dstack-cluster join` and `npx dstack-cluster leave` change them, or use --fresh/,
  );
  expect(code).toBe(1);
});

test("a stale pid in cluster.json does not prevent a start", async () => {
  const stale = { name: "node1", pid: process.pid, bornAt: "long ago" };
  const place = await usedPlace({
    supervisor: { ...stale, name: "starter" },
    processes: [stale],
  });
  await listenOn(place.basePort);

  const { output } = await runScript("start", startArgs(place));

  expect(output).toContain(`port is in use: ${place.basePort}`);
  const stopped = await runScript("stop", ["--data-dir", place.dataDir]);
  expect(stopped.output).toContain("no cluster is running in");
});

test("a damaged cluster.json is reported with a remedy", async () => {
  const place = await usedPlace();
  await writeFile(createLayout(place.dataDir).record, '{"format":1');
  const { code, output } = await runScript("start", startArgs(place));
  expect(output).toMatch(/cluster\.json is damaged \(.*\); --fresh starts over/);
  expect(code).toBe(1);
});

test("a cluster.json in another format version is reported with a remedy", async () => {
  const place = await usedPlace();
  await writeFile(createLayout(place.dataDir).record, '{"format":1,"nodeCount":3}');
  const { code, output } = await runScript("start", startArgs(place));
  expect(output).toMatch(/cluster\.json has format 1, .*; expected 2; --fresh starts over/);
  expect(code).toBe(1);
});

test("--fresh refuses to empty a directory that contains files that are not the cluster's", async () => {
  const place = await usedPlace();
  const letter = join(place.dataDir, "letter.txt");
  await writeFile(letter, "dear");

  const { code, output } = await runScript("start", startArgs(place, "--fresh"));

  expect(output).toContain("letter.txt in it does not belong to a cluster");
  expect(code).toBe(1);
  expect(existsSync(letter)).toBe(true);
  expect(readRecord(createLayout(place.dataDir).record)?.lastNumber).toBe(4);
});

test.for([
  [["--nodes", "22"], "Expected a whole number from 1 to 21"],
  [["--nodes", "two"], "Expected a whole number from 1 to 21"],
  [["--base-port", "80"], "Expected a whole number from 1024"],
  [["--base-port", "65535"], "Expected a whole number from 1024 to 65070"],
  [["--block-time", "0"], "Expected a number of seconds from 0.05 to 3600"],
  [["--frehs"], "--fresh"],
  [["extra"], "too many arguments"],
  [["--watch", "--detach"], "'--watch' cannot be used with option '--detach'"],
] as const)("%j is refused with exit code 2", async ([args, expected]) => {
  const { code, output } = await callScript("start", args);
  expect(output).toContain(expected);
  expect(code).toBe(2);
});

test("--watch is refused without SERVICES", async () => {
  const { code, output } = await runScript("start", ["--watch"], { SERVICES: "" });
  expect(output).toContain(
    "--watch has nothing to watch: expected your service's file in SERVICES",
  );
  expect(code).toBe(2);
});

test("a missing SERVICES file is reported before anything starts", async () => {
  const { code, output } = await runScript("start", [], { SERVICES: "flgas.ts" });
  expect(output).toContain("SERVICES: expected a file, but flgas.ts does not exist");
  expect(code).toBe(2);
});

test("a service whose default is computed as it loads is refused in the terminal", async () => {
  const place = await reserveLocation();
  const SERVICES = join(temporaryFolder(), "shop.mjs");
  await writeFile(
    SERVICES,
    `import { service, table, z } from ${JSON.stringify(resolve("node/src/framework/service.ts"))};
    const lot = z.object({ id: z.string().default(crypto.randomUUID()) });
    export const shop = service("shop", { lots: table(lot) });`,
  );
  const args = [...startArgs(place), "--nodes", "1", "--no-governance"];
  const { code, output } = await runScript("start", args, { SERVICES });
  expect(output).toContain("shop: the table lots, field id: a default or limit is computed");
  expect(code).toBe(1);
});
