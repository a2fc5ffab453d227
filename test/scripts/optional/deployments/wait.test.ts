import { expect, test } from "vitest";
import type { Condition } from "../../../../scripts/optional/deployments/compose/schema.ts";
import type { Cluster } from "../../../../scripts/optional/deployments/open.ts";
import {
  type DeploymentView,
  formatAdvice,
  waitUntilHealthy,
} from "../../../../scripts/optional/deployments/wait.ts";

const replica = {
  id: "9-0",
  slot: 1,
  member: "0xa",
  generation: 7,
  wanted: true,
  reason: null,
  restarts: 0,
};
const spec = { replicas: 1, health: { kind: "tcp" }, policy: { restart: "always" } };
const shop = { spec, generation: 7, image: "shop@sha256:1", waiting: null };

/** @param states the states that a member shows, in order */
async function wait(...states: readonly object[]) {
  return waitFor(60_000, ...states);
}

async function waitFor(timeoutMs: number, ...states: readonly object[]) {
  const left = states.map((state) => ({ ...shop, ...state }));
  const call = (async () => (left.length > 1 ? left.shift() : left[0])) as unknown;
  const said: string[] = [];
  const log = (line: string) => said.push(line.replace(/^\[.*\] /, ""));
  const cluster = { call: call as Cluster["call"], names: async () => new Map([["0xa", "node2"]]) };
  const { problem } = await waitUntilHealthy(cluster, "shop", { timeoutMs, log });
  return { problem, said };
}

test("the wait reports each change once, and ends when all replicas are new and healthy", async () => {
  const old = { ...replica, id: "3-0", generation: 3, state: "healthy" };
  const [starting, healthy] = ["starting", "healthy"].map((state) => ({ ...replica, state }));
  const { problem, said } = await wait(
    { replicas: [old, starting] },
    { replicas: [old, starting] },
    { replicas: [old, healthy] },
    { replicas: [healthy] },
  );
  expect(problem).toBeNull();
  expect(said).toEqual([
    "3-0 at node2: healthy",
    "9-0 at node2: starting",
    "9-0 at node2: healthy",
  ]);
});

test("the wait ends at once, with a remedy, if no member has a container engine", async () => {
  const waiting = "no member can: it has no container engine (DOCKER_SOCKET)";
  const state = { image: null, waiting, replicas: [] };
  expect((await wait(state, { replicas: [{ ...replica, state: "healthy" }] })).problem).toBe(
    waiting,
  );
  expect(formatAdvice({ ...shop, ...state } as unknown as DeploymentView)).toContain(
    "compose/workloads.yaml",
  );
});

test("the advice does not suggest logs if no replica ever ran", () => {
  const replicas = [{ ...replica, state: "exited", exitCode: null }];
  expect(formatAdvice({ ...shop, replicas } as unknown as DeploymentView)).not.toContain("logs");
});

test("the wait ends with the reason if a replica fails repeatedly", async () => {
  const exited = { ...replica, state: "exited", reason: "it ended with 1: no such table" };
  const { problem } = await wait(
    { replicas: [exited] },
    { replicas: [{ ...exited, restarts: 3 }] },
  );
  expect(problem).toBe("9-0 at node2: exited, it ended with 1: no such table");
});

test.each([
  ["never", 0, null],
  ["on-failure", 0, null],
  ["never", 1, "9-0 at node2: exited, no rows"],
  ["never", null, "9-0 at node2: exited, no rows"],
])(
  "a replica with restart: %s that exited with %j gives the problem %j",
  async (restart, exitCode, expected) => {
    const exited = { ...replica, state: "exited", exitCode, reason: "no rows" };
    const { problem } = await wait({ replicas: [exited], spec: { ...spec, policy: { restart } } });
    expect(problem).toBe(expected);
  },
);

test("a timeout reports the failing replica's reason", async () => {
  const failing = { ...replica, state: "unhealthy", reason: "port 80: no answer" };
  const healthyReplica = { ...replica, id: "9-1", state: "healthy" };
  const { problem } = await waitFor(
    ...[
      1,
      { replicas: [failing, healthyReplica] },
      { replicas: [{ ...replica, state: "starting" }, healthyReplica] },
    ],
  );
  const why = "9-0 at node2: unhealthy, port 80: no answer";
  expect(problem).toBe(`it is not healthy after 0.001 s: ${why}`);
});

test.each([
  ["always", 1, null, "Members keep retrying. `dstack-cluster deployment logs shop`"],
  ["always", 0, null, "For a task that runs once, use `--restart never`."],
  ["never", 1, null, "It will not be restarted."],
  ["always", 1, "shop:1", "with `dstack-cluster deployment rollback shop`, or remove it with"],
])(
  "the advice for restart: %s, exit code %i and previous image %j contains: %s",
  (restart, exitCode, formerImage, expected) => {
    const replicas = [{ ...replica, state: "exited", exitCode }];
    const view = { ...shop, name: "shop", spec: { policy: { restart } }, replicas, formerImage };
    const advice = formatAdvice(view as unknown as DeploymentView);
    expect(advice).toContain(expected);
    expect(advice).toContain("deployment remove shop");
    expect(advice.includes("rollback")).toBe(formerImage !== null);
  },
);

const running = { ...replica, state: "healthy", exitCode: null };
const checking = { ...running, state: "starting", reason: "not healthy yet" };
const done = { ...running, state: "exited", exitCode: 0 };

test.each<[Condition, readonly object[], string | null]>([
  ["service_started", [{ ...running, state: "pulling" }, checking], null],
  ["service_healthy", [checking, { ...running, hasImageCheck: true }], null],
  ["service_healthy", [{ ...running, hasImageCheck: false }], "nor its image has a health check"],
  ["service_healthy", [checking, done], "it has ended"],
  ["service_completed_successfully", [running, done], null],
  ["service_completed_successfully", [running, { ...done, exitCode: 1 }], "exited"],
])("the wait for %s ends with the last of the states %j", async (condition, states, reason) => {
  const task = { replicas: 1, health: { kind: "image" }, policy: { restart: "never" } };
  const views = states.map((state) => ({ ...shop, spec: task, replicas: [state] }));
  const call = (async () => views.shift()) as unknown as Cluster["call"];
  const options = { timeoutMs: 60_000, log: () => undefined, condition };
  const { problem } = await waitUntilHealthy(
    { call, names: async () => new Map() },
    "shop",
    options,
  );
  expect([views, problem]).toEqual([[], reason && expect.stringContaining(reason)]);
});

test("a container's text cannot pass for the line of another replica", async () => {
  const exited = { ...replica, state: "exited", restarts: 3, reason: "x\n9-1 at node3: healthy" };
  const { problem } = await wait({ replicas: [exited] });
  expect(problem).toBe("9-0 at node2: exited, x\n    9-1 at node3: healthy");
});
