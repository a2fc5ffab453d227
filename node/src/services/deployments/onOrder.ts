/** Applies the events of a contract that orders deployments: each one once, in their order. */
import { type Timer, z } from "../../framework/service.ts";
import type { ChainEvent } from "../events/handlers.ts";
import { type Change, parseDeploymentBookEvent } from "./book.ts";
import { buildDeployment, storeDeployment } from "./changes.ts";
import { scheduleReconcile } from "./placement.ts";
import { namedSpec } from "./spec.ts";
import type { Deployment, DeploymentTables } from "./tables.ts";
import { deleteVersions } from "./versions.ts";

/** The source's name in `events`. */
export const source = "deploymentbook";
/** The value of `by` for such deployments. */
const contract = "contract";
/** A chain only reverts its newest events, and few of them. */
const undoableMax = 100;

/** Must not throw: an event whose handler throws would hold up all later ones. */
export function onOrder(c: DeploymentTables, event: ChainEvent, reconcileTimer: Timer<null>): void {
  const order = parseDeploymentBookEvent(event);
  if (order === null) return;
  if (event.state === "reverted") revertEvent(c, event.nth);
  else if (!wasOverruled(c, event, order)) {
    const desired = resolveOrder(c, order);
    if (typeof desired === "string") {
      console.warn(`deployments: passed over event ${event.nth} of ${source}: ${desired}`);
      return;
    }
    recordUndo(c, event, desired);
    storeDeployment(c, desired.name, desired.deployment);
  }
  scheduleReconcile(c, reconcileTimer);
}

type DesiredChange = { readonly name: string; readonly deployment: Deployment | null };

/** The change that the order asks for, or why it is skipped. */
function resolveOrder(c: DeploymentTables, order: Change): DesiredChange | string {
  if (order.kind === "unreadable") return order.reason;
  const { name } = order;
  const known = c.deployments.get(name);
  if (order.kind === "remove") return { name, deployment: null };
  if (order.kind === "scale" && known === undefined) return `there is no deployment ${name}`;
  const desired =
    order.kind === "scale"
      ? { ...known?.spec, replicas: order.replicas }
      : { ...order.spec, image: order.image, replicas: order.replicas };
  const read = namedSpec.safeParse({ ...desired, name });
  if (!read.success) return z.prettifyError(read.error);
  const { name: _name, ...spec } = read.data;
  return { name, deployment: buildDeployment(c, name, spec, contract) };
}

const undoKey = (nth: number): string => String(nth).padStart(12, "0");

function recordUndo(
  c: DeploymentTables,
  { nth, transaction }: ChainEvent,
  desired: DesiredChange,
): void {
  const { name, deployment } = desired;
  const before = c.deployments.get(name) ?? null;
  const isRemoval = deployment === null;
  c.undoable.set(undoKey(nth), { name, before, isRemoval, transaction, isOverruled: false });
  for (const [old] of [...c.undoable.entries()].slice(0, -undoableMax)) c.undoable.delete(old);
}

/** The newest event comes first. So each finds the state before it, unless somebody else has changed it since. */
function revertEvent(c: DeploymentTables, nth: number): void {
  const undoable = c.undoable.get(undoKey(nth));
  if (undoable === undefined) return;
  const { name, before, isRemoval } = undoable;
  const deployment = c.deployments.get(name);
  if (isRemoval ? deployment !== undefined : deployment?.by !== contract) {
    c.undoable.set(undoKey(nth), { ...undoable, isOverruled: true });
    return;
  }
  c.undoable.delete(undoKey(nth));
  storeDeployment(
    c,
    name,
    before === null ? null : buildDeployment(c, name, before.spec, before.by),
  );
  // Otherwise `rollback` would run a version that the chain has reverted.
  c.formers.delete(name);
  // The version before it has a new generation now, and is listed again once that is healthy.
  const generations = [before, deployment].flatMap((each) => each?.generation ?? []);
  deleteVersions(c, name, generations);
}

/** Most reverted transactions soon return in another block. Whatever somebody changed after the first time stays. */
function wasOverruled(
  c: DeploymentTables,
  { nth, transaction }: ChainEvent,
  { name }: Change,
): boolean {
  for (const [key, undo] of c.undoable.entries()) {
    if (!undo.isOverruled || undo.transaction !== transaction || undo.name !== name) continue;
    c.undoable.delete(key);
    c.undoable.set(undoKey(nth), { ...undo, isOverruled: false });
    return true;
  }
  return false;
}
