/** The services that a node offers besides the store. */
import { expect, test } from "vitest";
import { serviceKey } from "../../../../node/src/framework/tables.ts";
import { type Adapters, realAdapters } from "../../../../node/src/startup/adapters.ts";
import { freePort } from "../../../support/processes.ts";
import { serveHttp } from "../../../support/servers.ts";
import { createRequester, toPut } from "./request.ts";
import { createTestBed, linuxTest, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();

/** The real journal, and the commands that are written to it. */
function recordCommands() {
  const commands: string[] = [];
  const openJournal: Adapters["openJournal"] = async (options) => {
    const journal = await realAdapters.openJournal(options);
    const { write } = journal;
    const record: typeof write = (writes) => {
      for (const { body } of writes.flatMap((each) => ("entries" in each ? each.entries : [])))
        if (body.kind === "command") commands.push(Buffer.from(body.payload).toString("latin1"));
      return write(writes);
    };
    return Object.assign(journal, { write: record });
  };
  return { commands, adapters: { openJournal } };
}

test("SERVICES_ON, SERVICES_OFF: a service that is off has no routes", async () => {
  const others = "events,workers,jobs,content,deployments,governance,reputation,privacy,benchmark";
  for (const variables of [
    { SERVICES_ON: "flags" },
    { SERVICES_ON: "all", SERVICES_OFF: `counter,${others}` },
  ]) {
    const node = await createTestBed(simulator).serve(variables);
    expect((await node.request("POST /increment")).status).toBe(404);
    expect((await node.request("GET /")).text).toContain("flags");
  }
});

linuxTest(
  "SHARED_PORTS, SHARED_PORTS_NETWORK: a shared port leads from that network to its target",
  async () => {
    const target = new URL(await serveHttp((_, response) => response.end("the target"))).port;
    const port = await freePort();
    await createTestBed(simulator).serve({
      SHARED_PORTS: `web:${port}=${target}`,
      SHARED_PORTS_NETWORK: "127.78.1",
    });
    const request = createRequester(`http://127.78.1.0:${port}`);
    await until(async () => expect((await request("GET /")).text).toBe("the target"));
  },
);

test("the leader runs a service's timers", async () => {
  const node = await createTestBed(simulator).serveGuestBook();
  await node.request("POST /bell");
  await until(async () =>
    expect((await node.request("GET /bell")).body).toMatchObject({ hasRung: true }),
  );
});

test("not even root can write a guarded table", async () => {
  const node = await createTestBed(simulator).serve();
  const put = async (key: string) => (await node.request("POST /v3/kv/put", toPut(key))).status;
  expect(await put("jobs/1")).toBe(200);
  expect(await put(`${serviceKey("jobs")}/1`)).toBe(403);
});

test("the idempotency keys of a service with private tables are not stored as they are", async () => {
  const { commands, adapters } = recordCommands();
  const node = await createTestBed(simulator).serveGuestBook({}, { adapters });
  const send = async (route: string, key: string) =>
    (await node.request(route, undefined, { headers: { "idempotency-key": key } })).status;
  expect(await send("POST /secret", "private-call")).toBeLessThan(300);
  await send("POST /increment", "public-call");
  expect(commands.join()).toContain("public-call");
  expect(commands.join()).not.toContain("private-call");
});

test("equal writes get different salts, so a hash does not confirm a guess of a value", async () => {
  const { commands, adapters } = recordCommands();
  const node = await createTestBed(simulator).serve({}, { adapters });
  for (const _ of [1, 2]) await node.request("POST /v3/kv/put", toPut("k", "the same"));
  expect(new Set(commands.filter((command) => command.includes("the same"))).size).toBe(2);
});
