import { expect, test } from "vitest";
import { createApp } from "../../../node/src/http/app.ts";
import { loneStore } from "../../support/loneStore.ts";
import { client } from "../http/etcd/client.ts";
import { fixture } from "../http/fixture.ts";

test("the counter stops at the largest safe integer", async () => {
  const store = loneStore();
  const [key, value] = ["dstack-cluster/counter", String(Number.MAX_SAFE_INTEGER - 1)];
  const put = { key: btoa(key), value: btoa(value) };
  await client({ store }).ask("etcdserverpb.KV/Put", put);
  const app = createApp(fixture({ store }));
  const increment = async () => (await app.request("/increment", { method: "POST" })).json();
  expect(await increment()).toMatchObject({ value: Number.MAX_SAFE_INTEGER });
  expect(await increment()).toMatchObject({
    status: 409,
    code: "counter.full",
    outcome: "definite",
  });
  const counted = await (await app.request("/counter")).json();
  expect(counted).toMatchObject({ value: Number.MAX_SAFE_INTEGER });
});
