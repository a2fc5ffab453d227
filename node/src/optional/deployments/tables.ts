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
import { onChain } from "../../services/events/handlers.ts";
import { strategies } from "../scheduler/strategy.ts";
import { sealedCapacity, verdict } from "./sealedCapacity/schema.ts";
import { deploymentName, projectSchema, storedSpec } from "./spec.ts";

const time = z.number();

const deployment = z.object({
  name: deploymentName,
  spec: storedSpec,
  /** The resolved image: by digest, or by the id of a local image; null until a member has resolved it. */
  image: z.string().nullable(),
  /** The log index at which its template last changed. Replicas of other generations are replaced. */
  generation: z.int(),
  createdMs: time,
  changedMs: time,
  /** The author of the last change: a user of the store, or `contract`; null for anyone else. */
  by: z.string().nullable(),
  /**
   * Whether a replica of this template has ever been healthy. Only then may the template's replicas replace older
   * replicas.
   */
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
  /** The sequence number among the deployment's healthy versions, from 1. */
  number: z.int(),
  /** When the deployment was created. This distinguishes the deployment from an earlier one with the same name. */
  createdMs: time,
  /** When this version was requested, and by whom; null if that was not stored. */
  changedMs: time.nullable(),
  by: z.string().nullable(),
});
export type Version = z.output<typeof version>;

const volume = z.object({
  /** The volume's name, followed by the id of its first replica. */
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
  /** false once the volume is marked for deletion, until its member reports that it is deleted. */
  wanted: z.boolean(),
  /** The project of the removed deployment that left it. Absent while a deployment has its name. */
  project: projectSchema.optional(),
});
export type Volume = z.output<typeof volume>;

const states = [
  ...(["pending", "pulling", "starting", "healthy", "unhealthy", "exited"] as const),
  ...(["stopping", "lost"] as const),
] as const;
export type State = (typeof states)[number];

export const listeningPortsMax = 64;

const url = z.object({ port: z.int(), url: z.string() });
const reportedFields = {
  state: z.enum(states),
  /** A human-readable reason for the state; null if there is none. */
  reason: z.string().max(2_048).nullable(),
  /** The exit code if the container exited by itself; null if it did not, or if the code is unknown. */
  exitCode: z.int().nullable().default(null),
  restarts: z.int().min(0),
  /** Where clients reach its ports. */
  urls: z.array(url).max(16),
  /** The ports on which the other services of its project reach it. Only with `hostNames`. */
  listening: z.array(z.int()).max(listeningPortsMax).optional(),
  /** Whether its image has a HEALTHCHECK. Only with the health kind `image`. */
  hasImageCheck: z.boolean().optional(),
};

const replica = z.object({
  id: z.string(),
  deployment: deploymentName,
  generation: z.int(),
  /** Its member's wallet. */
  member: z.string(),
  /** false once the replica is asked to stop, until its member reports that it is gone. */
  wanted: z.boolean(),
  sinceMs: time,
  /** The replica keeps this as it was assigned, even if its deployment has changed since. */
  resources: z.object({ cpu: z.number(), memoryMb: z.number() }),
  published: z.array(z.int()),
  /**
   * The member stops the replica after being disconnected from the cluster for this long; null if the replica keeps
   * running.
   */
  stopAfterDisconnectMs: z.number().nullable(),
  /** Whether a replacement must wait until this replica has certainly stopped. */
  atMostOnce: z.boolean(),
  /**
   * The id of the boot that started the replica. No other boot may start an at-most-once replica. null means not
   * started yet, and "" means unknown.
   */
  boot: z.string().nullable().default(""),
  /** The ids of its volumes; absent if it has none. */
  volumes: z.array(z.string()).optional(),
  stopGraceMs: z.number().optional(),
  /** Set if its template has `login`. */
  login: z.boolean().optional(),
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
  /** The name of the member's membership token. Rows that an earlier release wrote may lack it. */
  name: z.string().optional(),
  /** Its wallet. */
  member: z.string(),
  /** The member's URL for clients. Rows written by 0.1.0 lack it. */
  endpoint: z.string().optional(),
  /** The capacity of its machine for workloads; null if it has no engine, or publishes it only sealed. */
  capacity: machine.nullable(),
  /** The capacity in encrypted form, which only members can read. */
  sealed: sealedCapacity.nullable().default(null),
  /** Why it has no capacity, or what is wrong with it. */
  reason: z.string().max(2_048).nullable(),
  /** Changes with each heartbeat: `BOOT/NTH`. */
  beat: z.string(),
  /** The log index of this boot's first heartbeat since the last heartbeat of a different boot. */
  heardSince: z.int().default(0),
  /**
   * How long another member has seen no newer heartbeat from this member, measured on the observer's monotonic clock.
   */
  silentMs: z.number().min(0),
  /** The member's status on the contract, as of the last reconciliation. */
  standing: z.enum(["member", "departing", "removed"]).default("member"),
});
export type Member = z.output<typeof member>;

/** An undo record for one contract event. `before` is the deployment as it was before the event. */
const undoable = z.object({
  name: deploymentName,
  before: deployment.nullable(),
  /** Whether the event removed the deployment. */
  isRemoval: z.boolean().default(false),
  transaction: z.string().default(""),
  /**
   * Whether the chain reverted the event after somebody had changed the deployment again. That later change was kept.
   */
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
  deployments: table(deployment),
  /**
   * Keyed by deployment: why replicas are missing. This is a separate table, because it changes often and deployment
   * rows may be large.
   */
  waiting: table(z.string()),
  /** Keyed by deployment: the last other version that was healthy. */
  formers: table(former),
  /** Keyed by `NAME/` and the version's number. */
  versions: table(version),
  /** Keyed by `NAME/ID`. Volumes are kept when their deployment is removed. */
  volumes: table(volume),
  /** Keyed by `NAME/ID`. */
  replicas: table(replica),
  members: table(member, { automatic: true }),
  /** The deployments' event history, keyed by `NAME/` and the log index. */
  happenings: table(deploymentEvent),
  /** Undo records, keyed by contract event, newest last: what each event changed, in case the chain reverts it. */
  undoable: table(undoable),
  /** Results of checks of sealed capacity, keyed by the member and the replica's resource requirements. */
  verdicts: table(verdict),
  /** Whether a reconciliation is already scheduled. */
  isLookDue: value(z.boolean(), { automatic: true }),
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
  /** Replicas that have been completely removed from this member. */
  gone: z.array(z.string()),
  /** Volumes that this member has deleted, by `NAME/ID`. */
  deletedVolumes: z.array(z.string()).optional(),
  /** Keyed by deployment: the image that its tag resolves to, or why this member cannot resolve the tag. */
  images: z.record(
    z.string(),
    z.object({
      generation: z.int(),
      image: z.string().nullable(),
      reason: z.string().max(2_048).nullable(),
    }),
  ),
  /** Keyed by silent member: its last heartbeat, and how long ago that heartbeat was seen. */
  silent: z.record(z.string(), z.object({ beat: z.string(), ms: z.number() })),
});
export type Heartbeat = z.output<typeof heartbeat>;
export type HeartbeatReport = Report<Heartbeat>;

/** The version of a deployment from which a replica was made, while it is still stored. */
export function findReplicaVersion(
  tables: { readonly deployments: Rows<Deployment>; readonly formers: Rows<PreviousVersion> },
  { deployment: name, generation }: Pick<Replica, "deployment" | "generation">,
): Deployment | null {
  const deployment = tables.deployments.get(name);
  if (deployment === undefined || deployment.generation === generation) return deployment ?? null;
  const former = tables.formers.get(name);
  return former?.generation === generation ? { ...deployment, ...former } : null;
}

/** Returns a deployment's replicas, oldest first. */
export function listReplicas(tables: { readonly replicas: Rows<Replica> }, name: string) {
  const replicas = [...tables.replicas.entries(`${name}/`)].map(([, replica]) => replica);
  return replicas.sort((a, b) => Number.parseInt(a.id, 10) - Number.parseInt(b.id, 10));
}

export function findSlot({ members }: { readonly members: Rows<Member> }, wallet: string) {
  return members.get(wallet)?.slot ?? null;
}

/** Returns the id of the boot that sent the heartbeat. */
export const parseBootId = (beat: string): string => beat.split("/")[0] ?? "";

/** A member's display name, or its wallet if the name is not known. */
export function memberName(tables: { readonly members: Rows<Member> }, wallet: string): string {
  return tables.members.get(wallet)?.name ?? wallet;
}

/**
 * @param reason why replicas of the deployment are missing; null if none are missing, or if they are already starting
 * @returns whether the reason changed
 */
export function setWaiting(
  context: DeploymentTables,
  name: string,
  reason: string | null,
): boolean {
  if ((context.waiting.get(name) ?? null) === reason) return false;
  if (reason === null) context.waiting.delete(name);
  else context.waiting.set(name, reason);
  return true;
}

const eventsMax = 100;

/** Adds an event for `GET /api/v1/deployments/:name/events`, which keeps the last hundred. */
export function recordEvent(
  context: DeploymentTables,
  name: string,
  details: Partial<DeploymentEvent>,
): void {
  // The last replicas stop after their deployment is removed. Their events are dropped, because nothing would ever
  // delete them.
  if (!context.deployments.has(name)) return;
  const events = [...context.happenings.entries(`${name}/`)];
  for (const [id] of events.slice(0, Math.max(0, events.length + 1 - eventsMax))) {
    context.happenings.delete(id);
  }
  const keyPrefix = `${name}/${String(context.index).padStart(15, "0")}`;
  const nth = events.filter(([id]) => id.startsWith(keyPrefix)).length;
  const emptyFields = { replica: null, member: null, state: null, text: null };
  context.happenings.set(`${keyPrefix}-${String(nth).padStart(3, "0")}`, {
    ...emptyFields,
    atMs: context.now,
    ...details,
  });
}
