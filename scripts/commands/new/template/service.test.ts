import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { inMemory } from "dstack-cluster/testing";
import service from "./service.ts";

const params = { seat: "a1" };

test("a seat is reserved once, also when the leader changes", () => {
  const cluster = inMemory([service]);
  equal(cluster.call("PUT /seats/:seat", { params, body: { guest: "Ada" } }).status, 204);
  cluster.killLeader();
  equal(cluster.call("PUT /seats/:seat", { params, body: { guest: "Bob" } }).status, 409);
  deepEqual(cluster.call("GET /seats").body, { a1: { guest: "Ada" } });
});
