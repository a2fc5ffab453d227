/** A Compose cluster moves from the node image to the core image, and back. */
import { randomUUID } from "node:crypto";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { z } from "zod";
import { serviceKey } from "../../node/src/framework/tables.ts";
import { docker, openProject, type Project } from "./project.ts";

const coreFiles = ["--file", "compose.yaml", "--file", "compose/core.yaml"];
/** `ready` has the nodes store this source. */
const sourcePath = "/api/v1/events/sources/jobbook";
const rangeSchema = z.object({ kvs: z.array(z.looseObject({ key: z.string() })).min(1) });
const sourceSchema = z.object({ address: z.string() });
let project: Project;

beforeAll(async () => {
  project = await openProject();
  await project.compose("build");
  await project.compose(...coreFiles, "build", "node1");
});

afterAll(async () => {
  await project.remove();
});

const toBase64 = (text: string) => Buffer.from(text).toString("base64");

/** Retries while the cluster has no leader. The idempotency key keeps an increment from counting twice. */
async function call(path: string, body?: object, url = project.urls[0]): Promise<Response> {
  const headers = { "idempotency-key": randomUUID() };
  const init = body === undefined ? {} : { method: "POST", headers, body: JSON.stringify(body) };
  return await vi.waitFor(
    async () => {
      const response = await fetch(`${url}${path}`, init);
      expect(response.status).not.toBe(503);
      return response;
    },
    { timeout: 60_000, interval: 500 },
  );
}

async function readSourceRows(url?: string): Promise<z.infer<typeof rangeSchema>["kvs"]> {
  const prefix = `${serviceKey("events")}/sources`;
  const range = { key: toBase64(prefix), range_end: toBase64(`${prefix}~`) };
  return rangeSchema.parse(await (await call("/v3/kv/range", range, url)).json()).kvs;
}

test("the core image has no module and no package of an optional service", async () => {
  const run = ["run", "--rm", "--network=none", `${project.image}-core`];
  const names = (
    await docker([...run, "ls", "node_modules", "node/src", "node/src/services"])
  ).split("\n");
  expect(names).toEqual(expect.arrayContaining(["counter", "hono"]));
  for (const name of ["optional", "events", "pg", "ipfs-unixfs-importer"]) {
    expect(names).not.toContain(name);
  }
});

test("the core image refuses to start with a service that it lacks", async () => {
  const variables = [
    "RPC_URLS=http://127.0.0.1:8545",
    `CONTRACT_ADDRESS=0x${"5f".repeat(20)}`,
    "ENDPOINT=http://127.0.0.1:8080",
    "PEER_ENDPOINT=127.0.0.1:8181",
    "SERVICES_ON=counter,flags",
  ].map((variable) => `--env=${variable}`);
  await expect(
    docker(["run", "--rm", "--network=none", ...variables, `${project.image}-core`]),
  ).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining("SERVICES_ON: asks for the service flags"),
  });
});

test("a cluster on the core image serves the counter, and keeps the data of the other services", async () => {
  await project.compose("up", "--wait");
  const source = sourceSchema.parse(await (await call(sourcePath)).json());
  const rows = await readSourceRows();

  await project.compose(...coreFiles, "up", "--wait");
  expect(await (await call("/health?verbose")).json()).toMatchObject({ services: ["counter"] });
  expect((await call("/increment", {})).status).toBe(200);
  expect((await call(sourcePath)).status).toBe(404);
  const overwrite = await call("/v3/kv/put", { key: rows[0]?.key, value: toBase64("x") });
  expect(await overwrite.text()).toContain("written by its service alone");
  for (const url of project.urls) expect(await readSourceRows(url)).toEqual(rows);

  await project.compose("up", "--wait");
  expect(await (await call(sourcePath)).json()).toMatchObject(source);
  expect(await (await call("/counter")).json()).toMatchObject({ value: 1 });
});
