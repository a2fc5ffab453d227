/**
 * Measures how many writes and reads the cluster takes, from the member that is asked. Only one benchmark runs at a
 * time. Its keys exist only while it runs, even if somebody stops it or its member is lost.
 */
import { randomUUID } from "node:crypto";
import { ClusterError, reasonOf } from "../../errors.ts";
import { type At, service, type TimerContext, table, value, z } from "../../framework/service.ts";
import { lastsMs, measure, measured } from "./measure.ts";

const guarded = { guarded: true } as const;
const whose = z.object({ id: z.string(), member: z.string() });
const books = {
  keys: table(z.string(), guarded),
  /** `end`: the timer that ends it if nothing else does. */
  current: value(whose.extend({ startedMs: z.number(), end: z.string() }), guarded),
  last: value(whose.extend({ endedMs: z.number(), ...measured.shape }), guarded),
};

/** Grace after it should have ended. Then its member is gone. */
const lostMs = 10_000;

const base = service("benchmark", books);

const end = base.timer("end", z.null(), clear);

const begun = base.report("begun", whose.pick({ id: true }), (c) => {
  if (c.current.get() !== undefined) c.refuse(409, "benchmark.running");
  const timer = c.at(c.now + lastsMs + lostMs, end, null);
  c.current.set({ ...c.input, member: c.member, startedMs: c.now, end: timer });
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

function clear(c: Omit<TimerContext<typeof books, unknown>, "input">): void {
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
      about: `writes and reads for up to ${lastsMs / 1_000} seconds, then deletes its keys; 409 while another one runs`,
    },
    async ({ refuse }, at) => {
      const id = randomUUID();
      try {
        await at.report(begun, { id });
      } catch (error) {
        // The service did not refuse it: there is no leader, for example.
        if (error instanceof ClusterError) throw error;
        refuse(409, "benchmark.running", { detail: "one goes on already: expected its end" });
      }
      run(id, at).catch((error) =>
        at.warn({ reason: reasonOf(error) }, "a benchmark's figures are lost"),
      );
      return Response.json({ id, member: at.member, lastsMs });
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

async function run(id: string, at: At<typeof books>): Promise<void> {
  const over = new AbortController();
  const ways = {
    write: (key: string) =>
      at.report(written, { id, key }).catch((error: unknown) => {
        // The service refused it, so the benchmark was stopped.
        if (!(error instanceof ClusterError)) over.abort();
        throw error;
      }),
    async read() {
      const url = `${at.endpoint}/api/v1/benchmark?consistency=linearizable`;
      const response = await at.serve(new Request(url));
      await response.arrayBuffer();
      if (!response.ok) throw new Error(`the answer is ${response.status}`);
    },
  };
  const figures = await measure(ways, AbortSignal.any([at.signal, over.signal]));
  await at.report(ended, { id, ...figures });
}
