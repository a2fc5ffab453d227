/**
 * Forwards local connections to members, over TLS with a verified key.
 *
 * Safety assumes: anything that can reach this machine's loopback may act for its programs. Liveness assumes: one
 * verified member is reachable and healthy.
 */
import { once } from "node:events";
import { createServer, type Server, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import type { HttpProtocol, Tunnel } from "../../node/src/http/tunnelProtocol.ts";
import { chooseWaitPauseMs } from "../../node/src/runtime/lib/waitPause.ts";
import { healthTimeoutMs } from "../clusterAccess/health.ts";
import { host } from "../clusterAccess/ports.ts";
import { isPinMismatch, PinMismatchError } from "../clusterAccess/tls.ts";
import { describeError } from "../lib/failure.ts";
import { printError } from "../lib/terminal.ts";
import { computeSpreadMs, createRoundRobin, drawBackOffMs } from "./crowd.ts";
import { dial } from "./dialer.ts";
import type { Identity } from "./identity.ts";
import { keepBytes, type Shares } from "./keptBytes.ts";
import { createMemberHealth, type MemberHealth } from "./memberHealth.ts";
import type { OwnResponses } from "./ownResponses.ts";
import { createRecoveryWatch } from "./recoveryWatch.ts";
import { createRenewal, type Renewal } from "./renewal.ts";
import { createRotation } from "./rotation.ts";
import { createSchedule } from "./schedule.ts";

export type Member = {
  /** An https URL. */
  readonly endpoint: string;
  /** The hash of the member's TLS key, in curl's format for pinned keys. */
  readonly pin: string;
};

export type TrustedMembers = {
  readonly members: readonly Member[];
  /** The URLs of the contract's other members, such as one that is restarting. */
  readonly untrusted?: readonly string[];
  /** Maximum time until the members are verified again. */
  readonly reverifyAfterMs: number;
  /** When it aborts, these members lose their connections, without waiting for a verification to end. */
  readonly ended?: AbortSignal;
};

/** @param mayRepeatRounds asked after a round in which a member fails that may pass soon; by default true */
export type Reverify = (
  previousMembers: readonly Member[],
  mayRepeatRounds?: () => boolean,
) => Promise<TrustedMembers>;

export type HealthChecks = {
  /** Pause between two rounds. */
  readonly everyMs: number;
  /** Called with a message when a member is excluded or included again. */
  readonly report: (message: string) => void;
};

export type Forwarding = {
  /** Called before each connection; if it rejects, the next member is tried. */
  readonly prepare?: (member: Member) => Promise<unknown>;
  /** Whether the members make the clients' whole key space the app's private one. */
  readonly hasNamespace?: boolean;
  /** For a caller that already has connections to the members. */
  readonly memberHealth?: MemberHealth;
  /** Whether the members accepted the identity when they were last asked. */
  readonly isSignedIn?: () => boolean;
  /** Responds in the place of a member. */
  readonly ownResponses?: OwnResponses;
};

/** Pause between two checks for a renewed certificate. */
const renewalEveryMs = 1_000;
/** Once clients have found no member for `afterMs`, they cause fewer verifications, because each costs RPC calls. */
const outage = { afterMs: 60_000, pauseMsMax: 600_000 } as const;
/** The first bytes of HTTP/2 clients (RFC 9113 §3.4). No HTTP/1.1 request begins like this. */
const http2Preface = "PRI";
/** The image's health check. While all is well it is not forwarded, because that would cost a member a handshake. */
const probe = {
  request: "GET /readyz?reported ",
  response: "HTTP/1.1 200 OK\r\ncontent-length: 3\r\nconnection: close\r\n\r\nok\n",
} as const;

/**
 * @param identity called for each connection; null: no client certificate
 * @param verify verifies the members again; if it fails, the previous ones stay trusted
 * @param health null: connections go to the members whatever their health
 * @throws Error if the port is taken
 */
export async function openTunnel(
  port: number,
  initialMembers: TrustedMembers,
  verify: Reverify,
  identity: () => Identity | null = () => null,
  health: HealthChecks | null = null,
  {
    prepare,
    hasNamespace = false,
    memberHealth = createMemberHealth(),
    isSignedIn,
    ownResponses,
  }: Forwarding = {},
): Promise<Server> {
  const openConnections = new Map<Socket, Member>();
  const rotation = createRotation((message) => health?.report(message));
  /** The last unexpected TLS key of each member. Each such key triggers only one verification. */
  const unexpectedKeys = new Map<string, string>();
  let { members, untrusted = [], reverifyAfterMs } = initialMembers;
  const renewal = createRenewal();
  const recoveryWatch = createRecoveryWatch(memberHealth.crowdSize, rotation.countHealthy);
  const takeTurns = createRoundRobin(memberHealth.crowdSize);
  const schedule = createSchedule({
    verify: () => logFailure(verify(members, recoveryWatch.mayRepeatRounds).then(updateTrusted)),
    pauseMs: () => reverifyAfterMs,
    crowdSize: memberHealth.crowdSize,
    countHealthy: rotation.countHealthy,
  });

  function updateTrusted(trusted: TrustedMembers): void {
    ({ members, untrusted = [], reverifyAfterMs } = trusted);
    if (trusted.ended?.aborted) members = [];
    trusted.ended?.addEventListener("abort", dropMembers);
    for (const [socket, { pin }] of openConnections) if (!isTrusted(pin)) socket.destroy();
  }

  function dropMembers(): void {
    updateTrusted({ members: [], reverifyAfterMs });
    schedule.request();
  }

  function isTrusted(pin: string): boolean {
    return members.some((member) => member.pin === pin);
  }

  async function checkMembers(): Promise<void> {
    memberHealth.keepOnly(members);
    const checks = members.map(async (member) => {
      const check = memberHealth.check(member, rotation.hasFailed(member.endpoint));
      const reason = await check.catch((error: unknown) => {
        if (!(error instanceof PinMismatchError)) return describeError(error);
        // A verification in flight may have seen the old key.
        if (!schedule.isVerifying() && unexpectedKeys.get(member.endpoint) !== error.message) {
          unexpectedKeys.set(member.endpoint, error.message);
          schedule.requestForNewKey();
        }
        return "its TLS key has changed, and is not verified yet";
      });
      return [member.endpoint, reason] as const;
    });
    const failedEndpoints = rotation.update(new Map(await Promise.all(checks)));
    // The clients of these connections reconnect, and get a healthy member.
    for (const [socket, { endpoint }] of openConnections)
      if (failedEndpoints.includes(endpoint)) socket.destroy();
  }

  async function keepChecking(everyMs: number): Promise<void> {
    for (;;) {
      await pause(everyMs, undefined, { ref: false });
      if (!server.listening) return memberHealth.keepOnly([]);
      const startedMs = performance.now();
      await checkMembers();
      // Open connections go on meanwhile, and new ones try all members.
      if (rotation.countHealthy() === 0) await backOff(memberHealth.crowdSize(), startedMs);
      if (members.length > 0 && rotation.hasOutageBegun()) schedule.request();
      if (!schedule.isVerifying()) void recoveryWatch.check(untrusted, schedule.verifyNow);
      schedule.verifyIfDue();
    }
  }

  /** The healthy members in round-robin order, then the excluded ones. */
  function nextOrder(): readonly Member[] {
    const excluded = members.filter(({ endpoint }) => rotation.isExcluded(endpoint));
    const healthy = members.filter((member) => !excluded.includes(member));
    return [...takeTurns(healthy), ...excluded];
  }

  /** @returns null if no trusted member responds */
  async function connectToMember(tunnel: Tunnel): Promise<Socket | null> {
    for (const { endpoint, pin } of nextOrder()) {
      try {
        await prepare?.({ endpoint, pin });
        const clientIdentity = identity();
        const socket = await dial({ endpoint, pin }, tunnel, clientIdentity);
        if (clientIdentity !== null) renewal.track(socket, { endpoint, pin }, clientIdentity);
        openConnections.set(socket, { endpoint, pin });
        socket.once("close", () => openConnections.delete(socket));
        if (isTrusted(pin)) return socket;
        socket.destroy();
      } catch (error) {
        // Its reports may go on although it accepts no new connections.
        memberHealth.keepOnly(members.filter((member) => member.pin !== pin));
        // A different key means that the member has restarted. The other members serve while it is verified again.
        if (isPinMismatch(error)) schedule.request();
      }
    }
    return null;
  }

  const connectOrVerify = createConnector(schedule.verifyNow, memberHealth.crowdSize);
  const isReady = () =>
    members.length > 0 && rotation.countHealthy() > 0 && (isSignedIn?.() ?? true);
  const server = createForwarder(isReady, ownResponses, async (protocol, port) => {
    return await connectOrVerify(() => connectToMember({ protocol, port, hasNamespace }));
  });
  updateTrusted(initialMembers);
  if (health !== null) await checkMembers();
  await listen(server, port);
  if (health !== null) void keepChecking(health.everyMs);
  void keepRenewing(server, renewal, () => (openConnections.size === 0 ? null : identity()));
  return server;
}

/** @returns whether it has succeeded */
async function logFailure(verification: Promise<void>): Promise<boolean> {
  try {
    await verification;
    return true;
  } catch (error) {
    printError(`could not re-verify the members: ${describeError(error)}`);
    return false;
  }
}

/** Waits after a round of checks that has run into a timeout. */
async function backOff(crowdSize: number, startedMs: number): Promise<void> {
  const tookMs = performance.now() - startedMs;
  // A timer can fire early.
  if (tookMs < 0.9 * healthTimeoutMs) return;
  await pause(drawBackOffMs("handshake", crowdSize, tookMs), undefined, { ref: false });
}

async function keepRenewing(server: Server, renewal: Renewal, identity: () => Identity | null) {
  for (;;) {
    await pause(renewalEveryMs, undefined, { ref: false });
    if (!server.listening) return;
    const clientIdentity = identity();
    if (clientIdentity !== null) await renewal.moveTo(clientIdentity);
  }
}

/** @param connect resolves with null if no member can be reached, which closes the client's connection */
function createForwarder(
  isReady: () => boolean,
  ownResponses: Forwarding["ownResponses"],
  connect: (protocol: HttpProtocol, localPort: number) => Promise<Socket | null>,
): Server {
  const shares: Shares = { holders: new Map(), waiting: new Map() };

  async function forwardClient(client: Socket, firstBytes: Buffer): Promise<void> {
    if (ownResponses?.serve(client, firstBytes)) return;
    const isProbe = firstBytes.toString("latin1", 0, probe.request.length) === probe.request;
    if (isProbe && isReady()) return void client.end(probe.response);
    const isHttp2 = firstBytes.toString("latin1", 0, http2Preface.length) === http2Preface;
    const protocol = isHttp2 ? "h2" : "http/1.1";
    const kept = keepBytes(shares, client, firstBytes);
    // A member closes a connection that stays silent, so none is opened for a client that has to wait.
    await kept.waitForTurn();
    const member = client.readable ? await connect(protocol, client.localPort ?? 0) : null;
    if (member === null && client.readable && ownResponses !== undefined) {
      kept.putBack();
      return ownResponses.refuse(client, protocol);
    }
    member?.setNoDelay().on("error", () => member.destroy());
    if (member === null || !(await kept.sendTo(member))) {
      client.destroy();
      member?.destroy();
      return;
    }
    pipeSockets(client, member);
    pipeSockets(member, client);
  }

  return createServer({ noDelay: true }, (client) => {
    client.on("error", () => client.destroy());
    client.once("data", (firstBytes: Buffer) => void forwardClient(client, firstBytes));
  });
}

/**
 * Listens on the loopback interface only.
 * @throws Error if the port is taken
 */
export async function listen(server: Server, port: number): Promise<void> {
  server.listen(port, host);
  await once(server, "listening").catch((error: NodeJS.ErrnoException) => {
    const isTaken = error.code === "EADDRINUSE";
    const reason = isTaken ? "it is in use; expected another --port" : describeError(error);
    throw new Error(`${host}:${port}: ${reason}`, { cause: error });
  });
}

/** Copies bytes in one direction. */
export function pipeSockets(from: Socket, to: Socket): void {
  from.setNoDelay();
  from.pipe(to);
  from.on("error", () => from.destroy());
  // Close only after the buffered bytes have been written.
  from.once("close", () => to.destroySoon());
}

/** @returns a function that connects, and verifies the members again if that fails */
function createConnector(reverify: () => Promise<void>, crowdSize: () => number) {
  let failingSinceMs: number | null = null;
  let nextVerificationMs = 0;
  return async <Connection>(connect: () => Promise<Connection | null>) => {
    let connection = await connect();
    if (connection === null && performance.now() >= nextVerificationMs) {
      failingSinceMs ??= performance.now();
      const failingMs = performance.now() - failingSinceMs;
      await reverify();
      const pauseMs =
        failingMs < outage.afterMs ? 0 : chooseWaitPauseMs(failingMs, 0, outage.pauseMsMax);
      // The health checks notice a member that returns meanwhile, and cost no RPC call.
      const spreadMs = Math.random() * computeSpreadMs("routine", crowdSize());
      nextVerificationMs = performance.now() + pauseMs + spreadMs;
      connection = await connect();
    }
    if (connection !== null) [failingSinceMs, nextVerificationMs] = [null, 0];
    return connection;
  };
}
