/** A member's two requests to the leader for an anchored call: before the call runs, and after it. A third asks for a checkpoint. */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { ClusterError } from "../../errors.ts";
import { recordRefusal } from "../../lib/loadLimits.ts";
import { findBudgetWaitMs } from "../../stateMachine/anchorBudgets.ts";
import { findServingLeader, type ServingLeader } from "../calls/currentLeader.ts";
import { type AnchorRounds, createAnchorRounds } from "./anchorRounds.ts";
import { type AnchoringOptions, anchoredCallMsMax } from "./options.ts";

export const anchoringService = "dstack-cluster-anchors";

const requestSchema = z.object({
  kind: z.enum(["admit", "anchor", "checkpoint"]),
  app: z.string().max(72),
  term: z.number(),
});
const responseSchema = z.discriminatedUnion("kind", [
  /** For `admit` a read index, and for `anchor` the round's entry. Both are of the requested term. */
  z.object({ kind: z.literal("done"), index: z.number().int().positive() }),
  z.object({
    kind: z.literal("refused"),
    error: z.enum(["anchorUnsupported", "anchorExhausted"]),
    detail: z.string(),
  }),
  z.object({ kind: z.literal("retry") }),
]);
export type LeaderRequest = z.infer<typeof requestSchema>;
export type LeaderResponse = z.infer<typeof responseSchema>;
export type SendToLeader = (
  leader: ServingLeader,
  request: Omit<LeaderRequest, "term">,
) => Promise<LeaderResponse>;

const retry = { kind: "retry" } as const;
const checkLeaderEveryMs = 100;
/** Strangers can ask for checkpoints, and each costs every member a state hash and a signature. */
const checkpointSpacingMs = 1_000;

export function createLeaderRequests(options: AnchoringOptions): {
  readonly send: SendToLeader;
  readonly lastRound: AnchorRounds["last"];
  handleRequest(payload: Uint8Array): Promise<Uint8Array>;
} {
  const { runner, calls, peers } = options.member;
  const rounds = createAnchorRounds(options);
  let checkpointMs = Number.NEGATIVE_INFINITY;

  async function handle({ kind, app, term }: LeaderRequest): Promise<LeaderResponse> {
    if (kind === "checkpoint") {
      if (performance.now() - checkpointMs < checkpointSpacingMs) return retry;
      checkpointMs = performance.now();
      const index = runner.replica().commitIndex;
      runner.input({ kind: "checkpoint-requested", index });
      return { kind: "done", index };
    }
    const detail = explainDisabled(options);
    if (detail !== null) return { kind: "refused", error: "anchorUnsupported", detail };
    const position = await (kind === "anchor"
      ? rounds.join(app)
      : calls.read((ticket) => runner.read(ticket)));
    if (position?.term !== term) return retry;
    await calls.waitUntilApplied(position.index);
    const lack = kind === "admit" ? explainExhausted(options, app) : null;
    if (lack !== null) return { kind: "refused", error: "anchorExhausted", detail: lack };
    return { kind: "done", index: position.index };
  }

  async function forward(leader: ServingLeader, request: LeaderRequest): Promise<LeaderResponse> {
    const message = {
      kind: "service",
      service: anchoringService,
      payload: toJson(request),
    } as const;
    const response = await peers()?.request(leader, message, anchoredCallMsMax);
    if (response?.kind === "service") return responseSchema.parse(fromJson(response.answer));
    if (response?.kind !== "failed" || response.fault.code !== "command.failed") return retry;
    const detail = "the leader's release is too old for this call: finish the upgrade";
    return { kind: "refused", error: "anchorUnsupported", detail };
  }

  return {
    lastRound: rounds.last,
    async send(leader, fields) {
      const request = { ...fields, term: leader.term };
      const pending = (leader.isSelf ? handle(request) : forward(leader, request)).catch(toRetry);
      // A deposed leader may be silent, or wait long for its transaction.
      do {
        const response = await Promise.race([pending, pause(checkLeaderEveryMs, null)]);
        if (response !== null) return response;
      } while (
        !options.signal.aborted &&
        findServingLeader(runner.replica())?.term === leader.term
      );
      return retry;
    },
    handleRequest: async (payload) =>
      toJson(await handle(requestSchema.parse(fromJson(payload))).catch(toRetry)),
  };
}

function explainDisabled({ member, anchorsPerDay }: AnchoringOptions): string | null {
  if (member.runner.replica().setup.anchorEveryMs === null)
    return "it writes no anchors: its operator has to set ANCHOR_EVERY_MS";
  return anchorsPerDay === 0 ? "APP_ANCHORS_PER_DAY is 0: its operator has to raise it" : null;
}

function explainExhausted(
  { member, chain, anchorsPerDay }: AnchoringOptions,
  app: string,
): string | null {
  const waitMs = member.replicated.read((_store, _moment, lookup) =>
    findBudgetWaitMs(lookup, app, anchorsPerDay, member.clock.nowMs()),
  );
  if (waitMs > 0) {
    recordRefusal("anchorBudget");
    return `${app} has used its ${anchorsPerDay} anchors a day: try again in ${Math.ceil(waitMs / 1_000)} s, or have APP_ANCHORS_PER_DAY raised`;
  }
  if (chain.canPayForApps()) return null;
  chain.refreshBalance();
  return `the leader's wallet ${member.runner.replica().setup.self.member} has only its reserve for elections at current prices: add funds to it`;
}

function toRetry(error: unknown): LeaderResponse {
  if (error instanceof ClusterError) return retry;
  throw error;
}

function toJson(message: LeaderRequest | LeaderResponse): Uint8Array {
  return Buffer.from(JSON.stringify(message));
}

function fromJson(payload: Uint8Array): unknown {
  return JSON.parse(Buffer.from(payload).toString());
}
