import { once } from "node:events";
import { expect, test } from "vitest";
import { RefusedError } from "../../../../../node/client/index.ts";
import type { Market } from "../../../../../scripts/optional/jobs/worker/market.ts";
import {
  runWorker,
  type WorkerOptions,
} from "../../../../../scripts/optional/jobs/worker/worker.ts";

const capabilities = { cpu: 1, memoryMb: 64, docker: false, wasm: true, network: false };

/** Offers two jobs, which somebody else has already taken. */
function runTestWorker(
  calls: unknown[],
  options: Pick<WorkerOptions, "jobsMax" | "drainSignal">,
  call = async (_route: string, _request: { readonly signal: AbortSignal }) => [
    { id: "c1" },
    { id: "c2" },
  ],
) {
  const signedCall = async (route: string, body: { readonly free?: boolean }) => {
    const [act = ""] = route.split("/").slice(-1);
    calls.push(body.free === undefined ? act : { free: body.free });
    if (act !== "claim") return {};
    const taken = { status: 409, code: "job.taken", title: "Taken", outcome: "definite" } as const;
    throw new RefusedError(taken, { outcome: "definite", idempotencyKey: null });
  };
  const market = { signedCall, call };
  return runWorker({
    market: market as unknown as Market,
    programs: {},
    log: () => undefined,
    content: { fetch: () => expect.unreachable(), upload: () => expect.unreachable() },
    capabilities: { ...capabilities, gpuModel: null, vramMb: 0 },
    contact: null,
    minReward: 0n,
    policy: null,
    abortSignal: new AbortController().signal,
    ...options,
  });
}

test("a worker reports itself as busy as soon as it has claimed its last job", async () => {
  const calls: unknown[] = [];
  const finishing = new AbortController().signal;
  expect(await runTestWorker(calls, { jobsMax: 1, drainSignal: finishing })).toEqual(["lost"]);
  expect(calls).toEqual(["register", "claim", { free: false }]);
});

test("a worker that is shutting down reports itself as busy", async () => {
  const calls: unknown[] = [];
  const finishing = AbortSignal.abort();
  expect(await runTestWorker(calls, { jobsMax: null, drainSignal: finishing })).toEqual([]);
  expect(calls).toEqual(["register", { free: false }]);
});

test("a worker that is asked to stop does not wait for offers from a silent cluster", async () => {
  const stop = new AbortController();
  const options = { jobsMax: null, drainSignal: stop.signal };
  const outcomes = await runTestWorker([], options, async (_route, { signal }) => {
    setImmediate(() => stop.abort());
    await once(signal, "abort");
    throw signal.reason;
  });
  expect(outcomes).toEqual([]);
  expect(stop.signal.aborted).toBe(true);
});
