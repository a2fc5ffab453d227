/** Applies the events of a contract that orders deployments: each one once, in their order. */
import { type Timer, z } from "../../framework/service.ts";
import type { ChainEvent } from "../events/handlers.ts";
import { type Change, onDeploymentBook } from "./book.ts";
import { change, put } from "./changes.ts";
import { lookSoon } from "./placement.ts";
import { namedSpec } from "./spec.ts";
import type { Books, Deployment } from "./tables.ts";
import { forgetVersions } from "./versions.ts";

/** The source's name in `events`. */
export const source = "deploymentbook";
/** The value of `by` for such deployments. */
const contract = "contract";
/** A chain only reverts its newest events, and few of them. */
const undoableMax = 100;

/** Must not throw: an event whose handler throws would hold up all later ones. */
export function onOrder(c: Books, event: ChainEvent, look: Timer<null>): void {
  const order = onDeploymentBook(event);
  if (order === null) return;
  if (event.state === "reverted") takeBack(c, event.nth);
  else if (!wasOverruled(c, event, order)) {
    const wanted = wantedBy(c, order);
    if (typeof wanted === "string") {
      console.warn(`deployments: passed over event ${event.nth} of ${source}: ${wanted}`);
      return;
    }
    keepUndoable(c, event, wanted);
    put(c, wanted.name, wanted.deployment);
  }
  lookSoon(c, look);
}

type Wanted = { readonly name: string; readonly deployment: Deployment | null };

/** The change that the order asks for, or why it is skipped. */
function wantedBy(c: Books, order: Change): Wanted | string {
  if (order.kind === "unreadable") return order.reason;
  const { name } = order;
  const known = c.deployments.get(name);
  if (order.kind === "remove") return { name, deployment: null };
  if (order.kind === "scale" && known === undefined) return `there is no deployment ${name}`;
  const wanted =
    order.kind === "scale"
      ? { ...known?.spec, replicas: order.replicas }
      : { ...order.spec, image: order.image, replicas: order.replicas };
  const read = namedSpec.safeParse({ ...wanted, name });
  if (!read.success) return z.prettifyError(read.error);
  const { name: _name, ...spec } = read.data;
  return { name, deployment: change(c, name, spec, contract) };
}

const placeOf = (nth: number): string => String(nth).padStart(12, "0");

function keepUndoable(c: Books, { nth, transaction }: ChainEvent, wanted: Wanted): void {
  const { name, deployment } = wanted;
  const before = c.deployments.get(name) ?? null;
  const isRemoval = deployment === null;
  c.undoable.set(placeOf(nth), { name, before, isRemoval, transaction, isOverruled: false });
  for (const [old] of [...c.undoable.entries()].slice(0, -undoableMax)) c.undoable.delete(old);
}

/** The newest event comes first. So each finds the state before it, unless somebody else has changed it since. */
function takeBack(c: Books, nth: number): void {
  const undoable = c.undoable.get(placeOf(nth));
  if (undoable === undefined) return;
  const { name, before, isRemoval } = undoable;
  const deployment = c.deployments.get(name);
  if (isRemoval ? deployment !== undefined : deployment?.by !== contract) {
    c.undoable.set(placeOf(nth), { ...undoable, isOverruled: true });
    return;
  }
  c.undoable.delete(placeOf(nth));
  put(c, name, before === null ? null : change(c, name, before.spec, before.by));
  // Otherwise `rollback` would run a version that the chain has reverted.
  c.formers.delete(name);
  // The version before it has a new generation now, and is listed again once that is healthy.
  const generations = [before, deployment].flatMap((each) => each?.generation ?? []);
  forgetVersions(c, name, generations);
}

/** Most reverted transactions soon return in another block. Whatever somebody changed after the first time stays. */
function wasOverruled(c: Books, { nth, transaction }: ChainEvent, { name }: Change): boolean {
  for (const [place, undo] of c.undoable.entries()) {
    if (!undo.isOverruled || undo.transaction !== transaction || undo.name !== name) continue;
    c.undoable.delete(place);
    c.undoable.set(placeOf(nth), { ...undo, isOverruled: false });
    return true;
  }
  return false;
}
