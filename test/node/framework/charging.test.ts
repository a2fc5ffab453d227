import * as fc from "fast-check";
import { expect, test } from "vitest";
import { service, type Timer, table, z } from "../../../node/src/framework/service.ts";
import { getSpaceHealth } from "../../../node/src/runtime/report/spaceHealth.ts";
import { createQuotaNode, type QuotaNode } from "../../support/quotaNode.ts";

const quotaBytes = 200_000;
const shareBytes = quotaBytes / 6;
const root = { caller: "root" };
const noSpace = { fault: { reason: expect.stringContaining("database space exceeded") } };
const note = z.object({ id: z.string(), length: z.int() });
const open = { open: true, body: note };

const board = service("board", { notes: table(z.string(), { guarded: false }) });
const growTimer: Timer<number> = board.timer(
  "grow",
  z.int(),
  ({ notes, input, index, at, now }) => {
    notes.set(String(index), "x".repeat(input));
    at(now + 1, growTimer, input);
  },
);
const mail = board.effect("mail", z.string(), async () => null);
board
  .command("POST /note", open, ({ notes, body }) => notes.set(body.id, "x".repeat(body.length)))
  .command("POST /erase", open, ({ notes, body }) => notes.delete(body.id))
  .command("POST /timer", open, ({ at, now, body }) => at(now, growTimer, body.length))
  .command("POST /effect", open, ({ run, body }) => run(mail, "x".repeat(body.length)))
  .command("POST /regular", open, ({ notes, body, chargeTo }) => {
    chargeTo("reserve");
    notes.set(`regular ${body.id}`, "x".repeat(body.length));
  });

const createNode = () => createQuotaNode([board], { quotaBytes });
const usedBytes = (node: QuotaNode) => node.size().shares.anonymous.liveBytes;

async function fill(node: QuotaNode, route = "POST /note", origin = {}): Promise<number> {
  let count = 0;
  while ((await node.call(route, { id: String(count), length: 500 }, origin)).status < 400)
    count += 1;
  return count;
}

test("the share counts at least half of the memory that anonymous calls cause, and is never exceeded", async () => {
  const step = fc.record({
    route: fc.constantFrom(...board.calls.map(({ route }) => route)),
    id: fc.constantFrom("a", "b", "ü"),
    length: fc.nat(6_000),
  });
  const property = fc.property(fc.array(step, { minLength: 20 }), async (steps) => {
    const node = await createNode();
    // The first command also stores the record of the services.
    await node.call("POST /note", { id: "first", length: 0 }, root);
    const emptyBytes = node.size().memory.liveBytes;
    for (const { route, ...body } of steps) {
      await node.call(route, body);
      await node.advance(1);
      const causedBytes = node.size().memory.liveBytes - emptyBytes;
      expect(usedBytes(node)).toBeLessThanOrEqual(causedBytes);
      expect(usedBytes(node)).toBeGreaterThanOrEqual(causedBytes / 2);
      expect(usedBytes(node)).toBeLessThanOrEqual(shareBytes);
    }
  });
  await fc.assert(property, { numRuns: 20 });
});

test("a full share still admits users, the reserve, and calls that add nothing", async () => {
  const node = await createNode();
  await fill(node);
  expect(await fill(node, "POST /regular")).toBeGreaterThan(2);
  const large = { id: "large", length: 10_000 };
  expect((await node.call("POST /note", large, { caller: "deleted user" })).status).toBe(409);
  expect((await node.call("POST /note", large, root)).status).toBe(204);
  expect((await node.call("POST /note", { id: "0", length: 500 })).status).toBe(204);
});

test("doctor's report names the share before callers are refused", async () => {
  const node = await createNode();
  expect(getSpaceHealth(node)?.nearlyFull).toEqual([]);
  await fill(node);
  expect(getSpaceHealth(node)?.nearlyFull).toMatchObject([{ owner: "anonymous" }]);
});

test("a refused call succeeds under the same idempotency key once there is room", async () => {
  const node = await createNode();
  await fill(node);
  const call = () => node.call("POST /note", { id: "z", length: 500 }, { idempotencyKey: "key" });
  expect((await call()).body).toContain("anonymous.full");
  await node.call("POST /erase", { id: "0", length: 0 }, root);
  expect((await call()).status).toBe(204);
});

test("rows that are deleted through etcd's API leave the share with the next pass", async () => {
  const node = await createNode();
  await fill(node);
  await node.asRoot("kv/deleterange", {
    key: btoa("dstack-cluster/board/"),
    range_end: btoa("dstack-cluster/board0"),
  });
  await node.sweep();
  expect(usedBytes(node)).toBe(0);
});

test("keepRest empties the share, and keeps the rows", async () => {
  const node = await createNode();
  await fill(node);
  await node.reclaim();
  expect(usedBytes(node)).toBeGreaterThan(shareBytes / 2);
  await node.reclaim({ keepRest: true });
  expect(usedBytes(node)).toBe(0);
  expect((await node.call("POST /erase", { id: "0", length: 0 })).body).toBe("true");
});

test.each(["POST /timer", "POST /effect"])("a user's %s is refused at the quota", async (route) => {
  const node = await createNode();
  await expect(fill(node, route, root)).rejects.toMatchObject(noSpace);
  expect(node.size().memory.liveBytes).toBeLessThanOrEqual(quotaBytes);
});

test("a full store grants no lease, and takes only a limited amount of roles", async () => {
  const node = await createNode();
  await node.countPuts(1_000);
  await expect(node.asRoot("lease/grant", { TTL: 60 })).rejects.toThrow("database space exceeded");
  const addRole = (letter: string) =>
    node.asRoot("auth/role/add", { name: letter.repeat(1_400_000) });
  for (const letter of "abc") await addRole(letter);
  await expect(addRole("z")).rejects.toThrow("database space exceeded");
});

test("only a table of the service can be reclaimed", () => {
  expect(() => board.reclaim("other" as "notes", () => undefined)).toThrow("one of its tables");
});
