/**
 * Measures the cluster's write and read performance from the member that receives the request. Only one benchmark runs
 * at a time. Its keys are deleted when it ends, even if it is stopped early or its member is lost.
 */
import { randomUUID } from "node:crypto";
import { ClusterError, getErrorMessage } from "../../errors.ts";
import {
  type At,
  type Served,
  service,
  type TimerContext,
  table,
  value,
  z,
} from "../../framework/service.ts";
import { parseInput } from "../../framework/validation.ts";
import {
  defaultDurationMs,
  type Load,
  measure,
  resultsSchema,
  settings,
  toLoad,
} from "./measure.ts";

const runOwner = z.object({ id: z.string(), member: z.string() });
const tables = {
  keys: table(z.string()),
  /** `end` is the id of the timer that cleans up the benchmark if it does not end normally. */
  current: value(runOwner.extend({ startedMs: z.number(), end: z.string() })),
  last: value(runOwner.extend({ endedMs: z.number(), ...resultsSchema.shape })),
};

/** Grace period after the planned end. After it, the benchmark's member is considered lost. */
const graceMs = 10_000;

const base = service("benchmark", tables);

const endTimer = base.timer("end", z.null(), clearBenchmark);

/** The member that ran a benchmark is gone, and a snapshot does not have the timer. */
base.restored((context) => {
  if (context.current.get() !== undefined) context.at(context.now, endTimer, null);
  return [];
});

const startInput = z.object({ id: z.string(), lastsMs: z.number().default(defaultDurationMs) });

const startedReport = base.report("begun", startInput, (context) => {
  if (context.current.get() !== undefined) context.refuse(409, "benchmark.running");
  const timer = context.at(context.now + context.input.lastsMs + graceMs, endTimer, null);
  context.current.set({
    id: context.input.id,
    member: context.member,
    startedMs: context.now,
    end: timer,
  });
});

const writeReport = base.report(
  "written",
  z.object({ id: z.string(), key: z.string() }),
  (context) => {
    if (context.current.get()?.id !== context.input.id) context.refuse(410, "benchmark.over");
    context.keys.set(context.input.key, "x".repeat(100));
  },
);

const endedReport = base.report("ended", resultsSchema.extend({ id: z.string() }), (context) => {
  const current = context.current.get();
  // A stopped benchmark still reports its results, but they are ignored if another benchmark is running.
  if (current !== undefined && current.id !== context.input.id) return;
  clearBenchmark(context);
  context.last.set({ ...context.input, member: context.member, endedMs: context.now });
});

function clearBenchmark(context: Omit<TimerContext<typeof tables, unknown>, "input">): void {
  const current = context.current.get();
  if (current === undefined) return;
  context.cancel(current.end);
  context.current.delete();
  for (const [key] of context.keys.entries()) context.keys.delete(key);
}

export const benchmark = base
  .query(
    "GET /api/v1/benchmark",
    { open: true, about: "the running benchmark, and the results of the last one" },
    ({ current, last }) => {
      const { id, member, startedMs } = current.get() ?? {};
      const running = id === undefined ? null : { id, member, startedMs };
      return { running, last: last.get() ?? null };
    },
  )
  .raw(
    "POST /api/v1/benchmark/start",
    {
      repeatable: true,
      about: `writes and reads for up to ${defaultDurationMs / 1_000} seconds, then deletes its keys; 409 while another one runs. JSON may set duration (seconds), concurrency, or type: latency (1 client), throughput (16) or stress (128)`,
    },
    async ({ read, refuse }, memberContext) => {
      const load = toLoad(parseSettings(await read(settingsBytesMax), refuse));
      const { clients: concurrency, lastsMs } = load;
      const id = randomUUID();
      try {
        await memberContext.report(startedReport, { id, lastsMs });
      } catch (error) {
        // This error is not a refusal by the service. For example, there may be no leader.
        if (error instanceof ClusterError) throw error;
        refuse(409, "benchmark.running", {
          detail: "a benchmark is already running: stop it, or wait until it ends",
        });
      }
      runBenchmark(id, load, memberContext).catch((error) =>
        memberContext.warn(
          { reason: getErrorMessage(error) },
          "failed to record the benchmark's results",
        ),
      );
      return Response.json({ id, member: memberContext.member, lastsMs, concurrency });
    },
  )
  .command(
    "POST /api/v1/benchmark/stop",
    { about: "stops the running benchmark", body: z.strictObject({}).optional() },
    (context) => {
      const { id = null } = context.current.get() ?? {};
      clearBenchmark(context);
      return { stopped: id };
    },
  );

const settingsBytesMax = 1_024;

function parseSettings(body: Uint8Array, refuse: Served<unknown>["refuse"]) {
  let json: unknown;
  try {
    json = JSON.parse(new TextDecoder().decode(body) || "{}");
  } catch {
    return refuse(400, "request.notJson", { detail: "the body: expected JSON, or none" });
  }
  const parsed = parseInput(settings, "body", json);
  if ("data" in parsed) return parsed.data as z.output<typeof settings>;
  return refuse(400, "request.invalid", { detail: parsed.problems.join("; "), ...parsed });
}

async function runBenchmark(
  id: string,
  load: Load,
  memberContext: At<typeof tables>,
): Promise<void> {
  const stopped = new AbortController();
  const operations = {
    write: (key: string) =>
      memberContext.report(writeReport, { id, key }).catch((error: unknown) => {
        // The service refused the write, which means that the benchmark was stopped.
        if (!(error instanceof ClusterError)) stopped.abort();
        throw error;
      }),
    async read() {
      const url = `${memberContext.endpoint}/api/v1/benchmark?consistency=linearizable`;
      const response = await memberContext.serve(new Request(url));
      await response.arrayBuffer();
      if (!response.ok) throw new Error(`the response has status ${response.status}`);
    },
  };
  const results = await measure(
    operations,
    load,
    AbortSignal.any([memberContext.signal, stopped.signal]),
  );
  await memberContext.report(endedReport, { id, ...results });
}
