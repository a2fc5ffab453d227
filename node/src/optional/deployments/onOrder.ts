/**
 * Applies orders, which are the events with which a contract requests a change to a deployment. Each event is applied
 * once, in sequence.
 */
import { type Timer, z } from "../../framework/service.ts";
import type { ChainEvent } from "../../services/events/handlers.ts";
import { type Change, parseDeploymentBookEvent } from "./book.ts";
import { buildDeployment, storeDeployment } from "./changes.ts";
import { scheduleReconcile } from "./placement.ts";
import { findOwnerConflict } from "./project/ownership.ts";
import { namedSpec } from "./spec.ts";
import type { Deployment, DeploymentTables } from "./tables.ts";
import { deleteVersions } from "./versions.ts";

/** The source's name in `events`. */
export const source = "deploymentbook";
/** The value of `by` for deployments that the contract requested. */
const orderedByContract = "contract";
/** How many undo records are kept. A chain reorganization reverts only the few newest events. */
const undoableMax = 100;

/** Must not throw: an event whose handler throws would hold up all later ones. */
export function onOrder(
  context: DeploymentTables,
  event: ChainEvent,
  reconcileTimer: Timer<null>,
): void {
  const order = parseDeploymentBookEvent(event);
  if (order === null) return;
  if (event.state === "reverted") revertEvent(context, event.nth);
  else if (!wasOverruled(context, event, order)) {
    const desired = resolveOrder(context, order);
    if (typeof desired === "string") {
      console.warn(`deployments: skipped event ${event.nth} of ${source}: ${desired}`);
      return;
    }
    recordUndo(context, event, desired);
    storeDeployment(context, desired.name, desired.deployment);
  }
  scheduleReconcile(context, reconcileTimer);
}

type DesiredChange = { readonly name: string; readonly deployment: Deployment | null };

/** The change that the order asks for, or why it is skipped. */
function resolveOrder(context: DeploymentTables, order: Change): DesiredChange | string {
  if (order.kind === "unreadable") return order.reason;
  const { name } = order;
  const existing = context.deployments.get(name);
  if (order.kind === "remove") return { name, deployment: null };
  if (order.kind === "scale" && existing === undefined) return `there is no deployment ${name}`;
  const desired =
    order.kind === "scale"
      ? { ...existing?.spec, replicas: order.replicas }
      : { ...order.spec, image: order.image, replicas: order.replicas };
  const parsed = namedSpec.safeParse({ ...desired, name });
  if (!parsed.success) return z.prettifyError(parsed.error);
  const { name: _name, ...spec } = parsed.data;
  const conflict = findOwnerConflict(context, name, spec);
  if (conflict !== null) return conflict;
  return { name, deployment: buildDeployment(context, name, spec, orderedByContract) };
}

const undoKey = (nth: number): string => String(nth).padStart(12, "0");

function recordUndo(
  context: DeploymentTables,
  { nth, transaction }: ChainEvent,
  desired: DesiredChange,
): void {
  const { name, deployment } = desired;
  const before = context.deployments.get(name) ?? null;
  const isRemoval = deployment === null;
  context.undoable.set(undoKey(nth), { name, before, isRemoval, transaction, isOverruled: false });
  for (const [oldKey] of [...context.undoable.entries()].slice(0, -undoableMax))
    context.undoable.delete(oldKey);
}

/**
 * Events are reverted newest first. So each undo finds the deployment as its event left it, unless somebody else has
 * changed it since.
 */
function revertEvent(context: DeploymentTables, nth: number): void {
  const undoable = context.undoable.get(undoKey(nth));
  if (undoable === undefined) return;
  const { name, before, isRemoval } = undoable;
  const deployment = context.deployments.get(name);
  if (isRemoval ? deployment !== undefined : deployment?.by !== orderedByContract) {
    context.undoable.set(undoKey(nth), { ...undoable, isOverruled: true });
    return;
  }
  context.undoable.delete(undoKey(nth));
  storeDeployment(
    context,
    name,
    before === null ? null : buildDeployment(context, name, before.spec, before.by),
  );
  // Otherwise `rollback` would run a version that the chain has reverted.
  context.formers.delete(name);
  // The restored version has a new generation now, and is listed again once it is healthy.
  const generations = [before, deployment].flatMap((version) => version?.generation ?? []);
  deleteVersions(context, name, generations);
}

/**
 * Most reverted transactions are soon included in another block. If somebody changed the deployment after the first
 * inclusion, that change is kept and the repeated event is skipped.
 */
function wasOverruled(
  context: DeploymentTables,
  { nth, transaction }: ChainEvent,
  { name }: Change,
): boolean {
  for (const [key, undo] of context.undoable.entries()) {
    if (!undo.isOverruled || undo.transaction !== transaction || undo.name !== name) continue;
    context.undoable.delete(key);
    context.undoable.set(undoKey(nth), { ...undo, isOverruled: false });
    return true;
  }
  return false;
}
