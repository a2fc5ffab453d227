/** Handles a client's request to hand the leadership over to another member. */
import { listUnrecorded, unrecordedMax } from "../../consensus/state/elections.ts";
import type { NodeApi } from "../nodeApi.ts";
import { requireMember } from "./availability.ts";
import { CallError } from "./calls.ts";
import { leads } from "./currentLeader.ts";
import { notLeaderError } from "./leaderRequests.ts";
import type { NodeApiOptions } from "./nodeApiOptions.ts";

/** Minimum time between hand-overs: anyone may request one, and this node's wallet pays. */
const handOverEveryMs = 600_000;

export function createHandOver({ nodeState, nowMs }: NodeApiOptions): NodeApi["handOver"] {
  let handedOverMs = Number.NEGATIVE_INFINITY;
  return async (to) => {
    const member = requireMember(nodeState);
    if (!leads(member.runner.replica())) throw notLeaderError(member);
    // Requests must not use up the elections that a failed leader needs.
    const { length } = listUnrecorded(member.runner.replica().elections);
    if (length >= unrecordedMax / 2) {
      const reason = `the contract has not recorded the last ${length} elections: restore access to the chain, and try again`;
      throw new CallError({ code: "node.unavailable", reason }, reason);
    }
    const retryAfterMs = handedOverMs + handOverEveryMs - nowMs();
    if (retryAfterMs > 0) {
      throw new CallError(
        { code: "overloaded", retryAfterMs },
        "this node handed over leadership recently",
      );
    }
    handedOverMs = nowMs();
    // The successor serves long before a slow chain has recorded it, so this does not wait.
    if (await member.stepDown(0, to)) return;
    handedOverMs = Number.NEGATIVE_INFINITY;
    const reason =
      "that member cannot lead now: it must have rejoined, and be connected to the leader. Check its /health, and try again";
    throw new CallError({ code: "node.unavailable", reason }, reason);
  };
}
