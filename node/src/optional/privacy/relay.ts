/**
 * Relays clients' encrypted requests to other members, and nowhere else. The relay sees the client's address, but not
 * the request.
 */

import { getErrorMessage } from "../../errors.ts";
import { createFairLimiter } from "../../framework/fairLimiter.ts";
import type { Served } from "../../framework/service.ts";
import { describeLimit, recordRefusal } from "../../lib/loadLimits.ts";
import { mediaTypes, sealedBytesMax } from "../../sealed/encapsulation.ts";
import type { Gateway } from "./gateway.ts";
import { forwardToGateway, isRelaying, type MemberContext, type Traffic } from "./members.ts";

type RelayCall = Served<{ readonly member: string }>;

export type Relay = {
  handle(call: RelayCall, context: MemberContext): Promise<Response>;
  traffic(): Pick<Traffic, "relayed" | "failed" | "paths">;
};

/**
 * Bounds the memory for requests in flight. A request counts only once it is fully received, or slow senders could
 * block all other clients.
 */
const inFlightMax = 64;
/** How long a path to a gateway counts as in use after its last request. */
const inUseMs = 600_000;

export function createRelay({ isSealed }: Pick<Gateway, "isSealed">, nowMs: () => number): Relay {
  const counters = createPathCounters(nowMs);
  const limiter = createFairLimiter(inFlightMax);

  async function forward(
    { params, refuse, unavailable }: RelayCall,
    sealed: Uint8Array,
    context: MemberContext,
  ): Promise<Response> {
    const member = params.member.toLowerCase();
    const path = counters.countRequest(member);
    const response = await forwardToGateway(member, sealed, context).catch((error: unknown) => {
      path.failed += 1;
      return unavailable("privacy.away", { detail: getErrorMessage(error), outcome: "indefinite" });
    });
    if (typeof response !== "string") {
      const headers = { "content-type": mediaTypes.response, "cache-control": "no-store" };
      return new Response(response, { headers });
    }
    path.failed += 1;
    switch (response) {
      case "unknown":
        return unknownKey(member);
      case "repeated":
        return refuse(409, "privacy.repeated", {
          detail: "this request has already been received",
          outcome: "indefinite",
        });
      case "busy":
        return refuseAsBusy(unavailable);
      default:
        return response satisfies never;
    }
  }

  return {
    traffic: counters.report,
    async handle(call, context) {
      if (!isRelaying(context)) {
        call.unavailable("privacy.resting", {
          detail: "relaying is turned off at this member: use another member",
        });
      }
      validateRelayRequest(call, context);
      // Refuse nested requests. Otherwise one request with several layers of encryption could be relayed many times.
      if (isSealed(call.request)) {
        call.refuse(400, "privacy.nested", {
          detail: "a sealed request must not contain another sealed request",
        });
      }
      const sealed = await call.read(sealedBytesMax);
      // Every other member relays to the same gateway, which has only as many slots as one relay. So the per-client
      // limit is divided among the relays.
      const release =
        limiter.tryAcquire(call.address, context.members().length - 1) ??
        refuseAsBusy(call.unavailable);
      try {
        return await forward(call, sealed, context);
      } finally {
        release();
      }
    },
  };
}

function createPathCounters(nowMs: () => number) {
  /** Keyed by the gateway's wallet. */
  const paths = new Map<string, { relayed: number; failed: number; lastUsedMs: number }>();
  const sum = (counter: "relayed" | "failed") =>
    [...paths.values()].reduce((total, path) => total + path[counter], 0);
  return {
    countRequest(gateway: string): { failed: number } {
      const path = paths.getOrInsert(gateway, { relayed: 0, failed: 0, lastUsedMs: 0 });
      path.relayed += 1;
      path.lastUsedMs = nowMs();
      return path;
    },
    report() {
      // The report is public, so it leaves out the time of a request.
      const entries = [...paths].map(([gateway, { lastUsedMs, ...counts }]) => {
        return [gateway, { ...counts, isInUse: nowMs() - lastUsedMs < inUseMs }] as const;
      });
      return { relayed: sum("relayed"), failed: sum("failed"), paths: Object.fromEntries(entries) };
    },
  };
}

function validateRelayRequest(
  { request, params, refuse }: RelayCall,
  context: MemberContext,
): void {
  const type = request.headers.get("content-type");
  if (type !== mediaTypes.request) {
    const detail = `the content type: expected ${mediaTypes.request}, got ${type ?? "none"}`;
    refuse(415, "privacy.mediaType", { detail });
  }
  // A member that relayed to itself would see both the client and the request.
  const otherMembers = context.members().filter((member) => member !== context.member);
  if (!otherMembers.includes(params.member.toLowerCase())) {
    const detail = `expected a member other than this one: ${otherMembers.join(" or ")}`;
    refuse(404, "privacy.unknown", { detail });
  }
}

/** The type defined by the RFC (§5.3), by which clients know that they need a new key. */
function unknownKey(member: string): Response {
  const document = {
    type: "https://iana.org/assignments/http-problem-types#ohttp-key",
    title: "privacy.key",
    status: 400,
    code: "privacy.key",
    outcome: "definite",
    detail: `the request was not sealed to any current key of ${member}`,
  };
  const headers = { "content-type": "application/problem+json" };
  return new Response(JSON.stringify(document), { status: 400, headers });
}

function refuseAsBusy(unavailable: RelayCall["unavailable"]): never {
  recordRefusal("relayedCalls");
  return unavailable("privacy.busy", { detail: describeLimit("relayedCalls") });
}
