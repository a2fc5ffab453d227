import { createServer } from "node:http";
import { afterEach, beforeEach, expect, test } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { createContentService } from "../../../../node/src/optional/content/index.ts";
import { createKuboFileStore } from "../../../../node/src/optional/content/kubo.ts";
import { partBytes } from "../../../../node/src/optional/content/parts.ts";
import { computeCid } from "../../../../node/src/services/cid.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { listenLocally } from "../../../support/servers.ts";
import { fixture } from "../../http/fixture.ts";
import { type KuboApi, startKuboApi } from "./kuboApi.ts";

let kubo: KuboApi;
beforeEach(async () => {
  kubo = await startKuboApi();
});
afterEach(() => kubo.close());

function appAtOneMember() {
  const content = createContentService(kubo.url);
  const { cluster, at } = inMemory([content]);
  const here = at(content, cluster.members[0] ?? "", () => expect.unreachable("no chain"));
  const app = createApp({
    ...fixture({ getServiceContext: () => here as never }),
    services: [content],
  });
  const upload = (body: string | Buffer<ArrayBuffer>) =>
    app.request("/api/v1/content", { method: "POST", body });
  const runDaemon = () => content.daemons.get("tending")?.(here);
  return { upload, download: (cid: string) => app.request(`/ipfs/${cid}`), runDaemon };
}

test("a Kubo node stores files under the same CIDs as the cluster", async () => {
  const files = createKuboFileStore(kubo.url);
  // If the last part is full, the next one is requested beyond the file's end.
  const bytes = Buffer.alloc(2 * partBytes, "pinned ");
  const cid = await computeCid(bytes);
  expect(await files.readPart(cid, 0)).toBe(null);
  await files.write(cid, [bytes.subarray(0, 7), bytes.subarray(7)]);
  expect(await files.has(cid)).toBe(true);
  expect(
    Buffer.from((await files.readPart(cid, partBytes)) ?? []).equals(bytes.subarray(partBytes)),
  );
  expect(await files.readPart(cid, 2 * partBytes)).toHaveLength(0);
  await files.delete(cid);
  expect(kubo.pinned.size).toBe(0);
  expect(await files.has(cid)).toBe(false);
  const added = kubo.asked.find((each) => each.startsWith("add"));
  expect(added).toContain("cid-version=1&raw-leaves=true&hash=sha2-256&trickle=false");
  expect(added).toContain("chunker=size-262144&max-file-links=174&pin=true");
});

test("a write fails if the Kubo node computes another CID", async () => {
  const cid = await computeCid(Buffer.from("one"));
  await expect(createKuboFileStore(kubo.url).write(cid, [Buffer.from("two")])).rejects.toThrow(
    `the Kubo node of IPFS_API_URL failed to store ${cid}`,
  );
});

test("requests to a Kubo node use the credentials in its URL", async () => {
  const server = createServer(({ headers }, response) =>
    response.writeHead(headers.authorization === `Basic ${btoa("ann:p@ss")}` ? 200 : 403).end(),
  );
  const port = await listenLocally(server);
  const cid = await computeCid(Buffer.from("one"));
  expect(await createKuboFileStore(`http://ann:p%40ss@127.0.0.1:${port}`).has(cid)).toBe(true);
  await expect(createKuboFileStore(`http://127.0.0.1:${port}`).has(cid)).rejects.toThrow(
    "it responded with status 403",
  );
});

test("a part that is longer than requested counts as missing", async () => {
  const server = createServer((_, response) => response.end(Buffer.alloc(partBytes + 1)));
  const port = await listenLocally(server);
  const cid = await computeCid(Buffer.alloc(partBytes + 1));
  expect(await createKuboFileStore(`http://127.0.0.1:${port}`).readPart(cid, 0)).toBe(null);
});

test("members store files in Kubo, and verify everything that it returns", async () => {
  const { upload, download } = appAtOneMember();
  const bytes = Buffer.alloc(600_000, "pinned ");
  const { cid } = (await (await upload(bytes)).json()) as { cid: string };
  expect([...kubo.pinned.keys()]).toEqual([cid]);
  expect(Buffer.from(await (await download(cid)).arrayBuffer()).equals(bytes)).toBe(true);
  for (const forged of ["forged", Buffer.alloc(600_000, "forged ")]) {
    kubo.pinned.set(cid, Buffer.from(forged));
    const response = await download(cid);
    expect(response.status).toBe(503);
    expect(await response.json()).toMatchObject({
      code: "content.away",
      detail: expect.stringContaining(`the file stored as ${cid} has a different CID`),
    });
  }
});

test("requests return 503 while the Kubo node is unreachable", async () => {
  const { upload, download, runDaemon } = appAtOneMember();
  const { cid } = (await (await upload("kept")).json()) as { cid: string };
  const { pinned, url } = kubo;
  await kubo.close();
  for (const response of [await upload("new"), await download(cid)]) {
    expect(response.status).toBe(503);
    expect(response.headers.get("retry-after")).toBe("1");
    expect(await response.json()).toMatchObject({
      code: "content.away",
      detail: expect.stringContaining(
        "the Kubo node of IPFS_API_URL is unreachable: connect ECONNREFUSED",
      ),
    });
  }
  // A daemon that throws would make the member unhealthy.
  await expect(runDaemon()).resolves.toBeUndefined();
  kubo = await startKuboApi(Number(new URL(url).port));
  for (const [name, bytes] of pinned) kubo.pinned.set(name, bytes);
  expect(await (await download(cid)).text()).toBe("kept");
  expect((await upload("new")).status).toBe(200);
});
