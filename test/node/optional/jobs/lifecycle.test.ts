import { expect, test } from "vitest";
import {
  disputeSeconds,
  findOverdueEvent,
  isFinal,
  nextJobState,
} from "../../../../node/src/optional/jobs/lifecycle.ts";
import { status } from "../../../../node/src/optional/jobs/schema.ts";
import { aJob } from "./aJob.ts";

test.each(status.options)(
  "a job that is %s reaches a final state through timeouts alone",
  (state) => {
    let job = aJob({ status: state });
    for (let chainNow = 99; !isFinal(job); chainNow = job.endsAt) {
      // A day after the deadline and the review, anybody can have the contract refund. The cluster is done by then.
      expect(chainNow).toBeLessThanOrEqual(100 + 60 + disputeSeconds);
      const event = findOverdueEvent(job, { nowMs: 0, term: 1, chainNow });
      if (event !== null)
        job = nextJobState(job, event, { nowMs: 0, term: 1, chainNow }) ?? expect.unreachable();
    }
    expect(disputeSeconds).toBeLessThan(86_400);
    expect(nextJobState(job, { kind: "ended" }, { nowMs: 0, term: 1, chainNow: 1e9 })).toBeNull();
  },
);
