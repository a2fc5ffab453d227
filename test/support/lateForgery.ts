import { vi } from "vitest";
import type { Dishonesty } from "../../scripts/local/rehearsal/phalaCatalog.ts";

/** During `run`, the simulated Phala Cloud gives the plan a genuine key for the environment, and a forged one afterwards. */
export async function withLateForgery<Value>(
  dishonesty: Set<Dishonesty>,
  run: () => Promise<Value>,
): Promise<Value> {
  let requestCount = 0;
  const spy = vi
    .spyOn(dishonesty, "has")
    .mockImplementation((kind) => kind === "own-environment-key" && ++requestCount > 1);
  return await run().finally(() => spy.mockRestore());
}
