/** The requests that members send one another, over mutually attested channels. */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../errors.ts";
import { type At, table, z } from "../../framework/service.ts";
import type { Declined, Gateway } from "./gateway.ts";
import type { KeyStatement } from "./keyStatement.ts";
import type { KeyRing } from "./keys.ts";

export const books = {
  /** Members that should not relay, by their wallets. */
  resting: table(z.literal(true), { guarded: true }),
  /** Where an operator says that members are, by their wallets. Nothing checks it. */
  regions: table(z.string(), { guarded: true }),
};
export type MemberContext = At<typeof books>;

/** Counts since the member's process began. */
export type Traffic = {
  /** Whether it relays for others now. */
  readonly relays: boolean;
  /** Requests that it relayed for others, and how many of them got no answer. */
  readonly relayed: number;
  readonly failed: number;
  /** Requests that it decrypted itself. */
  readonly answered: number;
};

/** The first byte of a request between members. An encrypted client request follows its own. */
const question = { key: 0, traffic: 1, request: 2 } as const;
/** The answer to a request: 0 and the encrypted answer, or the number of a reason, from 1. */
const reasons: readonly Declined[] = ["unknown", "repeated", "busy"];

type Own = {
  readonly ring: KeyRing;
  readonly gateway: Gateway;
  readonly traffic: (at: MemberContext) => Traffic;
};

export async function answerMember(
  request: Uint8Array,
  at: MemberContext,
  own: Own,
): Promise<Uint8Array> {
  switch (request[0]) {
    case question.key:
      return Buffer.from(JSON.stringify(await own.ring.statement(at)));
    case question.traffic:
      return Buffer.from(JSON.stringify({ endpoint: at.endpoint, ...own.traffic(at) }));
    case question.request: {
      const answered = await own.gateway.answer(request.subarray(1), at);
      if (typeof answered === "string") return Uint8Array.of(1 + reasons.indexOf(answered));
      return Buffer.concat([Uint8Array.of(0), answered]);
    }
    default:
      throw new Error("expected a question of this service's");
  }
}

/** @throws by its promise: Error if the member cannot be asked, or gives no answer */
export async function handOver(
  member: string,
  sealed: Uint8Array,
  at: MemberContext,
): Promise<Uint8Array<ArrayBuffer> | Declined> {
  const answered = await at.ask(member, Buffer.concat([Uint8Array.of(question.request), sealed]));
  return reasons[(answered[0] ?? 0) - 1] ?? new Uint8Array(answered.subarray(1));
}

/** @returns null if the member does not answer now */
export const keyOf = (member: string, at: MemberContext): Promise<KeyStatement | null> =>
  ask<KeyStatement>(member, question.key, at).catch(() => null);

type MemberTraffic = { readonly member: string } & (
  | ({ readonly isHealthy: true; readonly endpoint: string } & Traffic)
  | { readonly isHealthy: false; readonly reason: string }
);

/** Only the first call waits for members that are away. Later ones get the last known state. */
export function createTraffic(): (at: MemberContext) => Promise<readonly MemberTraffic[]> {
  let known: readonly MemberTraffic[] | null = null;
  let asking: Promise<readonly MemberTraffic[]> | null = null;
  return (at) => {
    asking ??= trafficOfAll(at).then((reports) => {
      [known, asking] = [reports, null];
      return reports;
    });
    const last = known;
    return last === null ? asking : Promise.race([asking, pause(knownAfterMs, last)]);
  };
}
const knownAfterMs = 300;

const trafficOfAll = (at: MemberContext): Promise<readonly MemberTraffic[]> =>
  Promise.all(
    at.members().map((member) =>
      ask<Traffic & { readonly endpoint: string }>(member, question.traffic, at).then(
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

export function summed(reports: readonly MemberTraffic[]) {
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
export function circuitsIn(reports: readonly MemberTraffic[]) {
  const healthy = reports.flatMap((each) => (each.isHealthy ? each : []));
  return healthy
    .filter(({ relays }) => relays)
    .flatMap((relay) =>
      healthy
        .filter(({ member }) => member !== relay.member)
        .map((gateway) => ({ relay: placeOf(relay), gateway: placeOf(gateway) })),
    );
}

const placeOf = ({ member, endpoint }: { readonly member: string; readonly endpoint: string }) => ({
  member,
  endpoint,
});

/** A healthy member answers at once, or as soon as it has a quote. */
const tellMs = 3_000;

async function ask<Said>(member: string, what: number, at: MemberContext): Promise<Said> {
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(() => late.reject(new Error(`no answer in ${tellMs} ms`)), tellMs);
  try {
    const answer = await Promise.race([at.ask(member, Uint8Array.of(what)), late.promise]);
    return JSON.parse(Buffer.from(answer).toString("utf8")) as Said;
  } finally {
    clearTimeout(timer);
  }
}
