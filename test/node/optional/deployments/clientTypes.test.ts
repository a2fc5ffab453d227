/** The types that a caller of the deployments service gets from its declarations. */
import { expectTypeOf, test } from "vitest";
import { createClient } from "../../../../node/client/index.ts";
import type { deployments } from "../../../../node/src/optional/deployments/index.ts";

const cluster = createClient({ members: ["http://127.0.0.1:1"] });
const deploymentsClient = cluster.service<typeof deployments>();

// Nothing here runs. Only the types are checked.
const typeCheck = (_: () => unknown): void => undefined;

test("fields with a default in the schema are optional", () => {
  typeCheck(async () => {
    const body = { image: "web:1", ports: [{ port: 8000 }] };
    const { replicas, urls } = await deploymentsClient.call("POST /deploy", { body });
    expectTypeOf(replicas[0]?.reason).toEqualTypeOf<string | null | undefined>();
    expectTypeOf(urls).toEqualTypeOf<string[]>();
    const params = { name: "web" };
    await deploymentsClient.call("PATCH /api/v1/deployments/:name", {
      params,
      body: { replicas: 5 },
    });
  });
  // @ts-expect-error the image is missing
  typeCheck(() => deploymentsClient.call("POST /deploy", { body: { replicas: 3 } }));
});
