/** Checks the health of verified members, by the reports that they send on one open connection each (healthReports.ts). */
import { healthProtocol } from "../../node/src/http/healthReports.ts";
import { healthTimeoutMs } from "../clusterAccess/health.ts";
import { ResponseTimeoutError } from "../clusterAccess/request.ts";
import { connectTls, PinMismatchError } from "../clusterAccess/tls.ts";
import { computeSpreadMs, estimateCrowdSize } from "./crowd.ts";
import type { Identity } from "./identity.ts";
import { type Caller, closed, followReports, type ReportStream, silence } from "./reportStream.ts";

type Member = { readonly endpoint: string; readonly pin: string };

export type MemberHealth = {
  /**
   * Call this for one member at a time.
   *
   * @param mayBackOff whether a recent error may be repeated instead of a handshake; true by default
   * @returns why the member is unhealthy; null if it is healthy
   * @throws PinMismatchError; Error if it cannot be reached
   */
  check(member: Member, mayBackOff?: boolean): Promise<string | null>;
  /**
   * Asks the member about a certificate. That needs a handshake only the first time.
   *
   * @returns null unless the member has accepted it in this way
   * @throws like `check`
   */
  askCaller(member: Member, identity: Identity): Promise<Caller | null>;
  /** How many sidecars the members have reported, including this one. */
  crowdSize(): number;
  /** Closes the connections to all other members. Their next check needs a new handshake. */
  keepOnly(members: readonly Member[]): void;
};

type Subscription = {
  reports?: ReportStream;
  /** The certificate of that connection. */
  identity?: Identity | undefined;
  opening?: Promise<ReportStream> | undefined;
  /** Until that time, checks that may back off fail with this error, and open no connection. */
  failure?: { readonly error: unknown; readonly untilMs: number } | undefined;
};

export function createMemberHealth(): MemberHealth {
  /** By endpoint and pin. The pin changes with each start of a member. */
  const subscriptions = new Map<string, Subscription>();
  /** By endpoint. A member that has just started knows only a part of the sidecars. */
  const crowdSizes = new Map<string, number>();
  const crowdSize = () => estimateCrowdSize([...crowdSizes.values()]);
  let lastIdentity: Identity | undefined;

  function find(member: Member): Subscription {
    const subscription = subscriptions.get(toKey(member)) ?? {};
    subscriptions.set(toKey(member), subscription);
    return subscription;
  }

  /** Concurrent callers share one handshake. */
  function open(member: Member, subscription: Subscription): Promise<ReportStream> {
    subscription.opening ??= replaceConnection(member, subscription).finally(() => {
      subscription.opening = undefined;
    });
    return subscription.opening;
  }

  async function replaceConnection(member: Member, subscription: Subscription) {
    const identity = lastIdentity;
    try {
      const reports = await subscribe(member, identity, (size) =>
        crowdSizes.set(member.endpoint, size),
      );
      close(subscription);
      Object.assign(subscription, { reports, identity, failure: undefined });
      if (subscriptions.get(toKey(member)) !== subscription) close(subscription);
      return reports;
    } catch (error) {
      const isRestarted = error instanceof PinMismatchError;
      const spreadMs = computeSpreadMs(isRestarted ? "routine" : "handshake", crowdSize());
      subscription.failure = { error, untilMs: performance.now() + Math.random() * spreadMs };
      throw error;
    }
  }

  return {
    crowdSize,
    async check(member, mayBackOff = true) {
      const subscription = find(member);
      const reason = await findOpenStream(subscription)?.read();
      // A gateway or a full server may close the connection of a healthy member.
      if (reason !== undefined && reason !== closed) return reason;
      const { failure } = subscription;
      if (mayBackOff && failure !== undefined && performance.now() < failure.untilMs)
        throw failure.error;
      const reports = findOpenStream(subscription) ?? (await open(member, subscription));
      return await reports.read();
    },
    async askCaller(member, identity) {
      const subscription = find(member);
      lastIdentity = identity;
      const findOwnStream = () =>
        subscription.identity === identity ? findOpenStream(subscription) : undefined;
      if (findOwnStream() === undefined) await open(member, subscription);
      return (await findOwnStream()?.askCaller()) ?? null;
    },
    keepOnly(members) {
      for (const [key, subscription] of subscriptions) {
        if (members.some((member) => toKey(member) === key)) continue;
        subscriptions.delete(key);
        close(subscription);
      }
      const gone = [...crowdSizes.keys()].filter((url) =>
        members.every(({ endpoint }) => endpoint !== url),
      );
      // The other sidecars are still there while no member is.
      if (gone.length < crowdSizes.size) for (const url of gone) crowdSizes.delete(url);
    },
  };
}

function toKey({ endpoint, pin }: Member): string {
  return `${endpoint} ${pin}`;
}

function findOpenStream({ reports }: Subscription): ReportStream | undefined {
  return reports?.socket.destroyed ? undefined : reports;
}

function close(subscription: Subscription): void {
  findOpenStream(subscription)?.socket.destroy();
}

async function subscribe(
  { endpoint, pin }: Member,
  identity: Identity | undefined,
  onCrowdSize: (size: number) => void,
): Promise<ReportStream> {
  const signal = AbortSignal.timeout(healthTimeoutMs);
  const options = { pin, protocol: healthProtocol, signal, secureContext: identity?.secureContext };
  const noReports = `${endpoint} sends no reports of its health: expected 0.7.0 or later`;
  const socket = await connectTls(new URL(endpoint), options).catch((error: unknown) => {
    if (isProtocolRefused(error)) throw new Error(noReports, { cause: error });
    throw signal.aborted ? new ResponseTimeoutError(silence) : error;
  });
  if (socket.alpnProtocol === healthProtocol) return followReports(socket, onCrowdSize);
  socket.destroy();
  throw new Error(noReports);
}

function isProtocolRefused(error: unknown): boolean {
  const code = error instanceof Error && "code" in error ? error.code : null;
  return code === "ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL";
}
