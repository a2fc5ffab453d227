/** `SNAKE_CASE` applies to the workers' routes and to their aliases. */
import { expect, test } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { services } from "../../../../node/src/services/registry.ts";
import { fixture } from "../../http/fixture.ts";

test.each(["/api/v1/workers/stats/overview", "/api/idle-compute/stats"])(
  "the response of %s has snake_case fields only if SNAKE_CASE is set",
  async (path) => {
    const sendRequest = (hasSnakeCase: boolean, method = "GET") =>
      createApp({ ...fixture(), services, hasSnakeCase }).request(path, { method });
    const camelCaseBody = (await (await sendRequest(false)).json()) as object;
    expect(camelCaseBody).not.toHaveProperty("jobs_completed");
    expect(await (await sendRequest(true)).json()).toMatchObject({
      ...camelCaseBody,
      jobs_completed: 0,
    });
    expect((await sendRequest(true, "HEAD")).status).toBe(200);
  },
);
