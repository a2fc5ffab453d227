/**
 * Streams: TCP connections that enter at one member and exit at another.
 *
 * Each stream has its own TLS connection, so bulk data never queues in front of heartbeats or the log. A stream needs
 * no quote: both ends present their boot keys, and a key is accepted only while the channel of its attested boot is
 * open. The dialling side sends a name, never an address. The other side alone decides where a name leads.
 *
 * **Safety assumes** that `findBoot` returns only the boot that represents a current member.
 */
import { connect, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { type Boot, type BootKey, type MemberId, memberId } from "../../consensus/state/ids.ts";
import type { Address, FindTarget, Route, TargetAddress } from "../../framework/streams.ts";
import type { Count } from "../../runtime/ports.ts";
import type { BootIdentity } from "../identity.ts";
import type { Limits } from "../limits.ts";
import type { StreamAccess } from "../peers.ts";
import { accepted, createDial, type Refusal, type RemoteRefusal } from "./dial.ts";
import { createLocalEnd, createMemberEnd, readLine, type StreamEnd } from "./ends.ts";
import { createOpenStreams } from "./openStreams.ts";
import { createPacer, relay } from "./relay.ts";
import { sendToRelay } from "./relaySockets.ts";

export type Streams = {
  /** Lets members open streams to this name here. Names have no spaces, and each has its own bounds and metrics. */
  offer(name: string, find: FindTarget): void;
  /**
   * Passes a connection to the first route that accepts it. If none does, the connection is reset.
   *
   * @param socket paused, with `allowHalfOpen`
   */
  pass(socket: Socket, name: string, routes: readonly Route[]): Promise<void>;
  /** Like `pass`, for any kind of connection. */
  passEnd(end: StreamEnd, name: string, routes: readonly Route[]): Promise<void>;
  /** Whether a stream to that member could be opened now, as far as this member knows. */
  reaches(member: MemberId): boolean;
  /** Resets all streams. */
  close(): void;
};

export type StreamsOptions = {
  readonly identity: BootIdentity;
  readonly self: MemberId;
  readonly access: StreamAccess;
  /**
   * The boot that currently represents a member; null if it is not a member, is revoked, or its attestation is refused.
   */
  readonly findBoot: (member: MemberId) => BootKey | null;
  readonly count: Count;
};

/** A stream's other end. `boot` is null if that is at this member. */
type RemoteEnd = { readonly end: StreamEnd; readonly boot: Boot | null };
type Side = "entrance" | "exit";

export function createStreams(options: StreamsOptions): Streams {
  const { identity, self, access, count } = options;
  const { limits, rejections } = access;
  const offers = new Map<string, FindTarget>();
  const pacer = createPacer();
  const limiter = createStreamLimiter(limits.streamsMax, count);
  const isCurrent = (boot: Boot) =>
    options.findBoot(boot.member) === boot.bootKey && options.findBoot(self) === identity.bootKey;
  const openStreams = createOpenStreams({ limits, isCurrent, access });
  function findCurrentRoute(member: MemberId) {
    const route = access.findRoute(member);
    return route !== null && isCurrent(route.boot) ? route : null;
  }
  const dial = createDial({ identity, limits, findRoute: findCurrentRoute });
  access.onStream((key, socket) => void receive(key, socket));

  async function passEnd(end: StreamEnd, name: string, routes: readonly Route[]): Promise<void> {
    end.socket.on("error", () => end.socket.destroy());
    const refusal = await limiter.runLimited(name, "entrance", async () => {
      let lastRefusal: Refusal = "no-listener";
      for (const route of routes) {
        const remote = await openRoute(name, route);
        if (typeof remote !== "string") return await relayStream(end, remote, name, "entrance");
        rejections.logFailure(`a stream to ${name}`, route.member, remote);
        lastRefusal = remote;
      }
      return lastRefusal;
    });
    if (refusal !== null) end.abort();
  }

  async function openRoute(name: string, { member, target }: Route): Promise<RemoteEnd | Refusal> {
    const connection =
      member === self
        ? await connectToTarget(name, target)
        : await dial(memberId(member), `${name} ${target}`);
    if (typeof connection === "string") return connection;
    return "boot" in connection
      ? { end: createMemberEnd(connection.socket), boot: connection.boot }
      : { end: connection, boot: null };
  }

  async function receive(key: BootKey, socket: TLSSocket): Promise<void> {
    const member = access.findMemberByKey(key);
    const boot = member === null ? null : { member, bootKey: key };
    if (boot === null || !isCurrent(boot)) return refuse(socket, "not-a-member", limits);
    const [name = "", target = ""] = (await readLine(socket, limits.helloMs))?.split(" ") ?? [];
    if (!offers.has(name)) return refuse(socket, "not-shared", limits);
    const refusal = await limiter.runLimited(name, "exit", async () => {
      const exit = await connectToTarget(name, target);
      if (typeof exit === "string") return exit;
      socket.write(`${accepted}\n`);
      return await relayStream(exit, { end: createMemberEnd(socket), boot }, name, "exit");
    });
    if (refusal !== null) refuse(socket, refusal, limits);
  }

  async function connectToTarget(name: string, target: string): Promise<StreamEnd | RemoteRefusal> {
    try {
      const address = (await offers.get(name)?.(target)) ?? null;
      return address === null ? "not-shared" : await openExit(address, limits.connectMs);
    } catch {
      return "no-listener";
    }
  }

  async function relayStream(
    localEnd: StreamEnd,
    remote: RemoteEnd,
    name: string,
    side: Side,
  ): Promise<null> {
    count("streams_total", { name, side, outcome: "opened" });
    const [sent, received] = [
      { name, side, direction: "sent" },
      { name, side, direction: "received" },
    ];
    const onBytes = (from: StreamEnd, bytes: number) =>
      count("stream_bytes_total", from === localEnd ? sent : received, bytes);
    const removeStream = openStreams.add({ localEnd, remoteEnd: remote.end, boot: remote.boot });
    await relay(localEnd, remote.end, { pacer, onBytes }).finally(removeStream);
    return null;
  }

  return {
    offer: (name, find) => offers.set(name, find),
    pass: (socket, name, routes) => passEnd(createLocalEnd(socket), name, routes),
    passEnd,
    reaches: (member) => member === self || findCurrentRoute(member) !== null,
    close: openStreams.close,
  };
}

/** Limits the number of streams for each name and side, including streams that are still being opened. */
function createStreamLimiter(streamsMax: number, count: Count) {
  const openCounts = new Map<string, number>();
  function add(name: string, side: Side, delta: number): void {
    openCounts.set(`${name} ${side}`, (openCounts.get(`${name} ${side}`) ?? 0) + delta);
    count("streams", { name, side }, delta);
  }
  return {
    /** @param run resolves with null once the stream is over, or with the reason why it could not be opened */
    async runLimited<Reason extends Refusal>(
      name: string,
      side: Side,
      run: () => Promise<Reason | null>,
    ) {
      let outcome: Reason | "full" | null = "full";
      if ((openCounts.get(`${name} ${side}`) ?? 0) < streamsMax) {
        add(name, side, 1);
        outcome = await run().finally(() => add(name, side, -1));
      }
      if (outcome !== null) count("streams_total", { name, side, outcome });
      return outcome;
    },
  };
}

function refuse(
  socket: TLSSocket,
  reason: RemoteRefusal,
  { closeMs }: Pick<Limits, "closeMs">,
): void {
  setTimeout(() => socket.destroy(), closeMs).unref();
  socket.end(`${reason}\n`);
}

async function openExit(
  { host, port, relayFolder }: TargetAddress,
  msMax: number,
): Promise<StreamEnd> {
  if (relayFolder === undefined) return createLocalEnd(await connectTo({ host, port }, msMax));
  return createMemberEnd(await sendToRelay(relayFolder, `connect ${host} ${port}`, msMax));
}

function connectTo(address: Address, msMax: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ ...address, allowHalfOpen: true, noDelay: true, timeout: msMax });
    socket.on("error", reject);
    socket.once("timeout", () => socket.destroy(new Error("no connection in time")));
    socket.once("connect", () => resolve(socket.setTimeout(0)));
  });
}
