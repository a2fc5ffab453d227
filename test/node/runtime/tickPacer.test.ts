/** Three main loops on a fake clock. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { Boot } from "../../../node/src/consensus/state/ids.ts";
import type { Journal } from "../../../node/src/runtime/ports.ts";
import { createRunner } from "../../../node/src/runtime/runner.ts";
import { a, b, c } from "../consensus/boots.ts";
import { createServingCluster } from "../consensus/protocol/cluster.ts";
import { propose, receive, wallMsAt } from "../consensus/support.ts";

const tickMs = 34;

async function startIdleCluster(suspectAfterMs = 1_000) {
  const cluster = createServingCluster([a, b, c]);
  vi.useFakeTimers({ now: cluster.replica(a).nowMs });
  onTestFinished(() => void vi.useRealTimers());
  const journal: Partial<Journal> = { write: async () => undefined };
  const heartbeatTimesMs: number[] = [];
  const runners = new Map<string, ReturnType<typeof createRunner>>();
  const getRunner = ({ bootKey }: Boot) => runners.get(bootKey) ?? expect.unreachable();
  for (const self of [a, b, c]) {
    const runner = createRunner({
      machineGuard: { filter: (next) => next, release: () => [] },
      replica: cluster.replica(self),
      journal: journal as Journal,
      send({ to, message }) {
        if (message.kind === "append" && to.member === b.member) heartbeatTimesMs.push(Date.now());
        getRunner(to).input(receive(self, message));
      },
      executeBatch: ({ wallMs }) => ({
        kind: "propose",
        wallMs,
        commands: [{ ticket: 0, payload: Uint8Array.of(1) }],
      }),
      uncommitted: () => 0,
      isReady: () => true,
      isOverloaded: () => false,
      isAwaited: () => true,
      clock: () => ({ monotonicMs: Date.now(), wallMs: wallMsAt(Date.now()) }),
      tickMs,
      onInternalError: (error) => expect.unreachable(String(error)),
    });
    runners.set(self.bootKey, runner);
    runner.start({ perform: () => undefined, pauseAfter: () => 0 });
    runner.input({ kind: "timeout-changed", suspectAfterMs });
    onTestFinished(runner.stop);
  }
  await vi.advanceTimersByTimeAsync(2_000);

  /** Lets five heartbeats pass. */
  async function countTicks(): Promise<readonly number[]> {
    const seen = [...runners.values()].map(({ replica }) => ({
      replica,
      times: new Set([replica().nowMs]),
    }));
    for (let turn = 0; turn < 30; turn += 1) {
      await vi.advanceTimersByTimeAsync(tickMs / 2);
      for (const { replica, times } of seen) times.add(replica().nowMs);
    }
    return seen.map(({ times }) => times.size - 1);
  }

  return { getRunner, heartbeatTimesMs, countTicks };
}

test("idle members tick once per heartbeat, and the leader skips no heartbeat", async () => {
  const { countTicks, heartbeatTimesMs } = await startIdleCluster();
  heartbeatTimesMs.length = 0;
  expect(await countTicks()).toEqual([5, 5, 5]);
  expect(heartbeatTimesMs).toHaveLength(5);
});

test("a write makes all members tick three times per heartbeat", async () => {
  const { getRunner, countTicks } = await startIdleCluster();
  getRunner(a).input(propose(1));
  await vi.advanceTimersByTimeAsync(5);
  expect(await countTicks()).toEqual([15, 15, 15]);
});

test("members with a short timeout never tick less often", async () => {
  const { countTicks } = await startIdleCluster(500);
  expect(await countTicks()).toEqual([15, 15, 15]);
});

test("an idle follower suspects a silent leader within one short tick after the timeout", async () => {
  const { getRunner, heartbeatTimesMs } = await startIdleCluster();
  await getRunner(a).stop();
  await vi.advanceTimersByTimeAsync(1_500);
  const silentMs = (getRunner(b).replica().suspicion.sinceMs ?? 0) - (heartbeatTimesMs.at(-1) ?? 0);
  expect(silentMs).toBeGreaterThan(1_000);
  expect(silentMs).toBeLessThanOrEqual(1_000 + tickMs);
});
