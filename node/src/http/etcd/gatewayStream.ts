/** Serves a streaming call of the JSON gateway. It returns one object after another, each inside `result`. */
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { MalformedError } from "../../stateMachine/etcd/wire.ts";
import { openEndedRequests } from "../incompleteBodies.ts";
import { onResponseOver } from "../message/responseOver.ts";
import { getConnection } from "../streamSocket.ts";
import type { Call } from "./context.ts";
import { parseRequest, type Route } from "./gatewayBody.ts";
import type { GrpcOptions } from "./grpcTypes.ts";
import { toJson } from "./json.ts";
import { sendResult } from "./jsonReply.ts";
import { readJsonRequests } from "./jsonRequests.ts";
import { incompleteMessages } from "./messages.ts";
import { createOutbox } from "./outbox.ts";
import { endOnLeaderLoss } from "./requireLeader.ts";
import { send } from "./sendBacklog.ts";
import { openStreamHandler, type StreamingMethod } from "./streams.ts";
import type { StreamHandler } from "./streamTypes.ts";

type StreamRoute = Route & {
  readonly needsLeader: boolean;
  readonly end: (error: unknown) => void;
};

/** Passes on each request of the body when it arrives. A first request that fails rejects, and opens no stream. */
export async function serveStream(
  { rateLimit }: GrpcOptions,
  call: Call & { readonly signal: AbortSignal },
  streaming: StreamingMethod,
  route: StreamRoute,
): Promise<void> {
  const { response, end } = route;
  const { req: body } = response;
  const { address, signal, token } = call;
  let handler: StreamHandler<unknown> | null = null;
  const disconnect = () => body.socket.destroy();
  onResponseOver(response, () => {
    incompleteMessages.release(body);
    if (!body.complete && handler !== null) body.socket.destroySoon();
  });
  try {
    for await (const chunks of readJsonRequests(body, { address, disconnect })) {
      if (handler !== null) {
        const socket = getConnection(body.socket);
        await rateLimit?.admit({ token, socket, client: address, waitsForRateLimit: true, signal });
      }
      const parsed = await parseRequest(call, route, chunks, streaming.request);
      if (signal.aborted || response.writableEnded) return;
      if (handler === null && route.needsLeader) endOnLeaderLoss(call.service, signal, end);
      handler ??= openStream(call, streaming, response, end);
      if (handler === null) return;
      handler.receive(parsed);
      // A client that does not read its responses may send no more requests: the responses would pile up without limit.
      if (response.writableNeedDrain) await once(response, "drain", { signal });
    }
  } catch (error) {
    // As in etcd, the requests end at one that is malformed, and the earlier ones are still served.
    if (handler === null || !(error instanceof MalformedError)) throw error;
  }
  handler?.finished();
}

function openStream(
  call: Call,
  streaming: StreamingMethod,
  response: ServerResponse,
  end: StreamRoute["end"],
): StreamHandler<unknown> | null {
  openEndedRequests.add(response.req);
  const { response: responseSchema } = streaming;
  // The headers are sent with the first response, so that an earlier failure can still set the status.
  response.setHeader("content-type", "application/json");
  // Without this, nginx holds the messages back until its buffer is full.
  response.setHeader("x-accel-buffering", "no");
  const outbox = createOutbox({
    address: call.address,
    signal: call.signal,
    disconnect: () => response.destroy(),
    progress() {
      const { writableLength, socket } = response;
      return writableLength === 0 ? null : (socket?.bytesWritten ?? 0) - writableLength;
    },
    send: (message) =>
      response.writableEnded ||
      send(response, `${JSON.stringify({ result: toJson(responseSchema, message) })}\n`),
    sendLong: (message) => sendResult(response, responseSchema, message),
    drained: () => handler?.drained(),
  });
  const handler = openStreamHandler(streaming, call, {
    ...outbox,
    end(error) {
      if (error === undefined) response.end();
      else end(error);
    },
  });
  response.on("drain", outbox.drained);
  return handler;
}
