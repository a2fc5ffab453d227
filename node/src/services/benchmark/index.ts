/**
 * Measures how many writes and reads the cluster takes, from the member that is asked. Only one benchmark runs at a
 * time. Its keys exist only while it runs, even if somebody stops it or its member is lost.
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
import { defaultDurationMs, type Load, measure, measured, settings, toLoad } from "./measure.ts";

const guarded = { guarded: true } as const;
const runOwner = z.object({ id: z.string(), member: z.string() });
const tables = {
  keys: table(z.string(), guarded),
  /** `end`: the timer that ends it if nothing else does. */
  current: value(runOwner.extend({ startedMs: z.number(), end: z.string() }), guarded),
  last: value(runOwner.extend({ endedMs: z.number(), ...measured.shape }), guarded),
};

/** Grace period after the planned end. After it, the benchmark's member is considered lost. */
const graceMs = 10_000;

const base = service("benchmark", tables);

const end = base.timer("end", z.null(), clear);

const startInput = z.object({ id: z.string(), lastsMs: z.number().default(defaultDurationMs) });

const begun = base.report("begun", startInput, (c) => {
  if (c.current.get() !== undefined) c.refuse(409, "benchmark.running");
  const timer = c.at(c.now + c.input.lastsMs + graceMs, end, null);
  c.current.set({ id: c.input.id, member: c.member, startedMs: c.now, end: timer });
});

const written = base.report("written", z.object({ id: z.string(), key: z.string() }), (c) => {
  if (c.current.get()?.id !== c.input.id) c.refuse(410, "benchmark.over");
  c.keys.set(c.input.key, "x".repeat(100));
});

const ended = base.report("ended", measured.extend({ id: z.string() }), (c) => {
  const current = c.current.get();
  // A stopped benchmark has figures too, but they do not count while another one runs.
  if (current !== undefined && current.id !== c.input.id) return;
  clear(c);
  c.last.set({ ...c.input, member: c.member, endedMs: c.now });
});

function clear(c: Omit<TimerContext<typeof tables, unknown>, "input">): void {
  const current = c.current.get();
  if (current === undefined) return;
  c.cancel(current.end);
  c.current.delete();
  for (const [key] of c.keys.entries()) c.keys.delete(key);
}

export const benchmark = base
  .query(
    "GET /api/v1/benchmark",
    { open: true, about: "the running benchmark, and the figures of the last one" },
    ({ current, last }) => {
      const { id, member, startedMs } = current.get() ?? {};
      const running = id === undefined ? null : { id, member, startedMs };
      return { running, last: last.get() ?? null };
    },
  )
  .raw(
    "POST /api/v1/benchmark/start",
    {
      about: `writes and reads for up to ${defaultDurationMs / 1_000} seconds, then deletes its keys; 409 while another one runs. JSON may set duration (seconds), concurrency, or type: latency (1 client), throughput (16) or stress (128)`,
    },
    async ({ read, refuse }, at) => {
      const load = toLoad(parseSettings(await read(settingsBytesMax), refuse));
      const { clients: concurrency, lastsMs } = load;
      const id = randomUUID();
      try {
        await at.report(begun, { id, lastsMs });
      } catch (error) {
        // The service did not refuse it: there is no leader, for example.
        if (error instanceof ClusterError) throw error;
        refuse(409, "benchmark.running", {
          detail: "a benchmark is already running: stop it, or wait until it ends",
        });
      }
      run(id, load, at).catch((error) =>
        at.warn({ reason: getErrorMessage(error) }, "a benchmark's figures are lost"),
      );
      return Response.json({ id, member: at.member, lastsMs, concurrency });
    },
  )
  .command(
    "POST /api/v1/benchmark/stop",
    { about: "stops the running benchmark", body: z.strictObject({}).optional() },
    (c) => {
      const { id = null } = c.current.get() ?? {};
      clear(c);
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
  const read = parseInput(settings, "body", json);
  if ("data" in read) return read.data as z.output<typeof settings>;
  return refuse(400, "request.invalid", { detail: read.problems.join("; "), ...read });
}

async function run(id: string, load: Load, at: At<typeof tables>): Promise<void> {
  const stopped = new AbortController();
  const operations = {
    write: (key: string) =>
      at.report(written, { id, key }).catch((error: unknown) => {
        // The service refused it, so the benchmark was stopped.
        if (!(error instanceof ClusterError)) stopped.abort();
        throw error;
      }),
    async read() {
      const url = `${at.endpoint}/api/v1/benchmark?consistency=linearizable`;
      const response = await at.serve(new Request(url));
      await response.arrayBuffer();
      if (!response.ok) throw new Error(`the response has status ${response.status}`);
    },
  };
  const figures = await measure(operations, load, AbortSignal.any([at.signal, stopped.signal]));
  await at.report(ended, { id, ...figures });
}
