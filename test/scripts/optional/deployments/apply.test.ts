import { expect, test } from "vitest";
import { applyRequests } from "../../../../scripts/optional/deployments/apply.ts";
import type { Cluster } from "../../../../scripts/optional/deployments/open.ts";
import type { BuiltRequest } from "../../../../scripts/optional/deployments/request.ts";

/**
 * Applies two services, the first of which fails.
 * @param dependencies those of the second
 * @returns the names that the members were sent
 */
async function listSent(
  isJson: boolean,
  changes: BuiltRequest["changes"],
  dependencies: readonly object[] = [],
) {
  const sent: string[] = [];
  const failed = {
    id: "1",
    wanted: true,
    generation: 1,
    state: "exited",
    exitCode: 1,
    reason: null,
    member: "0x01",
  };
  const spec = { replicas: 1, health: null, policy: { restart: "never" } };
  async function call(route: string, { body }: { body: { name: string } }) {
    if (route === "POST /deploy") sent.push(body.name);
    return { spec, generation: 1, waiting: null, replicas: [failed] };
  }
  const requests = ["db", "web"].map((name) => ({
    name,
    changes,
    kept: [],
    current: null,
    compose: { isJson, service: { name, dependencies: name === "web" ? dependencies : [] } },
  }));
  const cluster = {
    call: call as unknown as Cluster["call"],
    names: async () => new Map(),
    text: async () => "",
  };
  const options = { timeoutMs: 60_000, log: () => undefined };
  await applyRequests(cluster, requests as unknown as BuiltRequest[], options);
  return sent;
}

test("new services of a Compose file start without waiting for each other", async () => {
  expect(await listSent(false, null)).toEqual(["db", "web"]);
});

test("an update, and any project in JSON, stops at the first service that fails", async () => {
  expect(await listSent(false, [{ field: "image", to: "db:2" }])).toEqual(["db"]);
  expect(await listSent(true, null)).toEqual(["db"]);
});

test("a service starts although its dependency has failed only if that is not required", async () => {
  const db = { name: "db", condition: "service_completed_successfully" };
  expect(await listSent(false, null, [{ ...db, isRequired: true }])).toEqual(["db"]);
  expect(await listSent(false, null, [{ ...db, isRequired: false }])).toEqual(["db", "web"]);
});
