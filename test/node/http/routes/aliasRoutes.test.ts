import { expect, test } from "vitest";
import { service } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";

test.each(["GET", "POST"])("an alias does not serve a signedIn route: %s", async (method) => {
  const services = [
    service("diary", {})
      .query("GET /days", { signedIn: true }, ({ caller }) => caller)
      .command("POST /days", { signedIn: true }, ({ caller }) => caller),
  ];
  const aliases = [{ route: `${method} /api/days`, to: `${method} /days` }];
  const app = createApp({ ...fixture({ store: loneStore({}, services) }), services, aliases });
  const response = await app.request("/api/days", { method });
  expect(await response.json()).toMatchObject({ status: 401, code: "session.invalid" });
});
