import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { RefusedError, UnansweredError } from "../../../../../node/client/index.ts";
import { description } from "../../../../../node/src/optional/jobs/schema.ts";
import { startAttempt } from "../../../../../scripts/optional/jobs/worker/attempt.ts";
import type { Market } from "../../../../../scripts/optional/jobs/worker/market.ts";
import type { ProgramExit, Task } from "../../../../../scripts/optional/jobs/worker/program.ts";

test("a job reports its progress, and stops at its deadline even if no member responds", async () => {
  const job = description.parse({
    kind: "wasm",
    module: "a".repeat(32),
    deadline: 1,
    requirements: { cpu: 1, memoryMb: 1 },
  });
  const signedCall = async (route: string, body: { readonly state?: string }) => {
    if (route.endsWith("/claim")) return { fence: 1, leaseMs: 30, job };
    // The members fall silent only once the job runs, however long it takes to start.
    if (body.state === "preparing") return { leaseMs: 30, wanted: "run" };
    heartbeats.push(body);
    throw new UnansweredError("nobody is there", { outcome: "indefinite", idempotencyKey: null });
  };
  const [reports, heartbeats]: [string[], object[]] = [[], []];
  const stopped = Promise.withResolvers<ProgramExit>();
  const running = {
    ended: stopped.promise,
    progress: () => 42,
    pause: async () => undefined,
    stop: async () => stopped.resolve({ exitCode: null, output: "" }),
  };
  const { ended } = startAttempt("c1", {
    market: { signedCall, address: "0x1", contract: "0x2" } as unknown as Market,
    content: { fetch: () => expect.unreachable(), upload: () => expect.unreachable() },
    programs: { wasm: { start: async () => running } },
    log: (sentence) => reports.push(sentence),
  });
  expect(await ended).toBe("lost");
  expect(reports.at(-1)).toContain("its deadline has passed");
  expect(heartbeats).toContainEqual({ fence: 1, state: "running", progress: 42 });
});

type FailingJobOptions = {
  readonly reward: string;
  readonly exitCode: number;
  readonly shareFailures?: true;
};

/** Runs a program that prints its answer and writes it to a file, which cannot be uploaded. */
async function runFailingJob({ reward, exitCode, ...options }: FailingJobOptions) {
  const requirements = { cpu: 1, memoryMb: 1 };
  const request = { kind: "wasm", module: "a".repeat(32), deadline: 1, requirements };
  const job = { ...description.parse(request), reward };
  const [reports, sentErrors]: [string[], unknown[]] = [[], []];
  const signedCall = async (route: string, { error }: { readonly error?: string }) => {
    if (route.endsWith("/fail")) sentErrors.push(error);
    return { fence: 1, leaseMs: 3_600_000, job, wanted: "run" };
  };
  async function start({ output }: Task) {
    await writeFile(join(output, "file"), "the answer");
    const ended = Promise.resolve({ exitCode, output: "the answer" });
    return { ended, progress: () => 0, pause: async () => undefined, stop: async () => undefined };
  }
  const keep = () => Promise.reject(new Error("no room for the answer"));
  const { ended } = startAttempt("c1", {
    ...options,
    market: { signedCall, address: "0x1", contract: "0x2" } as unknown as Market,
    content: { fetch: () => expect.unreachable(), upload: keep },
    programs: { wasm: { start } },
    log: (sentence) => reports.push(sentence),
  });
  expect(await ended).toBe("failed");
  expect(reports.at(-1)).toContain("the answer");
  return sentErrors;
}

test("a paid job that fails reveals none of its output to its creator", async () => {
  expect(await runFailingJob({ reward: "1", exitCode: 1 })).toEqual(["exit code 1"]);
  const [sentErrors] = await runFailingJob({ reward: "1", exitCode: 0 });
  expect(sentErrors).toContain("could not be submitted");
  expect(sentErrors).not.toContain("the answer");
});

test("the output of a failure is shared if the job has no reward, or the worker chooses to", async () => {
  const shared = ["exit code 1: the answer"];
  expect(await runFailingJob({ reward: "0", exitCode: 1 })).toEqual(shared);
  expect(await runFailingJob({ reward: "1", exitCode: 1, shareFailures: true })).toEqual(shared);
});

/** Runs a job for a member that finds a request with names too large. @returns the calls that carried its results */
async function runSuccessfulJob(reward: string, options: { readonly shareOutput?: true } = {}) {
  const request = { kind: "wasm", module: "a".repeat(32), deadline: 1 };
  const job = {
    ...description.parse({ ...request, requirements: { cpu: 1, memoryMb: 1 } }),
    reward,
  };
  const calls: unknown[] = [];
  const signedCall = async (route: string, body: { text?: string; names?: string[] }) => {
    if (route.endsWith("/log")) calls.push(body.text);
    if (route.endsWith("/complete")) calls.push(body.names ?? "no names");
    if (body.names === undefined) return { fence: 1, leaseMs: 3_600_000, job, wanted: "run" };
    const problem = {
      status: 413,
      code: "request.tooLarge",
      title: "",
      outcome: "definite",
    } as const;
    throw new RefusedError(problem, { outcome: "definite", idempotencyKey: null });
  };
  async function start({ output, onOutput }: Task) {
    await writeFile(join(output, "file"), "");
    onOutput?.("the answer");
    const ended = Promise.resolve({ exitCode: 0, output: "the answer" });
    return { ended, progress: () => 0, pause: async () => undefined, stop: async () => undefined };
  }
  const { ended } = startAttempt("c1", {
    ...options,
    market: { signedCall, address: "0x1", contract: "0x2" } as unknown as Market,
    content: { fetch: () => expect.unreachable(), upload: async () => "cid" },
    programs: { wasm: { start } },
    log: () => undefined,
  });
  expect(await ended).toBe("completed");
  return calls;
}

test("a paid job's output is streamed only if the worker opts in, and a result is submitted without file names if the names are refused", async () => {
  const submissions = [["file"], "no names"];
  expect(await runSuccessfulJob("1")).toEqual(submissions);
  expect(await runSuccessfulJob("1", { shareOutput: true })).toEqual([
    "the answer",
    ...submissions,
  ]);
  expect(await runSuccessfulJob("0")).toEqual(["the answer", ...submissions]);
});
