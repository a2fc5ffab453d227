import { expect, onTestFinished, test } from "vitest";
import { addLateRows } from "../../../scripts/move/content.ts";
import { openEtcd } from "../../../scripts/store/etcd.ts";
import { host, start } from "../../node/http/wire.ts";
import { loneStore } from "../../support/loneStore.ts";

test("rows that clients add after a backup are late writes, and the members' own writes are not", async () => {
  const { server } = await start({ store: loneStore({ rootPassword: null }) });
  const etcd = await openEtcd({ url: `http://${host}:${server.port}`, user: null, pin: null });
  onTestFinished(etcd.close);
  const put = (key: string, row: object) =>
    etcd.request("kv/put", {
      key: btoa(`dstack-cluster/${key}`),
      value: btoa(JSON.stringify(row)),
    });
  await put("jobs/schedules/nightly", { creator: "0xa" });
  const { header } = await put("content/files/old", { holders: [] });
  const { revision } = header as { readonly revision: string };

  await put("content/files/old", { holders: ["0x1"] });
  await put("deployments/members/0x1", {});
  await put("jobs/jobs/j1", { creator: "0xa" });
  expect(await addLateRows({ etcd }, revision, null)).toBeNull();

  await put("jobs/jobs/j2", { creator: "0xb" });
  await put("deployments/deployments/web", {});
  expect(await addLateRows({ etcd }, revision, ["key"])).toEqual([
    "key",
    "dstack-cluster/deployments/deployments/web",
    "dstack-cluster/jobs/jobs/j2",
  ]);
});
