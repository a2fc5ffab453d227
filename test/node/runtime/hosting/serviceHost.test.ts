import { Session } from "node:inspector";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Ticket } from "../../../../node/src/consensus/input.ts";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import {
  createHandlers,
  toCallCommand,
  toRequest,
} from "../../../../node/src/framework/command.ts";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { createTask } from "../../../../node/src/runtime/hosting/deadline.ts";
import {
  createServiceHost,
  getCurrentService,
  runAsService,
  runWithServiceDeadlineLater,
} from "../../../../node/src/runtime/hosting/serviceHost.ts";
import { createExecutor } from "../../../../node/src/runtime/state/executor.ts";
import { encodeRequest } from "../../../../node/src/stateMachine/request.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { createCurrentMachine, storeOptions } from "../../../support/storeCommands.ts";

/** The number of keys in the store itself, which a command must not change before it has ended. */
let keysWritten = (): number => 0;

const rows = service("rows", { rows: table(z.string()) })
  .command("POST /row", { body: z.string() }, ({ rows, body }) => rows.set(body, body))
  .command("POST /looks", ({ rows }) => {
    rows.set("looks", "x");
    return [rows.size, keysWritten()];
  })
  .command("POST /endless", ({ rows }) => {
    for (let at = 0; ; at += 1) {
      rows.set(String(at % 1_000), "x");
      rows.delete(String((at * 7) % 1_000));
      // Once the entry is full, each of these throws.
      if (at > 20_000) for (;;);
    }
  });

/** A leader, and a follower that only applies the log. */
function createLeaderAndFollower(
  deadlineMs: () => number,
  quotaBytes = Number.POSITIVE_INFINITY,
  rootPassword: string | null = null,
) {
  const noted: unknown[] = [];
  const host = createServiceHost({
    url: "http://leader.test",
    cluster: () => ({ chainId: 1, contract: "0x", members: [], departing: [], slots: {} }),
    log: { warn: () => undefined, error: (fields) => void noted.push(fields) },
    count: (...counted) => void noted.push(counted),
  });
  const runInServiceStep: typeof host.runInServiceStep = function* ({ name }, run) {
    const task = createTask(deadlineMs(), () => runAsService(name, run));
    yield task;
    return task.result();
  };
  const handlers = createHandlers([rows], { ...host, runInServiceStep });
  const leader = createCurrentMachine({ ...storeOptions, handlers, quotaBytes, rootPassword });
  const follower = createCurrentMachine();
  let index = 1;
  return {
    leader,
    follower,
    noted,
    carryOut(route: string, body?: string) {
      const command = toCallCommand(route, { params: {}, query: null, body });
      const request = toRequest(rows, command, { caller: null, idempotencyKey: null });
      const position = { index, term: term(1), timeMs: 5 };
      const proposed = leader.propose(encodeRequest(request), position);
      if (proposed.payload === null) return proposed.fault;
      index += 1;
      follower.apply({ ...position, payload: proposed.payload });
      return leader.apply({ ...position, payload: proposed.payload });
    },
  };
}

test("a command terminated at any point writes nothing, and later commands still run", () => {
  let ms = 0;
  const { leader, follower, carryOut } = createLeaderAndFollower(() => ms);
  for (let at = 1; at <= 40; at += 1) {
    ms = 1 + (at % 20);
    expect(carryOut("POST /endless")).toMatchObject({ code: "command.failed" });
    ms = 60_000;
    expect(carryOut("POST /row", `row ${at}`)).toMatchObject({ kind: "applied" });
    expect(finish(leader.hash())).toBe(finish(follower.hash()));
  }
  expect(finish(leader.capture())).toEqual(finish(follower.capture()));
  expect(leader.store().data.keyCount).toBe(40);
  expect(getCurrentService()).toBeUndefined();
});

function countEvaluations(): () => number {
  const post = vi.spyOn(Session.prototype, "post");
  onTestFinished(() => post.mockRestore());
  return () => post.mock.calls.length;
}

test("a batch of commands shares an evaluation, and a termination fails only its own command", () => {
  const limitsMs = [60_000, 60_000, 5, 60_000, 60_000];
  const { leader, noted } = createLeaderAndFollower(() => limitsMs.shift() ?? 0);
  const commands = ["a", "b", undefined, "c", "d"].map((body, ticket) => {
    const route = body === undefined ? "POST /endless" : "POST /row";
    const command = toCallCommand(route, { params: {}, query: null, body });
    const payload = toRequest(rows, command, { caller: null, idempotencyKey: null });
    return { ticket: ticket as Ticket, payload };
  });
  const replica = { leadership: { stage: "active", term: term(1) }, log: { last: { index: 0 } } };
  const denials: unknown[] = [];
  const evaluationCount = countEvaluations();

  const proposed = createExecutor(leader, 60_000)(
    { kind: "propose", wallMs: 5, commands },
    replica as Replica,
    (ticket, { code }) => denials.push([ticket, code, getCurrentService()]),
    () => expect.unreachable(),
  );

  expect(proposed.commands.map(({ ticket }) => ticket)).toEqual([0, 1, 3, 4]);
  expect(denials).toEqual([[2, "command.failed", undefined]]);
  expect(noted).toContainEqual(expect.objectContaining({ what: "POST /endless" }));
  expect(leader.store().data.keyCount).toBe(4);
  expect(evaluationCount()).toBe(2);
});

test("code that runs later has its own time limit, scope and outcome", async () => {
  const error = new Error("a slip");
  const runs = [
    getCurrentService,
    () => {
      for (;;);
    },
    () => {
      throw error;
    },
    getCurrentService,
  ];
  const outcomes = await Promise.allSettled(
    runs.map((run, nth) => runWithServiceDeadlineLater({ ...rows, name: `s${nth}` }, run)),
  );
  expect(outcomes).toMatchObject([
    { value: "s0" },
    { reason: { message: expect.stringContaining("it was terminated") } },
    { reason: error },
    { value: "s3" },
  ]);
});

test("a full store is not logged or counted as a failure of the service", () => {
  const { carryOut, noted } = createLeaderAndFollower(() => 60_000, 1);
  const outcomes = ["a", "b"].map((row) => carryOut("POST /row", row));
  expect(JSON.stringify(outcomes[1])).toContain("database space exceeded");
  expect(noted).toEqual([]);
});

test("a caller without permission is not logged or counted as a failure of the service", () => {
  const { carryOut, noted } = createLeaderAndFollower(() => 60_000, Number.POSITIVE_INFINITY, "");
  expect(JSON.stringify(carryOut("POST /row", "a"))).toContain("user name is empty");
  expect(noted).toEqual([]);
});

test("a terminated command is logged with its name and duration", () => {
  const { carryOut, noted } = createLeaderAndFollower(() => 5);
  const reason = expect.stringMatching(/it was terminated after \d+ ms: expected at most 5 ms/);
  expect(carryOut("POST /endless")).toEqual({ code: "command.failed", reason });
  const failed = { service: "rows", what: "POST /endless", reason };
  expect(noted).toEqual([["service_failures_total", { service: "rows" }], failed]);
});

test("the store changes only after a command has finished, so termination cannot corrupt it", () => {
  const { leader, carryOut } = createLeaderAndFollower(() => 60_000);
  keysWritten = () => leader.store().data.keyCount;
  carryOut("POST /row", "before");
  expect(carryOut("POST /looks")).toMatchObject({ result: "200[2,1]" });
  expect(keysWritten()).toBe(2);
});

function warningHost() {
  const warnings: unknown[] = [];
  const host = createServiceHost({
    url: "http://leader.test",
    cluster: () => expect.unreachable(),
    log: { warn: (fields) => void warnings.push(fields), error: () => undefined },
    count: () => undefined,
  });
  return { host, warnings };
}

test("a slow command is reported, except on its first run", () => {
  const { host, warnings } = warningHost();
  for (const ms of [200, 50, 51]) host.onDuration("rows", "POST /row", ms);
  host.onDuration("rows", "POST /looks", 200);
  expect(warnings).toEqual([{ service: "rows", what: "POST /row", ms: 51 }]);
});

test("the CPU time is read at most once a millisecond", () => {
  const { host } = warningHost();
  const now = vi.spyOn(performance, "now");
  const usage = vi.spyOn(process, "threadCpuUsage");
  onTestFinished(() => void vi.restoreAllMocks());
  const readings = [10, 10.5, 11, 11.5, 70].map((timeMs) => {
    now.mockReturnValue(timeMs);
    usage.mockReturnValue({ user: timeMs * 1_000, system: 0 });
    return host.nowMs();
  });
  expect(readings).toEqual([10, 10, 11, 11, 70]);
});

test("time spent off the CPU does not count towards a slow command", () => {
  const { host, warnings } = warningHost();
  host.onDuration("rows", "POST /row", 0);
  const startMs = host.nowMs();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  host.onDuration("rows", "POST /row", host.nowMs() - startMs);
  expect(warnings).toEqual([]);
});
