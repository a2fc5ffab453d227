/** `store` fails over to another member if one fails in the middle of its work. */
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { openEtcd } from "../../../scripts/store/etcd.ts";
import { writeSaved } from "../../../scripts/store/file.ts";
import { main } from "../../../scripts/store/main.ts";
import { restoreKeys } from "../../../scripts/store/restore.ts";
import { readKeys } from "../../../scripts/store/save.ts";
import { host, start } from "../../node/http/wire.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { loneStore } from "../../support/loneStore.ts";
import { listenLocally, serveHttp } from "../../support/servers.ts";
import { holdTimeouts } from "../../support/timeouts.ts";

/** `dies`: it executes the request, and the response is lost. */
type Fault = "dies" | "is cut off" | "hangs";

const keys = Array.from({ length: 40 }, (_, at) => ({
  key: btoa(`k${10 + at}`),
  value: btoa("v"),
}));

/** Two members of one store. The first fails for good at the first request that `isFatal` selects. */
async function startMembers(fault: Fault, isFatal: (body: string) => boolean) {
  const { server } = await start({ store: loneStore() });
  const second = `http://${host}:${server.port}`;
  let hasFailed = false;
  const first = await serveHttp(async (request, response) => {
    const body = await text(request);
    if (request.url === "/health")
      return void response.writeHead(hasFailed ? 503 : 200).end('{"health":"true"}');
    hasFailed ||= isFatal(body);
    if (hasFailed && fault === "hangs") return;
    if (hasFailed && fault === "is cut off") {
      return void response.writeHead(503).end('{"error":"etcdserver: no leader"}');
    }
    const responseBody = await (await fetch(second + request.url, { method: "POST", body })).text();
    if (hasFailed) response.destroy();
    else response.end(responseBody);
  });
  const others = [{ url: second, pin: null }];
  const etcd = await openEtcd({ url: first, pin: null, user: null, others });
  onTestFinished(etcd.close);
  return { etcd, first, second, hasFailed: () => hasFailed };
}

const faults = ["dies", "is cut off", "hangs"] as const;

test.each(faults)(
  "`store save` gets all keys if its member %s after the first pages",
  async (fault) => {
    const { etcd, hasFailed } = await startMembers(fault, (body) => body.includes('"limit":32'));
    await restoreKeys(etcd, keys, "refuse");
    const saved: unknown[] = [];
    for await (const key of (await readKeys(etcd, "")).keys) saved.push(key);
    expect(saved).toEqual(keys);
    expect(hasFailed()).toBe(true);
  },
);

test.each(faults)(
  "`store restore` puts each key once if its member %s during a write",
  async (fault) => {
    const { etcd } = await startMembers(fault, (body) => body.includes("request_put"));
    expect(await restoreKeys(etcd, keys, "refuse")).toEqual({ put: 40, there: 0, kept: [] });
    const { kvs } = await etcd.request("kv/range", { key: btoa("k"), range_end: btoa("l") });
    expect(kvs).toMatchObject(keys.map((saved) => ({ ...saved, version: "1" })));
  },
);

test("an increment without an idempotency key is not repeated if its response is lost", async () => {
  const { etcd, second } = await startMembers("dies", () => true);
  await expect(etcd.increment(1, null)).rejects.toMatchObject({
    name: "UnansweredError",
    outcome: "indefinite",
  });
  expect(await (await fetch(`${second}/counter`)).json()).toMatchObject({ value: 1 });
});

test("--cluster fails over, and --url uses only that member", async () => {
  const { first, second } = await startMembers("is cut off", () => true);
  const file = join(temporaryFolder(), "keys.jsonl");
  await writeSaved(file, { revision: "1", keys });
  const restored = await main(["restore", file, "--cluster", `${first},${second}`]);
  expect(restored).toMatchObject({ document: { put: 40 } });
  await expect(main(["restore", file, "--url", first])).rejects.toThrow(
    `${first}: etcdserver: no leader`,
  );
});

test.each(["dies", "is cut off"] as const)(
  "a restore through a load balancer puts each key once if the leader %s at a write",
  async (fault) => {
    const { first, second } = await startMembers(fault, (body) => body.includes("request_put"));
    let failures = 0;
    // The write and the first read after it fail. Then the load balancer switches to the other member.
    const url = await serveHttp(async (request, response) => {
      const init = { method: "POST", body: await text(request) };
      const reply = await fetch((failures < 2 ? first : second) + request.url, init).catch(
        () => null,
      );
      if (reply?.ok !== true) failures += 1;
      if (reply === null) response.destroy();
      else response.writeHead(reply.status).end(await reply.text());
    });
    const etcd = await openEtcd({ url, pin: null, user: null });
    onTestFinished(etcd.close);
    expect(await restoreKeys(etcd, keys, "refuse")).toMatchObject({ put: 40 });
    expect(failures).toBe(2);
    const { kvs } = await etcd.request("kv/range", { key: btoa("k"), range_end: btoa("l") });
    expect(kvs).toMatchObject(keys.map((saved) => ({ ...saved, version: "1" })));
  },
);

test("the first call to a single URL is repeated while the member reports that it is unavailable", async () => {
  let refusals = 0;
  const url = await serveHttp((_request, response) => {
    if (refusals === 2) return void response.end('{"position":0}');
    refusals += 1;
    response.writeHead(503).end('{"code":"node.unavailable","detail":"not yet"}');
  });
  const etcd = await openEtcd({ url, pin: null, user: null });
  onTestFinished(etcd.close);
  expect(await etcd.call("/@cluster/restore/staged", { body: {} })).toEqual({ position: 0 });
});

test("a single URL that starts to refuse connections is not retried", async () => {
  const server = createServer((_request, response) => {
    response.setHeader("connection", "close").end('{"header":{}}');
  });
  const url = `http://${host}:${await listenLocally(server)}`;
  const etcd = await openEtcd({ url, pin: null, user: null });
  await etcd.request("kv/range", {});
  await once(server.close(), "close");
  await expect(etcd.request("kv/range", {})).rejects.toMatchObject({
    message: expect.stringContaining("ECONNREFUSED"),
    cause: { isTemporary: false },
  });
});

test.each(["{}", "<html></html>"])(
  "a server that returns 200 with %s is reported, or skipped",
  async (body) => {
    const url = await serveHttp((_request, response) => response.end(body));
    await expect(main(["save", "-", "--url", url])).rejects.toThrow(
      `${url} is not a member of a cluster`,
    );
    const { second } = await startMembers("dies", () => false);
    const etcd = await openEtcd({
      url,
      pin: null,
      user: null,
      others: [{ url: second, pin: null }],
    });
    onTestFinished(etcd.close);
    expect(await restoreKeys(etcd, keys, "refuse")).toMatchObject({ put: 40 });
  },
);

test("a timeout is reported with its length and a remedy", async () => {
  holdTimeouts();
  const url = await serveHttp(() => void vi.advanceTimersByTime(60_000));
  await expect(main(["save", "-", "--url", url])).rejects.toThrow(
    `${url}: no response in 60 s; check that the member is running`,
  );
});
