import { expect, test } from "vitest";
import { type Report, service, value, z } from "../../../../node/src/framework/service.ts";
import { startDaemons } from "../../../../node/src/runtime/hosting/daemons.ts";
import type { AtMember } from "../../../../node/src/runtime/hosting/memberServices.ts";

test("a failed daemon is restarted, and stops with its node", async () => {
  const ending = new AbortController();
  const reported = Promise.withResolvers<unknown>();
  const of = service("probe", { count: value(z.number()) });
  const count = of.report("count", z.number(), () => undefined);
  let begun = 0;
  of.daemon("counting", async (at) => {
    begun += 1;
    if (begun === 1) throw new Error("once");
    await at.report(count, begun);
    await new Promise((resolve) => at.signal.addEventListener("abort", resolve));
  });
  const reasons: object[] = [];
  const at = {
    signal: ending.signal,
    report: async (report: Report<number>, input: number) =>
      reported.resolve([report.report, input]),
  } as unknown as AtMember;
  const log = { warn: (fields: object) => reasons.push(fields) };
  startDaemons({ services: [of], at: () => at, log, signal: ending.signal });
  expect(await reported.promise).toEqual(["count", 2]);
  expect(reasons).toEqual([{ service: "probe", daemon: "counting", reason: "once" }]);
  ending.abort();
});
