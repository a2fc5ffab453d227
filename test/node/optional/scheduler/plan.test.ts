import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  type Options,
  type Plan,
  plan,
  type Strategy,
} from "../../../../node/src/optional/scheduler/plan.ts";
import { createMeritCalculator } from "../../../../node/src/optional/scheduler/score.ts";
import type { Job, Worker } from "../../../../node/src/optional/scheduler/types.ts";

const worker = (address: string, overrides: Partial<Worker> = {}): Worker => ({
  address,
  verified: false,
  reputation: 500,
  docker: true,
  wasm: true,
  network: true,
  free: overrides.total ?? { cpu: 4, memoryMb: 8192 },
  total: { cpu: 4, memoryMb: 8192 },
  gpuModel: null,
  vramMb: 0,
  latencyMs: 20,
  price: 1,
  group: address,
  ...overrides,
});
const job = (id: string, overrides: Partial<Job> = {}): Job => ({
  id,
  kind: "docker",
  needs: { cpu: 1, memoryMb: 1024 },
  gpuModel: null,
  vramMb: 0,
  minReputation: 0,
  verifiedOnly: false,
  network: false,
  priority: 0,
  startByMs: 0,
  reward: 1e15,
  provider: null,
  avoid: [],
  ...overrides,
});
const cpu = (count: number) => ({ cpu: count, memoryMb: 1024 });
const placed = ({ assignments }: Plan): Record<string, string> =>
  Object.fromEntries(assignments.map((each) => [each.job, each.worker]));
const waitingReasons = ({ waiting }: Plan) => waiting.map((each) => each.why);

test("jobs are placed by priority, then by age, and wait if there is no room", () => {
  const jobs = [
    job("young", { needs: cpu(2), startByMs: 2 }),
    job("old", { needs: cpu(2), startByMs: 1 }),
    job("urgent", { needs: cpu(2), startByMs: 3, priority: 1 }),
  ];
  const { assignments, waiting } = plan([worker("a")], jobs);
  expect(assignments.map((each) => each.job)).toEqual(["urgent", "old"]);
  expect(waiting).toEqual([{ job: "young", why: "the only one who could is busy" }]);
});

test.each([
  [{ kind: "wasm" }, "nobody runs wasm"],
  [{ provider: "c" }, "nobody is c"],
  [{ verifiedOnly: true }, "nobody is verified"],
  [{ minReputation: 900 }, "nobody has a reputation of 900"],
  [{ gpuModel: "H100" }, "nobody has the GPU H100"],
  [{ vramMb: 80_000 }, "nobody has 80000 MB of VRAM free"],
  [{ needs: cpu(5) }, "nobody has 5 CPUs"],
  [{ needs: { cpu: 1, memoryMb: 9000 } }, "nobody has 9000 MB of memory"],
  [{ avoid: ["a", "b"] }, "nobody has not had a turn at it"],
  [{ gpuModel: "A100", minReputation: 600 }, "nobody has a reputation of 600 and has the GPU A100"],
  [{ needs: cpu(4) }, "all 2 who could are busy"],
] satisfies [Partial<Job>, string][])(
  "a job that requires %o waits with the reason: %s",
  (requirements, reason) => {
    const workers = [
      worker("a", { wasm: false, free: cpu(3), gpuModel: "A100", vramMb: 40_000 }),
      worker("b", { wasm: false, free: cpu(3), reputation: 800 }),
    ];
    expect(waitingReasons(plan(workers, [job("j", requirements)]))).toEqual([reason]);
    expect(waitingReasons(plan([], [job("j", requirements)]))).toEqual(["there are no workers"]);
  },
);

test("each strategy prefers a different worker", () => {
  const workers = [
    worker("busy", { free: { cpu: 1, memoryMb: 8192 } }),
    worker("cheap", { free: { cpu: 3, memoryMb: 8192 }, price: 0.1 }),
    worker("idle"),
    worker("trusted", { free: { cpu: 3, memoryMb: 8192 }, verified: true }),
  ];
  const favourite = (options: Options) => plan(workers, [job("j")], options).assignments[0]?.worker;
  expect(favourite({ strategy: "spread" })).toBe("idle");
  expect(favourite({ strategy: "binpack" })).toBe("busy");
  expect(favourite({ strategy: "trust" })).toBe("trusted");
  expect(favourite({ strategy: "cost" })).toBe("cheap");
  expect(favourite({ weights: { load: 0, trust: 0, cost: 5 } })).toBe("cheap");
});

test("placement ties go to the worker with the lowest address", () => {
  expect(placed(plan([worker("b"), worker("a"), worker("c")], [job("j")]))).toEqual({ j: "a" });
});

test("the spread strategy uses another machine first, and binpack fills one machine", () => {
  const workers = ["a1", "a2", "b1", "b2"].map((name) => worker(name, { group: name.slice(0, 1) }));
  const jobs = ["1", "2", "3", "4"].map((id) => job(id));
  expect(placed(plan(workers, jobs))).toEqual({ 1: "a1", 2: "b1", 3: "a2", 4: "b2" });
  const packed = plan(workers, jobs, { strategy: "binpack" });
  expect(placed(packed)).toEqual({ 1: "a1", 2: "a1", 3: "a1", 4: "a1" });
});

describe("replicas of one deployment", () => {
  const big = { cpu: 64, memoryMb: 65_536 };
  const replicas = ["1", "2", "3"].map((id) => job(id, { replicaOf: "web" }));

  test.each<Strategy>(["spread", "binpack", "trust", "cost", "pareto"])(
    "replicas of one deployment are placed on different workers by %s, however good one worker is",
    (strategy) => {
      const best = worker("a", { total: big, verified: true, price: 0.1, latencyMs: 1 });
      const where = placed(plan([best, worker("b"), worker("c")], replicas, { strategy }));
      expect(Object.values(where).sort()).toEqual(["a", "b", "c"]);
    },
  );

  test("replicas of one deployment share a machine before they share a worker, counting replicas that already run", () => {
    const workers = [
      worker("a1", { group: "a", total: big, replicas: ["web"] }),
      worker("a2", { group: "a" }),
      worker("b", { free: cpu(1) }),
    ];
    expect(placed(plan(workers, replicas))).toEqual({ 1: "b", 2: "a2", 3: "a1" });
  });
});

test("ten jobs of 0.1 CPU fit into one CPU despite rounding", () => {
  const tenths = Array.from({ length: 11 }, (_, n) => job(`${n}`, { needs: cpu(0.1) }));
  const one = worker("a", { total: { cpu: 1, memoryMb: 65_536 } });
  expect(plan([one], tenths).assignments).toHaveLength(10);
  const nearlyFull = { ...one, free: { cpu: 1 - 0.9, memoryMb: 65_536 } };
  expect(plan([nearlyFull], tenths).assignments).toHaveLength(1);
});

test("two jobs are not assigned the same VRAM", () => {
  const gpu = worker("a", { gpuModel: "H100", vramMb: 80_000 });
  const jobs = ["1", "2"].map((id) => job(id, { gpuModel: "H100", vramMb: 50_000 }));
  expect(placed(plan([gpu], jobs))).toEqual({ 1: "a" });
});

test("a missing price is no advantage, and an extreme price does not hide other differences", () => {
  const workers = [
    worker("silent", { price: 0 }),
    worker("dear", { price: 3 }),
    worker("fair", { price: 2 }),
    worker("mad", { price: 1e12 }),
  ];
  expect(placed(plan(workers, [job("j")], { strategy: "cost" }))).toEqual({ j: "fair" });
});

test("the pareto strategy moves a job to make room for a later job", () => {
  const workers = [worker("large", { total: cpu(8) }), worker("small", { total: cpu(2) })];
  const jobs = [job("1", { needs: cpu(2) }), job("2", { needs: cpu(8) })];
  expect(placed(plan(workers, jobs))).toEqual({ 1: "large" });
  expect(placed(plan(workers, jobs, { strategy: "pareto" }))).toEqual({ 1: "small", 2: "large" });
});

const greedy = ["spread", "binpack", "trust", "cost"] as const;
const options: fc.Arbitrary<Options> = fc.record({
  strategy: fc.constantFrom(...greedy, "pareto" as const),
  seed: fc.nat(),
  evaluationsMax: fc.constant(60),
});
const names = ["a", "b", "c", "d", "e", "f"];
const gpuModel = fc.constantFrom(null, null, "H100");
const amounts = (max: number) =>
  fc.record({
    cpu: fc.integer({ min: 1, max: max * 10 }).map((tenths) => tenths / 10),
    memoryMb: fc.integer({ min: 1, max: max * 1024 }),
  });
const workers = fc
  .uniqueArray(fc.constantFrom(...names), { maxLength: 6 })
  .chain((addresses) => fc.tuple(...addresses.map(arbitraryWorker)));
const jobs = fc
  .array(
    fc.record({
      kind: fc.constantFrom("docker" as const, "wasm" as const),
      needs: amounts(3),
      gpuModel,
      vramMb: fc.constantFrom(0, 0, 30),
      minReputation: fc.constantFrom(0, 0, 500),
      verifiedOnly: fc.constantFrom(false, false, true),
      network: fc.boolean(),
      priority: fc.nat(2),
      startByMs: fc.nat(3),
      reward: fc.nat(5),
      provider: fc.constantFrom(null, null, null, "a"),
      avoid: fc.subarray(names, { maxLength: 2 }),
    }),
    { maxLength: 12 },
  )
  .map((all) => all.map((each, index): Job => ({ ...each, id: `${index}` })));

function arbitraryWorker(address: string): fc.Arbitrary<Worker> {
  return fc
    .record({
      verified: fc.boolean(),
      reputation: fc.nat(1000),
      total: amounts(8),
      gpuModel,
      docker: fc.boolean(),
      wasm: fc.boolean(),
      network: fc.boolean(),
      vramMb: fc.constantFrom(0, 40, 80),
      latencyMs: fc.option(fc.nat(300)),
      price: fc.nat(5),
      busy: fc.constantFrom(0, 0.5),
      group: fc.constantFrom("x", "y", "z"),
    })
    .map(({ busy, ...fields }) => {
      const free = {
        cpu: fields.total.cpu * (1 - busy),
        memoryMb: Math.floor(fields.total.memoryMb / 2),
      };
      return { ...fields, address, free };
    });
}

/** The plain calculation: the sum of the jobs placed there, in thousandths of a CPU. */
function remainingCapacity(worker: Worker, all: readonly Job[], { assignments }: Plan) {
  const assigned = assignments.flatMap((each) =>
    each.worker === worker.address ? all.filter(({ id }) => id === each.job) : [],
  );
  const sum = (amount: (job: Job) => number) =>
    assigned.reduce((total, each) => total + amount(each), 0);
  return {
    milliCpu: Math.round(worker.free.cpu * 1000) - sum(({ needs }) => Math.round(needs.cpu * 1000)),
    memoryMb: worker.free.memoryMb - sum(({ needs }) => needs.memoryMb),
    vramMb: worker.vramMb - sum(({ vramMb }) => vramMb),
  };
}

function isEligible(worker: Worker, job: Job): boolean {
  return (
    (job.kind === "docker" ? worker.docker : worker.wasm) &&
    (job.gpuModel === null || job.gpuModel === worker.gpuModel) &&
    (job.provider === null || job.provider === worker.address) &&
    (worker.verified || !job.verifiedOnly) &&
    (worker.network || !job.network) &&
    worker.reputation >= job.minReputation &&
    worker.price <= job.reward &&
    !job.avoid.includes(worker.address)
  );
}

describe("for any workers, jobs and strategy", () => {
  test("each job is placed once or waits, within each worker's capacity and capabilities", async () => {
    await fc.assert(
      fc.property(workers, jobs, options, (workers, jobs, options) => {
        const result = plan(workers, jobs, options);
        const named = [...result.assignments, ...result.waiting].map((each) => each.job);
        expect(named.sort()).toEqual(jobs.map(({ id }) => id).sort());
        for (const worker of workers) {
          expect(
            Math.min(...Object.values(remainingCapacity(worker, jobs, result))),
          ).toBeGreaterThanOrEqual(0);
        }
        for (const each of result.assignments) {
          const worker = workers.find(({ address }) => address === each.worker);
          const job = jobs.find(({ id }) => id === each.job);
          expect(worker && job && isEligible(worker, job)).toBe(true);
        }
      }),
    );
  });

  test("no job waits while an eligible worker has room", async () => {
    await fc.assert(
      fc.property(workers, jobs, options, (workers, jobs, options) => {
        const result = plan(workers, jobs, options);
        const waiting = jobs.filter(({ id }) => result.waiting.some((each) => each.job === id));
        const overlooked = waiting.filter((job) =>
          workers.some((worker) => {
            const left = remainingCapacity(worker, jobs, result);
            const hasRoom =
              left.milliCpu >= Math.round(job.needs.cpu * 1000) &&
              left.memoryMb >= job.needs.memoryMb &&
              left.vramMb >= job.vramMb;
            return hasRoom && isEligible(worker, job);
          }),
        );
        expect(overlooked).toEqual([]);
      }),
    );
  });

  test("the order of the input does not change the plan", async () => {
    const shuffled = fc.tuple(workers, jobs).chain(([workers, jobs]) =>
      fc.record({
        workers: fc.constant(workers),
        jobs: fc.constant(jobs),
        otherWorkers: fc.shuffledSubarray(workers, { minLength: workers.length }),
        otherJobs: fc.shuffledSubarray(jobs, { minLength: jobs.length }),
      }),
    );
    await fc.assert(
      fc.property(shuffled, options, ({ workers, jobs, otherWorkers, otherJobs }, options) => {
        expect(plan(otherWorkers, otherJobs, options)).toEqual(plan(workers, jobs, options));
      }),
    );
  });
});

test("pareto is never worse than the trust or cost strategy in both trust and cost", async () => {
  const sameRank = jobs.map((all) => all.map((each) => ({ ...each, priority: 0 })));
  await fc.assert(
    fc.property(workers, sameRank, options, (workers, jobs, { seed }) => {
      const merits = createMeritCalculator(workers);
      const measured = (result: Plan) => {
        const assignedMerits = workers.flatMap((worker) =>
          result.assignments.flatMap((each) =>
            each.worker === worker.address ? [merits(worker)] : [],
          ),
        );
        const sum = (merit: "trust" | "cost") =>
          assignedMerits.reduce((total, each) => total + each[merit], 0);
        return { waiting: result.waiting.length, trust: sum("trust"), cost: sum("cost") };
      };
      const weights = { latency: 0, load: 0, trust: 1, cost: 1 };
      const found = measured(
        plan(workers, jobs, { strategy: "pareto", weights, evaluationsMax: 60, seed: seed ?? 0 }),
      );
      for (const strategy of ["trust", "cost"] as const) {
        const other = measured(plan(workers, jobs, { strategy }));
        expect(found.waiting).toBeLessThanOrEqual(other.waiting);
        if (found.waiting < other.waiting) continue;
        const ahead = [other.trust - found.trust, other.cost - found.cost];
        expect(Math.min(...ahead) >= -1e-6 && Math.max(...ahead) > 1e-6).toBe(false);
      }
    }),
  );
});
