/**
 * Builds the context of a command: its position in the log, the service's own tables, and functions that start timers
 * and effects.
 */

import { readSequence, type Transaction } from "../stateMachine/transaction.ts";
import { type Bytes, singleKey, toBytes } from "../store/bytes.ts";
import type { Store } from "../store/store.ts";
import { createTableAccessor, createValueAccessor } from "./accessors.ts";
import type { AnyService } from "./anyService.ts";
import { chooseTimerSuffix, readFiredMs } from "./chainTimers.ts";
import type { Host } from "./commandTypes.ts";
import type { Budget, TimerOptions } from "./declarations.ts";
import { protectForeignFields } from "./declaredFields.ts";
import type { Draft } from "./draft.ts";
import { createDuty, type Duty, findDraftDuty } from "./duties.ts";
import { giveUpAsService } from "./giveUp.ts";
import { createIndexedAccessor, defineIndexes, type LocatedField } from "./indexes.ts";
import { hasPrivateFields } from "./privateTables.ts";
import { readRecoveryOffset, withRecovery } from "./recovery.ts";
import type { Effect, Timer } from "./service.ts";
import { toEndedSignInsKey } from "./signIns.ts";
import { fieldKey, type WritableCells } from "./tables.ts";
import { compareWithLayout } from "./versions.ts";

export type CaughtFailure = { readonly what: string; readonly error: unknown };

/** A service may import another copy of this file than the node runs. */
const caughtKey = Symbol.for("dstack-cluster.caughtFailures");

/** Has the node report an exception that the command survives, once the command has ended. */
export function reportCaught(context: object, failure: CaughtFailure): void {
  (context as { [caughtKey]?: CaughtFailure[] })[caughtKey]?.push(failure);
}

const pendingKey = Symbol.for("dstack-cluster.isEffectPending");

/** Whether the effect has neither finished nor been dropped. */
export function isEffectPending(context: object, id: string): boolean {
  return (context as { [pendingKey](id: string): boolean })[pendingKey](id);
}

export function createCommandContext(
  service: AnyService,
  {
    draft,
    transaction,
    chargeTo,
    caught,
  }: {
    readonly draft: Draft;
    readonly transaction: Pick<Transaction, "position" | "lookup" | "store">;
    readonly chargeTo: (budget: Budget) => void;
    readonly caught: CaughtFailure[];
  },
  host: Pick<Host, "leader" | "cluster" | "servedMsInLast" | "chainNowMs">,
): object {
  const { servedMsInLast = (ms) => ms } = host;
  const { position, lookup } = transaction;
  const sequence = readSequence(transaction);
  let dutyCount = 0;
  const addDuty = (duty: Omit<Duty, "id">, suffix = ""): string => {
    dutyCount += 1;
    return createDuty(
      draft,
      duty,
      `${padDigits(sequence, 16)}-${padDigits(dutyCount, 6)}${suffix}`,
    );
  };
  const context = {
    now: position.timeMs,
    chainNow: () =>
      Math.max(
        host.chainNowMs?.(position.timeMs) ?? position.timeMs,
        readFiredMs(draft, service.name),
      ),
    servedMsSince: (timeMs: number) => servedMsInLast(Math.max(0, position.timeMs - timeMs)),
    index: sequence,
    logIndex: position.index + readRecoveryOffset(lookup),
    term: position.term,
    leader: host.leader(),
    cluster: withRecovery(host.cluster(), lookup),
    run: <Input>({ effect, schema }: Effect<Input>, input: Input) =>
      addDuty({
        kind: "effect",
        service: service.name,
        name: effect,
        input: schema.parse(input),
        dueMs: position.timeMs,
      }),
    at: <Input>(
      timeMs: number,
      { service: timerService, timer, schema }: Timer<Input>,
      input: Input,
      options?: TimerOptions,
    ) =>
      addDuty(
        {
          kind: "timer",
          service: timerService,
          name: timer,
          input: schema.parse(input),
          dueMs: timeMs,
        },
        chooseTimerSuffix(options, lookup),
      ),
    chargeTo,
    [caughtKey]: caught,
    [pendingKey]: (id: string) => findDraftDuty(draft, "effect", id) !== null,
    eraseHistory() {
      if (!hasPrivateFields(service))
        throw new Error(
          `${service.name} cannot erase its history: expected a table or value with the option private`,
        );
      draft.eraseHistory();
    },
    endSignIns: (address: string) =>
      draft.put("data", toEndedSignInsKey(service, address), toBytes(String(sequence))),
    attempt: <Result>(operation: () => Result) => draft.attempt(operation),
    giveUp: (id: string) => giveUpAsService(draft, service, id),
    cancel(id: string) {
      const duty = findDraftDuty(draft, "timer", id);
      if (duty?.service !== service.name) return false;
      draft.delete("system", singleKey(duty.key));
      return true;
    },
  };
  const { foreign } = compareWithLayout(service, lookup);
  const cells = protectForeignFields(createDraftCells(draft, transaction.store), service, foreign);
  return Object.assign(context, bindFields(service, cells));
}

/** Pads a number with zeros to a fixed length, so that string order matches numeric order. */
const padDigits = (value: number, length: number) => String(value).padStart(length, "0");

export function bindFields(service: AnyService, cells: WritableCells): object {
  const accessors: Record<string, unknown> = {};
  for (const located of locateFields(service)) {
    const { name, keyPrefix, field, definitions } = located;
    const bind = field.kind === "table" ? createTableAccessor : createValueAccessor;
    accessors[name] =
      definitions.length > 0
        ? createIndexedAccessor(located, cells)
        : bind(keyPrefix, field, cells);
  }
  return accessors;
}

export function listIndexedTables(service: AnyService): readonly LocatedField[] {
  return locateFields(service).filter(({ definitions }) => definitions.length > 0);
}

/** Cached, because every call binds all fields of its service. */
const locatedFields = new WeakMap<AnyService, readonly LocatedField[]>();

function locateFields(service: AnyService): readonly LocatedField[] {
  const cached = locatedFields.get(service);
  if (cached !== undefined) return cached;
  const located = Object.entries(service.fields).map(([name, field]) => ({
    name,
    keyPrefix: fieldKey(service.name, name, field),
    field,
    definitions: defineIndexes(field),
  }));
  locatedFields.set(service, located);
  return located;
}

function createDraftCells(draft: Draft, store: Store): WritableCells {
  return {
    store,
    revision: Number.POSITIVE_INFINITY,
    abort: draft.abort,
    findFirst(interval, order) {
      const key = draft.findFirst(interval, order);
      return key === null ? null : { key, value: draft.get("data", key)?.value ?? toBytes("") };
    },
    get: (key) => draft.get("data", key)?.value ?? null,
    page(interval, limit) {
      const page: { key: Bytes; value: Bytes }[] = [];
      draft.visit("data", interval, ({ key, value }) => {
        return page.push({ key, value: value ?? toBytes("") }) < limit;
      });
      return page;
    },
    put: (key, value) => draft.put("data", key, value),
    delete: (key) => draft.delete("data", singleKey(key)) > 0,
  };
}
