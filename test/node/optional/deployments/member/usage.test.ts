import { expect, test } from "vitest";
import { parseUsage } from "../../../../../node/src/optional/deployments/member/usage.ts";

const samples = {
  preread: "2026-01-01T00:00:00Z",
  read: "2026-01-01T00:00:02Z",
  precpu_stats: { cpu_usage: { total_usage: 7e9 } },
  cpu_stats: { cpu_usage: { total_usage: 7.5e9 } },
};

test("resource usage is CPU time per elapsed time, and memory excluding the page cache", () => {
  const memory = { usage: 30 * 2 ** 20, stats: { inactive_file: 10 * 2 ** 20 } };
  expect(parseUsage({ ...samples, memory_stats: memory })).toEqual({ cpu: 0.25, memoryMb: 20 });
});

test("a container that has exited has no usage", () => {
  expect(parseUsage({ ...samples, memory_stats: {} })).toBeNull();
});
