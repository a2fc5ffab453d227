import { expect, test } from "vitest";
import { openVmmApi } from "../../../../scripts/deploy/cvms/vmmApi.ts";

const login = { DSTACK_VMM_AUTH_USER: "ann", DSTACK_VMM_AUTH_PASSWORD: "wrong" };

test.each([
  [{}, "set DSTACK_VMM_TOKEN"],
  [login, "it refuses DSTACK_VMM_AUTH_USER and"],
  [{ ...login, DSTACK_VMM_TOKEN: "wrong" }, "it refuses DSTACK_VMM_TOKEN"],
])("a VMM that denies the credentials %j is explained by: %s", async (environment, reason) => {
  const fetch = async () => new Response("", { status: 401 });
  const api = openVmmApi({ environment, fetch }, "http://127.0.0.1:9080");
  await expect(api.send("Status", {})).rejects.toThrow(`status 401: ${reason}`);
});
