/** The routes by which clients of earlier systems call this service. */
import type { Alias } from "../../framework/alias.ts";

export const aliases: readonly Alias[] = [
  { route: "GET /api/benchmarks/data", to: "GET /api/v1/benchmark" },
  { route: "POST /api/benchmarks/start", to: "POST /api/v1/benchmark/start" },
  { route: "POST /api/benchmarks/stop", to: "POST /api/v1/benchmark/stop" },
];
