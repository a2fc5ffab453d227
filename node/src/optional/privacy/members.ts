/** The requests that members send one another, over mutually attested channels. */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../errors.ts";
import { type At, table, z } from "../../framework/service.ts";
import type { KeyRing } from "../../sealed/keyRing.ts";
import type { KeyStatement } from "../../sealed/keyStatement.ts";
import type { DeclineReason, Gateway } from "./gateway.ts";

export const privacyTables = {
  /** Members on which relaying is turned off, keyed by wallet. */
  resting: table(z.literal(true)),
  /** Each member's region as labelled by an operator, keyed by wallet. The label is not verified. */
  regions: table(z.string()),
};
export type MemberContext = At<typeof privacyTables>;

/** Counts since the member's process began. */
export type Traffic = {
  /** Whether it relays for others now. */
  readonly relays: boolean;
  /** Requests that it relayed for others, and how many of them got no response. */
  readonly relayed: number;
  readonly failed: number;
  /** Requests that it decrypted itself. */
  readonly answered: number;
  /** What it relayed to each gateway, keyed by wallet. */
  readonly paths: Readonly<Record<string, PathTraffic>>;
  readonly uptimeMs: number;
};

export type PathTraffic = Pick<Traffic, "relayed" | "failed"> & { readonly isInUse: boolean };

/**
 * The first byte of a message between members. For the type `request`, the client's encrypted request follows that
 * byte.
 */
const messageType = { key: 0, traffic: 1, request: 2 } as const;
/**
 * The response to a forwarded request is either a 0 byte followed by the encrypted response, or one byte with the
 * 1-based index of a reason in this list.
 */
const declineReasons: readonly DeclineReason[] = ["unknown", "repeated", "busy"];

type PeerDependencies = {
  readonly ring: KeyRing<unknown>;
  readonly gateway: Gateway;
  readonly traffic: (context: MemberContext) => Traffic;
};

export async function handlePeerRequest(
  request: Uint8Array,
  context: MemberContext,
  dependencies: PeerDependencies,
): Promise<Uint8Array> {
  switch (request[0]) {
    case messageType.key:
      return Buffer.from(JSON.stringify(await dependencies.ring.quotedStatement(context)));
    case messageType.traffic:
      return Buffer.from(
        JSON.stringify({ endpoint: context.endpoint, ...dependencies.traffic(context) }),
      );
    case messageType.request: {
      const response = await dependencies.gateway.handle(request.subarray(1), context);
      if (typeof response === "string") return Uint8Array.of(1 + declineReasons.indexOf(response));
      return Buffer.concat([Uint8Array.of(0), response]);
    }
    default:
      throw new Error("expected a message type of this service");
  }
}

/** Rejects if the member is unreachable or does not respond. */
export async function forwardToGateway(
  member: string,
  sealed: Uint8Array,
  context: MemberContext,
): Promise<Uint8Array<ArrayBuffer> | DeclineReason> {
  const response = await context.ask(
    member,
    Buffer.concat([Uint8Array.of(messageType.request), sealed]),
  );
  return declineReasons[(response[0] ?? 0) - 1] ?? new Uint8Array(response.subarray(1));
}

/** @returns null if the member does not respond */
export const fetchKeyStatement = (
  member: string,
  context: MemberContext,
): Promise<KeyStatement | null> =>
  queryMember<KeyStatement>(member, messageType.key, context).catch(() => null);

export type MemberTraffic = { readonly member: string } & (
  | ({ readonly isHealthy: true; readonly endpoint: string } & Traffic)
  | { readonly isHealthy: false; readonly reason: string }
);

/** Only the first call waits for members that are unreachable. Later ones get the last known state. */
export function createTrafficFetcher(): (
  context: MemberContext,
) => Promise<readonly MemberTraffic[]> {
  let cachedReports: readonly MemberTraffic[] | null = null;
  let pending: Promise<readonly MemberTraffic[]> | null = null;
  return (context) => {
    pending ??= fetchAllTraffic(context).then((reports) => {
      [cachedReports, pending] = [reports, null];
      return reports;
    });
    const lastReports = cachedReports;
    return lastReports === null
      ? pending
      : Promise.race([pending, pause(cacheFallbackMs, lastReports)]);
  };
}
const cacheFallbackMs = 300;

const fetchAllTraffic = (context: MemberContext): Promise<readonly MemberTraffic[]> =>
  Promise.all(
    context.members().map((member) =>
      queryMember<Traffic & { readonly endpoint: string }>(
        member,
        messageType.traffic,
        context,
      ).then(
        (counts): MemberTraffic => ({ member, isHealthy: true, ...counts }),
        (error: unknown): MemberTraffic => ({
          member,
          isHealthy: false,
          reason: getErrorMessage(error),
        }),
      ),
    ),
  );

export const isRelaying = (context: MemberContext): boolean =>
  !context.read(({ resting }) => resting.has(context.member));

export function sumTraffic(reports: readonly MemberTraffic[]) {
  const healthy = reports.flatMap((report) => (report.isHealthy ? report : []));
  const sum = (counter: "relayed" | "failed" | "answered") =>
    healthy.reduce((total, report) => total + report[counter], 0);
  return {
    members: reports.length,
    healthy: healthy.length,
    relays: healthy.filter(({ relays }) => relays).length,
    relayed: sum("relayed"),
    failed: sum("failed"),
    answered: sum("answered"),
  };
}

export type Circuit = ReturnType<typeof listCircuits>[number];

const unusedPath: PathTraffic = { relayed: 0, failed: 0, isInUse: false };

/** Pairs each relay with each other member that can act as its gateway. */
export function listCircuits(reports: readonly MemberTraffic[]) {
  const healthy = reports.flatMap((report) => (report.isHealthy ? report : []));
  return healthy
    .filter(({ relays }) => relays)
    .flatMap((relay) =>
      healthy
        .filter(({ member }) => member !== relay.member)
        .map((gateway) => ({
          relay: toIdentity(relay),
          gateway: toIdentity(gateway),
          ...(relay.paths[gateway.member] ?? unusedPath),
        })),
    );
}

const toIdentity = ({
  member,
  endpoint,
}: {
  readonly member: string;
  readonly endpoint: string;
}) => ({
  member,
  endpoint,
});

/** A healthy member responds immediately, or as soon as it has a quote. */
const peerTimeoutMs = 3_000;

async function queryMember<Result>(
  member: string,
  type: number,
  context: MemberContext,
): Promise<Result> {
  const timeout = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => timeout.reject(new Error(`no response in ${peerTimeoutMs} ms`)),
    peerTimeoutMs,
  );
  try {
    const reply = await Promise.race([context.ask(member, Uint8Array.of(type)), timeout.promise]);
    return JSON.parse(Buffer.from(reply).toString("utf8")) as Result;
  } finally {
    clearTimeout(timer);
  }
}
