/** Load shedding: refuses calls as cheaply as possible, before the body is read, and with prepared responses. */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { AnyService } from "../../framework/anyService.ts";
import { describeLimit, recordRefusal } from "../../lib/loadLimits.ts";
import { createOverloadError } from "../../runtime/calls/calls.ts";
import type { Count } from "../../runtime/ports.ts";
import { problemResponse } from "../message/problem.ts";
import { writeResponse } from "../message/requestId.ts";
import type { ConcurrencyLimit } from "./concurrencyLimit.ts";
import type { Guard } from "./guard.ts";
import { createSocketRotation, turnLimits } from "./socketRotation.ts";

/** Each response has a different retry delay, so that clients do not all retry together. */
const preparedCount = 16;

export type Shed = (request: IncomingMessage, response: ServerResponse) => boolean;

/** @returns a function that refuses a request if there is no room for it, and then returns true */
export function createShed(
  { writes, reads }: Guard,
  { count, services }: { readonly count: Count; readonly services: readonly AnyService[] },
): Shed {
  const limitsByRoute = mapLimitsByRoute(services, writes, reads);
  const prepared = Array.from({ length: preparedCount }, () =>
    problemResponse(createOverloadError(describeLimit("calls"))),
  );
  const rotation = createSocketRotation(turnLimits);
  let preparedIndex = 0;
  return (request, response) => {
    const [path = "", search = ""] = (request.url ?? "").split("?", 2);
    const limit = limitsByRoute.get(`${request.method} ${path}`);
    if (limit === undefined || (limit === reads && !waitsForPeers(search))) return false;
    // Streams have a limit of their own.
    if (limit === reads && request.headers.accept === "text/event-stream") return false;
    const hasRoom = limit.hasCapacity();
    if (!hasRoom) rotation.onRefusal();
    rotation.onCall(request.socket);
    if (hasRoom) return false;
    preparedIndex = (preparedIndex + 1) % prepared.length;
    const refusal = prepared[preparedIndex];
    if (refusal === undefined) return false;
    recordRefusal("calls");
    count("http_requests_total", { path, status: "503" });
    writeResponse(response, refusal);
    return true;
  };
}

/** Only clients' calls are refused, because a node's status matters most when it is unhealthy. */
function mapLimitsByRoute(
  services: readonly AnyService[],
  writes: ConcurrencyLimit,
  reads: ConcurrencyLimit,
) {
  const calls = services.flatMap((definition) => definition.calls);
  const callsWithoutParams = calls.filter(({ path }) => !path.includes(":"));
  return new Map(
    callsWithoutParams.map(
      ({ kind, route }) => [route, kind === "command" ? writes : reads] as const,
    ),
  );
}

const waitsForPeers = (search: string): boolean => !/consistency=(local|uncommitted)/.test(search);
