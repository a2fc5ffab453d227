import { expect, test } from "vitest";
import {
  after,
  disputeSeconds,
  isFinal,
  overdue,
} from "../../../../node/src/services/jobs/lifecycle.ts";
import { status } from "../../../../node/src/services/jobs/schema.ts";
import { aJob } from "./aJob.ts";

test.each(status.options)("a job that is %s reaches a final state by time alone", (state) => {
  let its = aJob({ status: state });
  for (let chainNow = 99; !isFinal(its); chainNow = its.endsAt) {
    // A day after the deadline and the review, anybody can have the contract refund. The cluster is done by then.
    expect(chainNow).toBeLessThanOrEqual(100 + 60 + disputeSeconds);
    const event = overdue(its, { nowMs: 0, term: 1, chainNow });
    if (event !== null)
      its = after(its, event, { nowMs: 0, term: 1, chainNow }) ?? expect.unreachable();
  }
  expect(disputeSeconds).toBeLessThan(86_400);
  expect(after(its, { kind: "ended" }, { nowMs: 0, term: 1, chainNow: 1e9 })).toBeNull();
});
