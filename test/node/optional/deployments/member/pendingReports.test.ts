import { expect, test } from "vitest";
import { pendingWithoutEngine } from "../../../../../node/src/optional/deployments/member/pendingReports.ts";
import type { Replica } from "../../../../../node/src/optional/deployments/tables.ts";

const replica = (overrides: Partial<Replica>) =>
  ({ state: "healthy", reason: null, stopAfterDisconnectMs: null, ...overrides }) as Replica;
const reason = "it has no container engine";

test("a member without a Docker engine releases its replicas, except at-most-once replicas", () => {
  const own = new Map([
    ["web/1-0", replica({})],
    ["once/2-0", replica({ stopAfterDisconnectMs: 30_000 })],
    ["old/3-0", replica({ state: "lost" })],
  ]);
  const pending = pendingWithoutEngine(own, reason);
  expect(pending.gone).toEqual(["web/1-0"]);
  expect(pending.replicas).toMatchObject({ "once/2-0": { state: "exited", reason, urls: [] } });
  expect(Object.keys(pending.replicas)).toEqual(["once/2-0"]);
});

test("a member without an engine reports a waiting replica only once", () => {
  const own = new Map([
    ["once/2-0", replica({ stopAfterDisconnectMs: 30_000, state: "exited", reason })],
  ]);
  expect(pendingWithoutEngine(own, reason)).toEqual({ gone: [], replicas: {} });
});
