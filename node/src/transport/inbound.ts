/** Incoming channels: at most one for each boot, and a few boots for each member. */

import type { TLSSocket } from "node:tls";
import type { Message } from "../consensus/message.ts";
import type { Boot, BootKey } from "../consensus/state/ids.ts";
import { ClusterError } from "../errors.ts";
import { recordRefusal } from "../lib/loadLimits.ts";
import type { PeerRequest, PeerResponse } from "../runtime/ports.ts";
import { oldestVersion } from "../stateMachine/clusterVersion.ts";
import { decodeFrame, type Frame } from "./codec.ts";
import { silentSweepsMax, type TransportContext } from "./context.ts";
import { createFrameReader } from "./frame.ts";
import { faultSchema } from "./header.ts";
import type { Limits } from "./limits.ts";
import { type Rejection, rejection } from "./rejection.ts";
import type { Link } from "./traffic.ts";

export type Inbound = {
  /** Adds a verified boot's channel. Its messages are delivered from now on. */
  accept(boot: Boot, link: Link): void;
  /** Adds that boot's second connection, for repeated heartbeats. It ends with the boot's channel. */
  acceptRepeater(key: BootKey, socket: TLSSocket): void;
  /** Closes the channels of all boots for which `shouldKeep` returns false. */
  keepOnly(shouldKeep: (boot: Boot) => boolean): void;
  sweep(): void;
  /** Closes all channels once their buffers are sent. */
  end(): Promise<void>;
};

type InboundChannel = { readonly boot: Boot; readonly link: Link };

/** @param dropOutbound closes this boot's own channel to that boot */
export function createInbound(
  context: TransportContext,
  dropOutbound: (boot: Boot) => void,
): Inbound {
  const { limits, rejections, events } = context;
  /** In order of arrival. */
  const channels = new Map<BootKey, InboundChannel>();
  const repeaters = new Map<BootKey, TLSSocket>();

  function accept(boot: Boot, link: Link): void {
    // A boot has only one outbound channel to this node, so if it dials again, its previous channel is dead.
    channels.get(boot.bootKey)?.link.destroy();
    channels.delete(boot.bootKey);
    const sameMemberChannels = [...channels.values()].filter(
      (inbound) => inbound.boot.member === boot.member,
    );
    if (sameMemberChannels.length >= limits.bootsPerMemberMax)
      sameMemberChannels[0]?.link.destroy();

    const inbound = { boot, link };
    channels.set(boot.bootKey, inbound);
    link.listen(createFrameHandler(inbound, context, dropOutbound));
    void link.closed.then(() => {
      if (channels.get(boot.bootKey) === inbound) channels.delete(boot.bootKey);
    });
  }

  function acceptRepeater(key: BootKey, socket: TLSSocket): void {
    const inbound = channels.get(key);
    if (inbound === undefined) {
      socket.destroy();
      return;
    }
    repeaters.get(key)?.destroy();
    repeaters.set(key, socket);
    void inbound.link.closed.then(() => socket.destroy());
    socket.on("close", () => {
      if (repeaters.get(key) === socket) repeaters.delete(key);
    });
    const { boot } = inbound;
    receiveRepeatedHeartbeats(
      socket,
      context,
      (heartbeat) => events.message(boot, heartbeat),
      (why) => rejections.reject(boot.member, why),
    );
  }

  function sweep(): void {
    for (const { boot, link } of channels.values()) {
      // The dialling side sends a ping every sweep.
      if (link.countSilence() <= silentSweepsMax) continue;
      const reason = `nothing received for ${limits.silenceMs} ms`;
      rejections.logFailure("the channel's keep-alive", boot.member, reason);
      link.destroy();
    }
  }

  return {
    accept,
    acceptRepeater,
    keepOnly: (shouldKeep) => {
      for (const { boot, link } of channels.values()) {
        if (!shouldKeep(boot)) link.destroy();
      }
    },
    sweep,
    end: async () => {
      await Promise.all([...channels.values()].map(({ link }) => link.end()));
    },
  };
}

function createFrameHandler(
  { boot, link }: InboundChannel,
  { events, handshake, limits, rejections }: TransportContext,
  dropOutbound: (boot: Boot) => void,
): (frame: Frame) => Rejection | null {
  let inFlight = 0;

  async function handleRequest(id: number, request: PeerRequest): Promise<void> {
    if (inFlight >= limits.requestsMax) {
      recordRefusal("calls");
      respond(id, { kind: "failed", fault: { code: "overloaded", retryAfterMs: 1_000 } });
      return;
    }
    inFlight += 1;
    try {
      respond(id, await events.request(boot, request));
    } catch (error) {
      respond(id, toFailedResponse(error));
      rejections.logFailure("handling a peer's request", boot.member, String(error));
    } finally {
      inFlight -= 1;
    }
  }

  function respond(id: number, response: PeerResponse): void {
    // If the response is dropped, the other side times out, and treats the outcome as unknown.
    link.send({ kind: "response", id, response });
  }

  return (frame) => {
    switch (frame.kind) {
      case "message":
        if (frame.message.kind === "report" && frame.message.clusterVersionMax < oldestVersion) {
          dropOutbound(boot);
          return handshake.refuseAsTooOld(boot);
        }
        events.message(boot, frame.message);
        return null;
      case "request": {
        const refusal = refuseRequest(frame.request, limits);
        if (refusal === null) void handleRequest(frame.id, frame.request);
        return refusal;
      }
      case "ping":
        link.send({ kind: "pong" });
        return null;
      case "hello":
      case "response":
      case "pong":
        return rejection("garbage", `a ${frame.kind} where messages and requests are expected`);
      default:
        return frame satisfies never;
    }
  };
}

function refuseRequest(request: PeerRequest, { commandBytesMax }: Limits): Rejection | null {
  if (request.kind !== "command" || request.payload.length <= commandBytesMax) return null;
  const { length } = request.payload;
  return rejection(
    "oversized",
    `a command of ${length} bytes, at most ${commandBytesMax} are allowed`,
  );
}

/** Faults that clients know are passed on. For any other error the outcome is unknown. */
function toFailedResponse(error: unknown): PeerResponse {
  const parsedFault = faultSchema.safeParse(error instanceof ClusterError ? error.fault : null);
  return {
    kind: "failed",
    fault: parsedFault.success ? parsedFault.data : { code: "leader.lost" },
  };
}

/**
 * Receives the heartbeats that another thread repeats for a leader whose main thread is busy.
 *
 * @param socket a connection whose other end has proved that it holds the key of an admitted boot
 * @param onHeartbeat receives each heartbeat
 * @param reject receives the reason if the connection was closed because it sent anything else
 */
function receiveRepeatedHeartbeats(
  socket: TLSSocket,
  { limits, digest }: Pick<TransportContext, "limits" | "digest">,
  onHeartbeat: (heartbeat: Message) => void,
  reject: (why: Rejection) => void,
): void {
  const reader = createFrameReader(limits.helloBytesMax, (body) => {
    const frame = decodeFrame(body, digest);
    if (frame.kind === "rejection") return frame;
    const isHeartbeat =
      frame.kind === "message" &&
      frame.message.kind === "append" &&
      frame.message.entries.length === 0;
    if (!isHeartbeat) return rejection("garbage", `a ${frame.kind} where heartbeats are expected`);
    onHeartbeat(frame.message);
    return null;
  });
  socket.on("data", (chunk: Uint8Array) => {
    if (socket.destroyed) return;
    const rejected = reader.push(chunk);
    if (rejected === null) return;
    socket.destroy();
    reject(rejected);
  });
}
