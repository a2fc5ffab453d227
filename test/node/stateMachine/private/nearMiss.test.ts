import { expect, test } from "vitest";
import { app, createPrivateCluster, owner, prefix, put } from "../../../support/privateState.ts";
import { base64 } from "../../http/etcd/client.ts";

const problem = "only resembles a private one";

test.each([
  `/${prefix}secret`,
  `//${prefix}secret`,
  ` ${prefix}secret`,
  `/service/${prefix}leader`,
  prefix.replace(".private", "private"),
  prefix.replace("dstack-cluster/", ""),
  prefix.replaceAll("/", "\\"),
  prefix.toUpperCase(),
  `${prefix.slice(0, -1)}secret`,
  `/${prefix.replace("apps/", "apps/0x")}`,
])("an app cannot put %j, alone or in a transaction", async (key) => {
  const { ask } = createPrivateCluster();
  await expect(ask("kv/put", put(key, "1"), app)).rejects.toThrow(problem);
  const nested = { request_txn: { success: [{ request_put: put(key, "1") }] } };
  await expect(ask("kv/txn", { success: [nested] }, app)).rejects.toThrow(problem);
});

test("an app gets the reason, even if its roles do not cover the key", async () => {
  const { ask } = createPrivateCluster({ rootPassword: "" });
  await expect(ask("kv/put", put(`/${prefix}a`, "1"), app)).rejects.toThrow(problem);
  const lock = { name: base64(`/${prefix}a`), lease: "7" };
  await expect(ask("lock/lock", lock, app)).rejects.toThrow(problem);
});

test("an app can read and delete such a key that is already stored", async () => {
  const { ask } = createPrivateCluster();
  const key = base64(`/${prefix}secret`);
  await ask("kv/put", { key }, owner);
  expect(await ask("kv/range", { key }, app)).toMatchObject({ count: "1" });
  expect(await ask("kv/deleterange", { key }, app)).toMatchObject({ deleted: "1" });
});

test.each([`private/apps/${"b".repeat(40)}/`, `apps/${"a".repeat(40)}/private`, prefix + prefix])(
  "an app can put %j",
  async (key) => {
    expect(await createPrivateCluster().ask("kv/put", put(key, "1"), app)).toHaveProperty("header");
  },
);
