import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { inMemory } from "dstack-cluster/testing";
import service from "./service.ts";

const note = { params: { id: "1" }, body: { text: "Buy milk" } };

test("users see only their own notes, also when the leader changes", () => {
  const cluster = inMemory([service]);
  const ada = cluster.signIn("0xada");
  const bob = cluster.signIn("0xb0b");
  equal(cluster.call("PUT /notes/:id", { ...note, caller: ada }).status, 204);
  cluster.killLeader();
  deepEqual(cluster.call("GET /notes", { caller: ada }).body, { 1: { text: "Buy milk" } });
  deepEqual(cluster.call("GET /notes", { caller: bob }).body, {});
  equal(cluster.call("GET /notes").status, 401);
});
