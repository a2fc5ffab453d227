/** How the supervisor applies faults, on a fake cluster that only records calls. */
import { expect, test } from "vitest";
import type { Faults } from "../../../scripts/local/clusterType.ts";
import { clonedLabel, createFaults } from "../../../scripts/local/control/faults.ts";
import type { FaultInjection } from "../../../scripts/local/control/injectors.ts";
import { nodeUrl } from "../lab/faults/observations.ts";

type FakeCluster = Parameters<typeof createFaults>[0];
type Fixture = {
  readonly faults: Faults;
  /** The calls to it, in order. */
  readonly done: readonly string[];
  readonly reported: readonly string[];
};

/** node2 has left; node3 is down. */
function createFixture(levers: FaultInjection | null = null): Fixture {
  const done: string[] = [];
  const reported: string[] = [];
  const recordCall =
    (what: string) =>
    async (...details: readonly (string | number)[]) =>
      void done.push([what, ...details].join(" "));
  // No system uses such high process ids.
  const pids = [2 ** 30 + 1, null, null, 2 ** 30 + 4];
  const cluster: FakeCluster = {
    nodes: pids.map((pid, position) => ({
      name: `node${position + 1}`,
      url: nodeUrl(position + 1),
      logFile: "",
      dataDir: "",
      pid: () => pid,
    })),
    positions: () => [0, 2, 3],
    kill: recordCall("signal"),
    restart: recordCall("restart"),
    stopChain: recordCall("stop chain"),
    startChain: recordCall("start chain"),
    signalAgents: recordCall("signal agents"),
    startAgents: recordCall("start agents"),
  };
  const report = (line: string) => void reported.push(line);
  const running = new Set<string>();
  const supervisor = {
    async start({ name }: { readonly name: string }) {
      running.add(name);
      done.push(`start ${name}`);
    },
    signal(name: string, signal: string) {
      running.delete(name);
      done.push(`${signal} ${name}`);
    },
    waitForExit: async () => undefined,
    isRunning: (name: string) => running.has(name),
  };
  return {
    faults: createFaults(cluster, { faultInjection: levers, providers: null, supervisor, report }),
    done,
    reported,
  };
}

test.for([
  ["kill", 1, "signal 0 SIGKILL", "node1 killed"],
  ["pause", 4, "signal 3 SIGSTOP", "node4 paused"],
  ["resume", 4, "signal 3 SIGCONT", "node4 resumed"],
  ["start", 3, "restart 2", "node3 started"],
] as const)("the fault %s is applied to node %i", async ([act, number, expectedCall, message]) => {
  const { faults, done, reported } = createFixture();
  expect(await faults.execute({ kind: "node-fault", act, number })).toBe(message);
  expect(done).toEqual([expectedCall]);
  expect(reported).toEqual([`fault      ${message}`]);
});

test.for([
  ["stop-chain", "stop chain"],
  ["start-chain", "start chain"],
  ["stop-agents", "signal agents SIGKILL"],
  ["start-agents", "start agents"],
] as const)("the fault %s is applied to the cluster", async ([act, expectedCall]) => {
  const { faults, done } = createFixture();
  await faults.execute({ kind: "part-fault", act });
  expect(done).toEqual([expectedCall]);
});

test.for([
  ["kill", 2, "node2 is unknown; expected one of node1, node3, node4"],
  ["kill", 5, "node5 is unknown; expected one of"],
] as const)("the fault %s on node %i is rejected", async ([act, number, reason]) => {
  const { faults, done, reported } = createFixture();
  await expect(faults.execute({ kind: "node-fault", act, number })).rejects.toThrow(reason);
  expect([...done, ...reported]).toEqual([]);
});

test.for([
  ["pause", 3, "node3 is not running"],
  ["start", 1, "node1 is already running"],
] as const)("the fault %s on node %i changes nothing", async ([act, number, message]) => {
  const { faults, done } = createFixture();
  expect(await faults.execute({ kind: "node-fault", act, number })).toBe(message);
  expect(done).toEqual([]);
});

function recordingInjection(applied: unknown[]): FaultInjection {
  return {
    async applyFault(request) {
      applied.push(request);
      return "pulled";
    },
    clearFaults: async () => void applied.push("let go"),
    listLabels: (number) => (number === 4 ? [{ text: "clock +1h", hampers: false }] : []),
    clone: () => ({ program: "node", args: [], env: {}, logFile: "" }),
  };
}

test("network faults are applied and cleared, only on existing nodes", async () => {
  const applied: unknown[] = [];
  const { faults } = createFixture(recordingInjection(applied));
  const partition = { kind: "partition", numbers: [1, 3], oneWay: false } as const;
  expect(await faults.execute(partition)).toBe("pulled");
  await faults.execute({ kind: "part-fault", act: "let-go" });
  expect(applied).toEqual([partition, "let go"]);
  await expect(faults.execute({ ...partition, numbers: [2] })).rejects.toThrow("node2 is");
  expect(faults.listLabels()).toEqual([{ number: 4, text: "clock +1h", hampers: false }]);
});

test.for([
  { kind: "partition", numbers: [1], oneWay: false },
  { kind: "clock", numbers: [1], offMs: 1 },
  { kind: "node-fault", act: "clone", number: 1 },
] as const)(
  "the error for the fault %j suggests `start --faults` if fault injection is disabled",
  async (request) => {
    const { faults } = createFixture();
    await expect(faults.execute(request)).rejects.toThrow(
      "start it with `npx dstack-cluster start --faults`",
    );
    await faults.execute({ kind: "part-fault", act: "let-go" });
  },
);

test("a clone is started only once, listed with its node, and stopped", async () => {
  const { faults, done } = createFixture(recordingInjection([]));
  const clone = { kind: "node-fault", act: "clone", number: 1 } as const;
  await faults.execute(clone);
  expect(faults.listLabels()).toContainEqual({ number: 1, ...clonedLabel });
  await expect(faults.execute(clone)).rejects.toThrow("node1-clone is already running");
  const end = { ...clone, act: "end-clone" } as const;
  expect(await faults.execute(end)).toBe("node1-clone ended");
  expect(await faults.execute(end)).toBe("node1-clone has already exited");
  expect(done).toEqual(["start node1-clone", "SIGKILL node1-clone"]);
});
