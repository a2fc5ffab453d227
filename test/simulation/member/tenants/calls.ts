/** How the tenants and the operator call a member. Every error is searched for marks, and every lack of space needs an excuse. */
import { ClusterError } from "../../../../node/src/errors.ts";
import {
  type Result,
  readResult,
  toCallCommand,
  toRequest,
} from "../../../../node/src/framework/command.ts";
import { type Call, toFailure } from "../../../../node/src/http/etcd/context.ts";
import { EtcdError } from "../../../../node/src/stateMachine/etcd/errors.ts";
import { ValueUnavailableError } from "../../../../node/src/store/storedValues.ts";
import { letterAt } from "../../names.ts";
import { Violation } from "../../oracle/violation.ts";
import { connect, pickMachine } from "../clients/client.ts";
import { runMethod } from "../clients/handlers.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Machine, Node } from "../cluster/machine.ts";
import { requireEventually } from "../eventually.ts";
import { areDisksFull } from "../oracle/oracle.ts";
import { note, nowMs, outside, post } from "../system/scheduler.ts";
import { ownersAreApart } from "./invariants.ts";
import { requireUnmarked } from "./marks.ts";
import type { Restrictions } from "./restrictions.ts";

export type Tenants = {
  readonly cluster: Cluster;
  readonly restrictions: Restrictions;
  /** The owners that write as much as they can. All others stay far below the smallest share. */
  readonly greedy: ReadonlySet<string>;
  callCount: number;
  /** Workloads end once this is set. */
  isOver: boolean;
  /** Called in the leader's process when the vault compares a guess, before the command's entry exists. */
  onEvaluate: (() => void) | null;
  onRestart(machine: Machine): void;
};

export type Action<Value> = {
  /** For the trace. */
  readonly name: string;
  /** Runs in the member's process. */
  run(call: Call, node: Node): Promise<Value>;
};

export type Sender = {
  readonly user: string | null;
  /** The owner of what the call writes. */
  readonly owner?: string;
  /** By default any. */
  readonly machine?: Machine;
};

export type Reply<Value> = { readonly value: Value } | { readonly error: string };

export const root: Sender = { user: "root" };
const deadlineMs = 2_500;

export async function send<Value>(
  tenants: Tenants,
  sender: Sender,
  action: Action<Value>,
): Promise<Reply<Value>> {
  const { user, owner, machine = pickMachine(tenants) } = sender;
  const begunMs = nowMs();
  tenants.callCount += 1;
  const title = `call ${tenants.callCount} (${action.name} for ${owner ?? user} at ${letterAt(machine.site)})`;
  note(() => `${title} begins`);
  const reply = await exchange(machine, user, action);
  note(() => `${title}: ${"error" in reply ? reply.error : "ok"}`);
  if (owner !== undefined && lacksSpace(reply) && !mayLackSpace(tenants, owner, begunMs))
    throw new Violation(
      ownersAreApart,
      `${title}: ${JSON.stringify(reply)}; greedy are ${[...tenants.greedy].join(", ")}`,
    );
  return reply;
}

/** Repeats a call until it succeeds. */
export function insist(tenants: Tenants, sender: Sender, action: Action<unknown>): Promise<void> {
  return requireEventually("every tenant is served", async () => {
    const reply = await send(tenants, sender, action);
    return "error" in reply ? `${action.name}: ${reply.error}` : null;
  });
}

export function lacksSpace(reply: Reply<unknown>): boolean {
  return "error" in reply && /database space exceeded|anonymous\.full/.test(reply.error);
}

function mayLackSpace(
  { cluster, greedy, restrictions }: Tenants,
  owner: string,
  sinceMs: number,
): boolean {
  const disks = cluster.machines.map(({ disk }) => disk);
  return (
    greedy.has(owner) || restrictions.wasRestricted(owner, sinceMs) || areDisksFull(disks, sinceMs)
  );
}

function exchange<Value>(
  machine: Machine,
  user: string | null,
  { name, run }: Action<Value>,
): Promise<Reply<Value>> {
  return new Promise((resolve) => {
    let reply: Reply<Value> = { error: "no response" };
    const connection = connect(machine, user, () => resolve(reply));
    connection.send(async (call) => {
      const node = machine.running?.node;
      if (node == null) return;
      const response = await run(call, node).then(
        (value) => ({ value }),
        (error: unknown) => ({ error: describeError(name, error) }),
      );
      connection.reply(() => {
        reply = response;
        connection.close();
      });
    });
    post(outside, deadlineMs, connection.close);
  });
}

/** A service's response with a status of 400 or more. */
class Refused extends Error {}

/** @throws the error itself if no client should ever get it */
function describeError(name: string, error: unknown): string {
  requireUnmarked(`the error of ${name}`, error);
  if (error instanceof Refused) return error.message;
  if (![ClusterError, EtcdError, ValueUnavailableError].some((kind) => error instanceof kind))
    throw error;
  return toFailure(error).message;
}

export function etcdCall<Response>(name: string, fields: object): Action<Response> {
  return { name, run: (call) => runMethod(call, name, fields) };
}

/** One of the node's own commands, as its routes send it. */
export function nodeCommand(name: string, fields: object): Action<{ readonly result: string }> {
  const command = JSON.stringify(fields);
  return {
    name: `${name} ${command}`,
    run: ({ service, caller }) =>
      service.command({ caller, service: name, command, idempotencyKey: null }, true),
  };
}

export function serviceCall(
  name: string,
  route: string,
  body?: unknown,
  idempotencyKey: string | null = null,
): Action<Result> {
  const command = toCallCommand(route, { params: {}, query: null, body });
  return {
    name: route,
    async run({ service, caller, signal }, { services }) {
      if (!services.some((each) => each.name === name)) throw new Refused("no such route");
      const request = toRequest({ name }, command, { caller, idempotencyKey });
      const result = readResult((await service.command(request, true, signal)).result);
      if (result.status >= 400) throw new Refused(result.body);
      return result;
    },
  };
}
