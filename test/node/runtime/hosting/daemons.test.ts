import { once } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { service } from "../../../../node/src/framework/service.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { type DaemonName, startDaemons } from "../../../../node/src/runtime/hosting/daemons.ts";
import type { AtMember } from "../../../../node/src/runtime/hosting/memberServices.ts";
import { recordingCount, recordingLog } from "../../../support/recorders.ts";

// The fake clock does not replace this module.
vi.mock("node:timers/promises", () => ({
  setTimeout: (ms: number) => new Promise((resolve) => setTimeout(resolve, ms)),
}));

const name = { service: "probe", daemon: "counting" };

function start(
  run: (context: Pick<AtMember, "signal">) => Promise<void>,
  isReady = true,
  isClosed = () => false,
) {
  vi.useFakeTimers();
  const controller = new AbortController();
  onTestFinished(() => {
    controller.abort();
    vi.useRealTimers();
  });
  const failingDaemons = new Set<DaemonName>();
  const [{ log, lines }, counts] = [recordingLog(), recordingCount()];
  startDaemons({
    services: [service(name.service, {}).daemon(name.daemon, run)],
    getContext: () => ({}) as AtMember,
    failingDaemons,
    isReady: () => isReady,
    isClosed,
    log,
    count: counts.count,
    signal: controller.signal,
  });
  const readFailing = () => ({ names: [...failingDaemons], metric: counts.of("daemon_failing") });
  return { lines, readFailing, stop: () => controller.abort() };
}

const noneFailing = { names: [], metric: 0 };

test("a failed daemon is restarted, and stops with its node", async () => {
  const run = vi.fn(() => Promise.reject(new Error("broken")));
  const { lines, stop } = start(run);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(lines[0]?.fields).toEqual({ ...name, reason: "broken" });
  stop();
  await vi.advanceTimersByTimeAsync(600_000);
  expect(run).toHaveBeenCalledTimes(2);
});

test("a daemon counts as failing from its third failure in a row until it has run for 30 s", async () => {
  const run = vi.fn((): Promise<void> => Promise.reject(new Error("broken")));
  const { readFailing } = start(run);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(readFailing()).toEqual(noneFailing);
  await vi.advanceTimersByTimeAsync(6_000);
  expect(run).toHaveBeenCalledTimes(4);
  expect(readFailing()).toEqual({ names: [name], metric: 1 });
  run.mockImplementation(() => new Promise(() => undefined));
  await vi.advanceTimersByTimeAsync(8_000 + 29_000);
  expect(readFailing().names).toEqual([name]);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(readFailing()).toEqual(noneFailing);
});

const noLeader = new CallError({ code: "leader.unknown" }, "no leader");

test.each([
  ["returns", () => Promise.resolve(), true],
  ["finds no leader", () => Promise.reject(noLeader), true],
  ["throws while its member is cut off", () => Promise.reject(new Error("broken")), false],
])("a daemon that %s does not count as failing", async (_, run, isReady) => {
  const { lines, readFailing } = start(run, isReady);
  await vi.advanceTimersByTimeAsync(15_000);
  expect(lines).toHaveLength(5);
  expect(readFailing()).toEqual(noneFailing);
});

test("a daemon does not run while a recovery has closed its member", async () => {
  let isClosed = true;
  const signals: AbortSignal[] = [];
  async function run({ signal }: Pick<AtMember, "signal">): Promise<void> {
    signals.push(signal);
    await once(signal, "abort");
  }
  start(run, true, () => isClosed);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(signals).toEqual([]);
  isClosed = false;
  await vi.advanceTimersByTimeAsync(10_000);
  isClosed = true;
  await vi.advanceTimersByTimeAsync(10_000);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  isClosed = false;
  await vi.advanceTimersByTimeAsync(10_000);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
});
