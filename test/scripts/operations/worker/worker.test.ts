import { expect, test } from "vitest";
import { RefusedError } from "../../../../node/client/index.ts";
import type { Market } from "../../../../scripts/operations/worker/market.ts";
import { runWorker, type WorkerOptions } from "../../../../scripts/operations/worker/worker.ts";

const capabilities = { cpu: 1, memoryMb: 64, docker: false, wasm: true, network: false };

/** Offers two jobs, which somebody else has already taken. */
function workerWith(heard: unknown[], options: Pick<WorkerOptions, "jobsMax" | "finishing">) {
  const speak = async (route: string, body: { readonly free?: boolean }) => {
    const [act = ""] = route.split("/").slice(-1);
    heard.push(body.free === undefined ? act : { free: body.free });
    if (act !== "claim") return {};
    const taken = { status: 409, code: "job.taken", title: "Taken", outcome: "definite" } as const;
    throw new RefusedError(taken, { outcome: "definite", idempotencyKey: null });
  };
  const market = { signedCall: speak, ask: async () => [{ id: "c1" }, { id: "c2" }] };
  return runWorker({
    market: market as unknown as Market,
    programs: {},
    say: () => undefined,
    content: { fetch: () => expect.unreachable(), keep: () => expect.unreachable() },
    capabilities: { ...capabilities, gpuModel: null, vramMb: 0 },
    contact: null,
    minReward: 0n,
    policy: null,
    leaving: new AbortController().signal,
    ...options,
  });
}

test("a worker reports that it is not free as soon as it has claimed its last job", async () => {
  const heard: unknown[] = [];
  const finishing = new AbortController().signal;
  expect(await workerWith(heard, { jobsMax: 1, finishing })).toEqual(["lost"]);
  expect(heard).toEqual(["register", "claim", { free: false }]);
});

test("a finishing worker reports that it is not free", async () => {
  const heard: unknown[] = [];
  const finishing = AbortSignal.abort();
  expect(await workerWith(heard, { jobsMax: null, finishing })).toEqual([]);
  expect(heard).toEqual(["register", { free: false }]);
});
