import { expect, test } from "vitest";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { inBothCases } from "../../../../node/src/http/routes/snakeCaseResponses.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";

test("camelCase fields get a snake_case copy at every depth, and no field is replaced", () => {
  const inner = { memoryMb: 1, memory_mb: 1 };
  expect(inBothCases([{ lastUse: [{ memoryMb: 1 }], aB: 1, a_b: 2, none: null }])).toEqual([
    { lastUse: [inner], last_use: [inner], aB: 1, a_b: 2, none: null },
  ]);
});

test.each([
  { env: { apiKey: "1" } },
  { args: { order: { paidBy: "anna" } } },
  { parameters: { myLimit: 1, JOB_FEE: 2 } },
  { transactions: [{ chainId: "0x1" }] },
  { ballot: { primaryType: "Ballot", domain: { chainId: 1 } } },
  { paid: { "0xAbCd": "1" } },
])("user-defined names are left unchanged: %j", (value) => {
  expect(inBothCases(value)).toEqual(value);
});

test("a stream's state gets snake_case names, even if it has many pieces", async () => {
  const own = [
    service("benchmark", { runs: table(z.object({ longText: z.string() })) })
      .watch("GET /runs", ({ runs }) => runs)
      .command("POST /runs", ({ runs }) => {
        for (const id of "abc") runs.set(id, { longText: id.repeat(20_000) });
      }),
  ];
  const store = loneStore({}, own);
  const app = createApp({ ...fixture({ store }), services: own, aliases: [], hasSnakeCase: true });
  await app.request("/runs", { method: "POST" });
  const { body } = await app.request("/runs", { headers: { accept: "text/event-stream" } });
  const reader = body?.getReader() ?? expect.unreachable();
  const [, data = ""] = Buffer.from((await reader.read()).value ?? [])
    .toString()
    .split("data: ");
  await reader.cancel();
  expect(JSON.parse(data).rows.c.long_text).toHaveLength(20_000);
});
