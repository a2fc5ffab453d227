/**
 * With default settings, nothing leaks. This plants a marker in every place that a user can write to, and then calls all
 * that the members serve, as callers who have no right to the markers. The routes come from the node's own lists, so a new
 * one is called too. test/scripts/markers.test.ts searches the image and the deployment's folder.
 */
import { beforeAll, expect, test } from "vitest";
import { useCluster } from "../../support/cluster.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { listLeaks, listUnused } from "./allowed.ts";
import { crawlEtcd, otherMethods, readingMethods } from "./crawlEtcd.ts";
import { crawlHttp, type Route } from "./crawlHttp.ts";
import { type Caller, callJson } from "./exchange.ts";
import {
  findMarkers,
  listSightings,
  markers,
  type Sighting,
  sealedNames,
  storedNames,
} from "./markers.ts";
import { clusterOptions, type Scene, setUpScene } from "./scene.ts";
import { registerWorker } from "./worker.ts";

const cluster = useCluster(clusterOptions);
let scene: Scene;

beforeAll(async () => {
  scene = await setUpScene(cluster);
});

async function read(caller: Caller): Promise<readonly Sighting[]> {
  const routes = scene.routes.filter(({ method }) => method === "GET");
  return [
    ...(await crawlHttp(caller, routes, scene.values)),
    ...(await crawlEtcd(caller, readingMethods, scene.etcdKeys)),
  ];
}

async function write(caller: Caller): Promise<readonly Sighting[]> {
  const routes = scene.routes.filter(({ method }) => method !== "GET");
  return [
    ...(await crawlHttp(caller, routes, scene.values)),
    ...(await crawlEtcd(caller, otherMethods, scene.etcdKeys)),
  ];
}

async function readReports(): Promise<readonly Sighting[]> {
  const { dataDir } = cluster.layout;
  const commands = [
    ["status"],
    ["doctor"],
    ["verify", cluster.deployment.contract, "--rpc", cluster.rpcUrl, "--root", "dev", "--verbose"],
  ];
  const sightings: Sighting[] = [];
  for (const command of commands.flatMap((args) => [args, [...args, "--json"]])) {
    const { stdout, stderr } = await tryInProcess([...command, "--data-dir", dataDir]);
    expect(stdout, stderr).toMatch(/node1|slot/);
    sightings.push(
      ...listSightings({ caller: "a report", place: `${command[0]}` }, stdout + stderr),
    );
  }
  return sightings;
}

async function startWorker() {
  const { chainId, contract } = cluster.deployment;
  return registerWorker(scene.stranger, { chainId, contract: contract.toLowerCase() });
}

test("the search finds a marker in every encoding, at every alignment", () => {
  const encodings = [
    (text: string) => text,
    (text: string) => `0x${Buffer.from(text).toString("hex")}`,
    (text: string) => `key${btoa(text)}`,
    (text: string) => Buffer.from(text).toString("hex").replaceAll(/../g, "%$&"),
  ];
  for (const text of ["", "a", "ab"].map((start) => `${start}${markers.value}z`))
    for (const inner of encodings)
      for (const outer of encodings) expect(findMarkers(outer(inner(text)))).toEqual(["value"]);
});

test("the crawl has every route that the router has", async () => {
  const { endpoints } = await callJson<{ endpoints: Route[] }>(scene.stranger, "GET /");
  const toNames = (list: readonly Route[]) => list.map(({ method, path }) => `${method} ${path}`);
  expect(toNames(scene.routes)).toEqual(expect.arrayContaining(toNames(endpoints)));
});

test("root finds every stored marker, in each way of reading, and no sealed one", async () => {
  const logs = cluster.nodes.map(async ({ url }) => {
    const body = { password: cluster.rootPassword };
    const lines = await callJson({ ...scene.root, urls: [url] }, "POST /@cluster/logs", body);
    return listSightings({ caller: "root", place: "logs" }, JSON.stringify(lines));
  });
  const sightings = [...(await Promise.all(logs)).flat(), ...(await read(scene.root))];
  const found = new Set(sightings.map(({ marker }) => marker));
  expect.soft(storedNames.filter((name) => !found.has(name))).toEqual([]);
  expect
    .soft(listLeaks(sightings.filter(({ marker }) => sealedNames.some((name) => name === marker))))
    .toEqual([]);
  expect([...new Set(sightings.map(({ place }) => place))]).toEqual(
    expect.arrayContaining([
      ...["GET /log", "GET /receipts/{index}", "GET /proof"],
      ...["GET /customers (events)", "GET /customers (WebSocket)"],
      ...["etcdserverpb.KV/Range", "etcdserverpb.KV/Range (JSON)"],
      ...["etcdserverpb.Watch/Watch", "etcdserverpb.Watch/Watch (JSON)"],
    ]),
  );
});

test("the app finds its private markers", async () => {
  const sightings = await crawlEtcd(scene.app, ["etcdserverpb.KV/Range"], []);
  expect(new Set(sightings.map(({ marker }) => marker))).toEqual(
    new Set(["privateKeyName", "privateValue", "privateLockName"]),
  );
});

test("callers without the right find markers only where the list allows it", async () => {
  const sightings: Sighting[] = [];
  // A write that should have been refused may delete markers, so all callers read first.
  for (const crawl of [read, write])
    for (const caller of scene.outsiders) sightings.push(...(await crawl(caller)));
  const secrets = await (await startWorker()).fetchSecrets("c1");
  const place = "POST /api/v1/jobs/{id}/env";
  sightings.push(
    ...listSightings({ caller: "a new worker", place }, secrets),
    ...(await readReports()),
  );
  expect.soft(listLeaks(sightings)).toEqual([]);
  expect(listUnused(sightings)).toEqual([]);
});

test("a worker that root has verified finds the job's secret", async () => {
  const worker = await startWorker();
  await callJson(scene.root, `POST /api/v1/workers/${worker.address}/verify`);
  expect(await worker.fetchSecrets("c1")).toContain(markers.jobSecret);
});
