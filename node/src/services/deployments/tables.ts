/** The replicated state of workloads: what should run, which member runs which replica, and each replica's state. */

import {
  type CommandContext,
  type Report,
  type TimerContext,
  table,
  value,
  z,
} from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { onChain } from "../events/handlers.ts";
import { strategies } from "../scheduler/strategy.ts";
import { sealedCapacity, verdict } from "./sealedCapacity/schema.ts";
import { deploymentName, storedSpec } from "./spec.ts";

const time = z.number();
const guarded = { guarded: true } as const;

const deployment = z.object({
  name: deploymentName,
  spec: storedSpec,
  /** The resolved image: by digest, or by the id of a local image; null until a member has resolved it. */
  image: z.string().nullable(),
  /** The log index at which its template last changed. Replicas of other generations are replaced. */
  generation: z.int(),
  createdMs: time,
  changedMs: time,
  /** A user of the store, or `contract`; null for anyone else. */
  by: z.string().nullable(),
  /** Whether a replica of this template was ever healthy. Only then may it replace others. */
  wasHealthy: z.boolean().default(true),
});
export type Deployment = z.output<typeof deployment>;

/** A former version of a deployment, from which its replicas can be created again. */
const former = deployment
  .pick({ spec: true, image: true })
  .extend({ generation: z.int().default(0) });
export type PreviousVersion = z.output<typeof former>;

/** A version of a deployment that was healthy. */
const version = former.extend({
  /** Counts a deployment's healthy versions, from 1. */
  number: z.int(),
  /** When the deployment was created. It tells the deployment from an earlier one with the same name. */
  createdMs: time,
  /** When it was asked for, and by whom; null if that was not stored. */
  changedMs: time.nullable(),
  by: z.string().nullable(),
});
export type Version = z.output<typeof version>;

const volume = z.object({
  /** Its name, and the id of its first replica. */
  id: z.string(),
  deployment: deploymentName,
  name: z.string(),
  /** Its member's wallet. */
  member: z.string(),
  /** The log index at which it was added. */
  index: z.int(),
  createdMs: time,
  /** Whether a replica has run with it, so that it may hold data. */
  wasUsed: z.boolean(),
  /** false while its member is to delete it, and to report that. */
  wanted: z.boolean(),
});
export type Volume = z.output<typeof volume>;

const states = [
  ...(["pending", "pulling", "starting", "healthy", "unhealthy", "exited"] as const),
  ...(["stopping", "lost"] as const),
] as const;
export type State = (typeof states)[number];

const url = z.object({ port: z.int(), url: z.string() });
const reportedFields = {
  state: z.enum(states),
  /** The reason for the state, in words; null if there is nothing to say. */
  reason: z.string().max(2_048).nullable(),
  /** The exit code if it ended by itself; null if it did not, or nobody knows. */
  exitCode: z.int().nullable().default(null),
  restarts: z.int().min(0),
  /** Where clients reach its ports. */
  urls: z.array(url).max(16),
};

const replica = z.object({
  id: z.string(),
  deployment: deploymentName,
  generation: z.int(),
  /** Its member's wallet. */
  member: z.string(),
  /** false while its member is to stop it, and to report that. */
  wanted: z.boolean(),
  sinceMs: time,
  /** The replica keeps this as it was assigned, even if its deployment has changed since. */
  resources: z.object({ cpu: z.number(), memoryMb: z.number() }),
  published: z.array(z.int()),
  /** Its member stops it after so long without hearing the others; null if it runs on. */
  stopAfterDisconnectMs: z.number().nullable(),
  /** Nothing replaces it before it has certainly ended. */
  atMostOnce: z.boolean(),
  /** The boot of its member that started it. If it must be unique, no other may. null: none yet; "": unknown. */
  boot: z.string().nullable().default(""),
  /** The ids of its volumes; absent if it has none. */
  volumes: z.array(z.string()).optional(),
  stopGraceMs: z.number().optional(),
  /** Why the planner chose its member. */
  placement: z.string().optional(),
  ...reportedFields,
});
export type Replica = z.output<typeof replica>;

const machine = z.object({
  cpu: z.number().min(0),
  memoryMb: z.number().min(0),
});
export type Capacity = z.output<typeof machine>;

const member = z.object({
  /** Its slot on the contract; null if the leader did not see it there. */
  slot: z.int().nullable().default(null),
  /** The name of its token. Leaders of earlier releases leave it out. */
  name: z.string().optional(),
  /** Its wallet. */
  member: z.string(),
  /** Its URL for clients. Members and leaders of e48c7c7e leave it out. */
  endpoint: z.string().optional(),
  /** The capacity of its machine for workloads; null if it has no engine, or publishes it only sealed. */
  capacity: machine.nullable(),
  /** The same, readable only by members. */
  sealed: sealedCapacity.nullable().default(null),
  /** Why it has no capacity, or what is wrong with it. */
  reason: z.string().max(2_048).nullable(),
  /** Changes with each heartbeat: `BOOT/NTH`. */
  beat: z.string(),
  /** The log index at which this boot was first heard after another one. */
  heardSince: z.int().default(0),
  /** How long another member has seen no newer beat, by its own monotonic clock. */
  silentMs: z.number().min(0),
  /** Its standing on the contract, at the last reconciliation. */
  standing: z.enum(["member", "departing", "removed"]).default("member"),
});
export type Member = z.output<typeof member>;

const undoable = z.object({
  name: deploymentName,
  before: deployment.nullable(),
  /** Whether the order removed the deployment. */
  isRemoval: z.boolean().default(false),
  transaction: z.string().default(""),
  /** The chain reverted the order, but somebody had changed its result. So that stayed. */
  isOverruled: z.boolean().default(false),
});

const deploymentEvent = z.object({
  atMs: time,
  replica: z.string().nullable(),
  member: z.string().nullable(),
  state: z.enum(states).nullable(),
  text: z.string().nullable(),
});
export type DeploymentEvent = z.output<typeof deploymentEvent>;

export const deploymentTables = {
  ...onChain,
  strategies,
  deployments: table(deployment, guarded),
  /** Keyed by deployment: why replicas are missing. Separate, because it changes often, and deployments may be long. */
  waiting: table(z.string(), guarded),
  /** Keyed by deployment: the last other version that was healthy. */
  formers: table(former, guarded),
  /** Keyed by `NAME/` and the version's number. */
  versions: table(version, guarded),
  /** Keyed by `NAME/ID`. They stay when their deployment is removed. */
  volumes: table(volume, guarded),
  /** Keyed by `NAME/ID`. */
  replicas: table(replica, guarded),
  members: table(member, guarded),
  /** Keyed by `NAME/` and the log index. */
  happenings: table(deploymentEvent, guarded),
  /** Keyed by the contract's events, the newest last: what they changed, in case the chain reverts them. */
  undoable: table(undoable, guarded),
  /** Keyed by the member and what a replica needs. */
  verdicts: table(verdict, guarded),
  /** Whether a reconciliation is already scheduled. */
  isLookDue: value(z.boolean(), guarded),
};

export type DeploymentTables = Omit<TimerContext<typeof deploymentTables, unknown>, "input">;
export type DeploymentCall<Body = unknown, Params = unknown, Query = unknown> = CommandContext<
  typeof deploymentTables,
  Params,
  Query,
  Body
>;

/** One heartbeat of a member. */
export const heartbeat = z.object({
  beat: z.string().max(64),
  endpoint: z.string().max(2_048).optional(),
  capacity: machine.nullable(),
  sealed: sealedCapacity.nullable(),
  reason: z.string().max(2_048).nullable(),
  /** Changed replicas of this member, by `NAME/ID`. */
  replicas: z.record(z.string(), z.object(reportedFields)),
  /** Replicas of which nothing is left here. */
  gone: z.array(z.string()),
  /** Volumes that this member has deleted, by `NAME/ID`. */
  deletedVolumes: z.array(z.string()).optional(),
  /** Keyed by deployment: the image that a tag means, or why this member cannot resolve it. */
  images: z.record(
    z.string(),
    z.object({
      generation: z.int(),
      image: z.string().nullable(),
      reason: z.string().max(2_048).nullable(),
    }),
  ),
  /** Members that have been silent since that beat, and for how long. */
  silent: z.record(z.string(), z.object({ beat: z.string(), ms: z.number() })),
});
export type Heartbeat = z.output<typeof heartbeat>;
export type HeartbeatReport = Report<Heartbeat>;

/** The version of a deployment from which a replica was made, while it is still stored. */
export function findReplicaVersion(
  c: { readonly deployments: Rows<Deployment>; readonly formers: Rows<PreviousVersion> },
  { deployment: name, generation }: Pick<Replica, "deployment" | "generation">,
): Deployment | null {
  const deployment = c.deployments.get(name);
  if (deployment === undefined || deployment.generation === generation) return deployment ?? null;
  const former = c.formers.get(name);
  return former?.generation === generation ? { ...deployment, ...former } : null;
}

/** The oldest come first. */
export function listReplicas(c: { readonly replicas: Rows<Replica> }, name: string) {
  const all = [...c.replicas.entries(`${name}/`)].map(([, replica]) => replica);
  return all.sort((a, b) => Number.parseInt(a.id, 10) - Number.parseInt(b.id, 10));
}

export function findSlot({ members }: { readonly members: Rows<Member> }, wallet: string) {
  return members.get(wallet)?.slot ?? null;
}

/** The boot that sent the beat. */
export const parseBootId = (beat: string): string => beat.split("/")[0] ?? "";

/** A member's name for people, or its wallet if the name is not known. */
export function memberName(c: { readonly members: Rows<Member> }, wallet: string): string {
  return c.members.get(wallet)?.name ?? wallet;
}

/** @param why replicas of it are missing; null if none are, or they are on their way @returns whether that changed */
export function setWaiting(c: DeploymentTables, name: string, why: string | null): boolean {
  if ((c.waiting.get(name) ?? null) === why) return false;
  if (why === null) c.waiting.delete(name);
  else c.waiting.set(name, why);
  return true;
}

const eventsMax = 100;

/** Adds an event for `GET /api/v1/deployments/:name/events`, which keeps the last hundred. */
export function recordEvent(
  c: DeploymentTables,
  name: string,
  details: Partial<DeploymentEvent>,
): void {
  // The last replicas end after their deployment, and nobody would ever delete such events.
  if (!c.deployments.has(name)) return;
  const all = [...c.happenings.entries(`${name}/`)];
  for (const [id] of all.slice(0, Math.max(0, all.length + 1 - eventsMax))) {
    c.happenings.delete(id);
  }
  const keyPrefix = `${name}/${String(c.index).padStart(15, "0")}`;
  const nth = all.filter(([id]) => id.startsWith(keyPrefix)).length;
  const blank = { replica: null, member: null, state: null, text: null };
  c.happenings.set(`${keyPrefix}-${String(nth).padStart(3, "0")}`, {
    ...blank,
    atMs: c.now,
    ...details,
  });
}
