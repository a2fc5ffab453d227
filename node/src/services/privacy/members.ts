/** The requests that members send one another, over mutually attested channels. */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../errors.ts";
import { type At, table, z } from "../../framework/service.ts";
import type { Declined, Gateway } from "./gateway.ts";
import type { KeyStatement } from "./keyStatement.ts";
import type { KeyRing } from "./keys.ts";

export const privacyTables = {
  /** Members that should not relay, by their wallets. */
  resting: table(z.literal(true), { guarded: true }),
  /** Where an operator says that members are, by their wallets. Nothing checks it. */
  regions: table(z.string(), { guarded: true }),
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
};

/** The first byte of a request between members. An encrypted client request follows its own. */
const messageType = { key: 0, traffic: 1, request: 2 } as const;
/** The response to a request: 0 and the encrypted response, or the number of a reason, from 1. */
const reasons: readonly Declined[] = ["unknown", "repeated", "busy"];

type PeerDependencies = {
  readonly ring: KeyRing;
  readonly gateway: Gateway;
  readonly traffic: (at: MemberContext) => Traffic;
};

export async function handlePeerRequest(
  request: Uint8Array,
  at: MemberContext,
  dependencies: PeerDependencies,
): Promise<Uint8Array> {
  switch (request[0]) {
    case messageType.key:
      return Buffer.from(JSON.stringify(await dependencies.ring.statement(at)));
    case messageType.traffic:
      return Buffer.from(JSON.stringify({ endpoint: at.endpoint, ...dependencies.traffic(at) }));
    case messageType.request: {
      const response = await dependencies.gateway.handle(request.subarray(1), at);
      if (typeof response === "string") return Uint8Array.of(1 + reasons.indexOf(response));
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
  at: MemberContext,
): Promise<Uint8Array<ArrayBuffer> | Declined> {
  const response = await at.ask(
    member,
    Buffer.concat([Uint8Array.of(messageType.request), sealed]),
  );
  return reasons[(response[0] ?? 0) - 1] ?? new Uint8Array(response.subarray(1));
}

/** @returns null if the member does not answer now */
export const fetchKeyStatement = (
  member: string,
  at: MemberContext,
): Promise<KeyStatement | null> =>
  queryMember<KeyStatement>(member, messageType.key, at).catch(() => null);

type MemberTraffic = { readonly member: string } & (
  | ({ readonly isHealthy: true; readonly endpoint: string } & Traffic)
  | { readonly isHealthy: false; readonly reason: string }
);

/** Only the first call waits for members that are unreachable. Later ones get the last known state. */
export function createTrafficFetcher(): (at: MemberContext) => Promise<readonly MemberTraffic[]> {
  let known: readonly MemberTraffic[] | null = null;
  let pending: Promise<readonly MemberTraffic[]> | null = null;
  return (at) => {
    pending ??= fetchAllTraffic(at).then((reports) => {
      [known, pending] = [reports, null];
      return reports;
    });
    const last = known;
    return last === null ? pending : Promise.race([pending, pause(knownAfterMs, last)]);
  };
}
const knownAfterMs = 300;

const fetchAllTraffic = (at: MemberContext): Promise<readonly MemberTraffic[]> =>
  Promise.all(
    at.members().map((member) =>
      queryMember<Traffic & { readonly endpoint: string }>(member, messageType.traffic, at).then(
        (counts): MemberTraffic => ({ member, isHealthy: true, ...counts }),
        (error: unknown): MemberTraffic => ({
          member,
          isHealthy: false,
          reason: getErrorMessage(error),
        }),
      ),
    ),
  );

export const doesRelay = (at: MemberContext): boolean =>
  !at.read(({ resting }) => resting.has(at.member));

export function sumTraffic(reports: readonly MemberTraffic[]) {
  const healthy = reports.flatMap((each) => (each.isHealthy ? each : []));
  const sum = (counter: "relayed" | "failed" | "answered") =>
    healthy.reduce((total, each) => total + each[counter], 0);
  return {
    members: reports.length,
    healthy: healthy.length,
    relays: healthy.filter(({ relays }) => relays).length,
    relayed: sum("relayed"),
    failed: sum("failed"),
    answered: sum("answered"),
  };
}

/** Each relay, paired with each member that can answer what it relays. */
export function listCircuits(reports: readonly MemberTraffic[]) {
  const healthy = reports.flatMap((each) => (each.isHealthy ? each : []));
  return healthy
    .filter(({ relays }) => relays)
    .flatMap((relay) =>
      healthy
        .filter(({ member }) => member !== relay.member)
        .map((gateway) => ({ relay: toIdentity(relay), gateway: toIdentity(gateway) })),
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

/** A healthy member answers at once, or as soon as it has a quote. */
const peerTimeoutMs = 3_000;

async function queryMember<Result>(
  member: string,
  type: number,
  at: MemberContext,
): Promise<Result> {
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => late.reject(new Error(`no answer in ${peerTimeoutMs} ms`)),
    peerTimeoutMs,
  );
  try {
    const reply = await Promise.race([at.ask(member, Uint8Array.of(type)), late.promise]);
    return JSON.parse(Buffer.from(reply).toString("utf8")) as Result;
  } finally {
    clearTimeout(timer);
  }
}
