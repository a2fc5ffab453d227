import { expect, test } from "vitest";
import { type Report, service, value, z } from "../../../../node/src/framework/service.ts";
import { startDaemons } from "../../../../node/src/runtime/hosting/daemons.ts";
import type { AtMember } from "../../../../node/src/runtime/hosting/memberServices.ts";

test("a failed daemon is restarted, and stops with its node", async () => {
  const controller = new AbortController();
  const reported = Promise.withResolvers<unknown>();
  const probeService = service("probe", { count: value(z.number()) });
  const count = probeService.report("count", z.number(), () => undefined);
  let startCount = 0;
  probeService.daemon("counting", async (at) => {
    startCount += 1;
    if (startCount === 1) throw new Error("once");
    await at.report(count, startCount);
    await new Promise((resolve) => at.signal.addEventListener("abort", resolve));
  });
  const reasons: object[] = [];
  const at = {
    signal: controller.signal,
    report: async (report: Report<number>, input: number) =>
      reported.resolve([report.report, input]),
  } as unknown as AtMember;
  const log = { warn: (fields: object) => reasons.push(fields) };
  startDaemons({ services: [probeService], getContext: () => at, log, signal: controller.signal });
  expect(await reported.promise).toEqual(["count", 2]);
  expect(reasons).toEqual([{ service: "probe", daemon: "counting", reason: "once" }]);
  controller.abort();
});
