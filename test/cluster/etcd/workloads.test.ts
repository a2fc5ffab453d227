/** A workload gets its own prefix only by its quote: from the entry on the chain to the store's keys. */

import { readFile } from "node:fs/promises";
import { request } from "node:https";
import { join } from "node:path";
import { expect, test } from "vitest";
import { hashPassword } from "../../../node/src/http/etcd/passwords.ts";
import { readResponseBody, waitForResponse } from "../../../node/src/lib/httpResponse.ts";
import type { Identity } from "../../support/authority.ts";
import { useCluster } from "../../support/cluster.ts";
import { createWorkload, patience } from "./admitWorkload.ts";

const base64 = (text: string) => Buffer.from(text).toString("base64");
const ROOT_PASSWORD = await hashPassword("of the measured text");
const nodeEnvironment = { ROOT_PASSWORD, CHAIN_POLL_MS: "500" };
const cluster = useCluster({ tls: true, nodeEnvironment });
const { admit, discoverWorkload } = createWorkload(cluster);

async function call(path: string, body: object, identity: Partial<Identity>, authorization = "") {
  const options = { method: "POST", headers: { authorization }, agent: false, ...identity };
  const url = new URL(`/v3/${path}`, cluster.nodes[2]?.url);
  const outgoing = request(url, { ...options, rejectUnauthorized: false });
  outgoing.end(JSON.stringify(body));
  return (await readResponseBody(await waitForResponse(outgoing), 65_536)).toString();
}

test("a workload has the role that the contract's owner granted, until the role is revoked", async () => {
  const { token } = JSON.parse(
    await call("auth/authenticate", { name: "root", password: "of the measured text" }, {}),
  ) as { token: string };
  const perm = { permType: "READWRITE", key: base64("shop/"), range_end: base64("shop0") };
  await call("auth/role/add", { name: "shop" }, {}, token);
  await call("auth/role/grant", { name: "shop", perm }, {}, token);

  const { user, change } = await discoverWorkload();
  expect(user).toContain(`${cluster.deployment.appId}/`);
  await change("--role", "shop");
  await expect.poll(admit, patience).toBe("admitted");

  const [cert, key] = await Promise.all(
    ["workload.pem", "workload-key.pem"].map((file) =>
      readFile(join(cluster.layout.dataDir, file), "utf8"),
    ),
  );
  const identity = { cert: cert ?? "", key: key ?? "" };
  const put = (name: string) => call("kv/put", { key: base64(name), value: "MQ==" }, identity);
  await expect.poll(() => put("shop/a"), patience).toContain('"revision"');
  expect(await put("stock/a")).toContain("permission denied");
  await change("--remove");
  await expect.poll(() => put("shop/a"), patience).toContain("user name is empty");
});
