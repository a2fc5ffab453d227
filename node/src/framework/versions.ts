/** Compares the loaded version of a service with the layout that all its versions have recorded (stateMachine/owners/layout.ts). */
import type { Lookup } from "../stateMachine/etcd/rights.ts";
import {
  hasRows,
  type Layout,
  listRelocations,
  type Relocation,
  toPublicKey,
} from "../stateMachine/owners/layout.ts";
import { isBlocking } from "../stateMachine/owners/protection.ts";
import { decodeProtection, protectionKey } from "../stateMachine/owners/protectionRecord.ts";
import type { Bytes } from "../store/bytes.ts";
import type { Store } from "../store/store.ts";
import type { AnyService } from "./anyService.ts";
import {
  type ForeignFields,
  findDropped,
  listForeignFields,
  listPaths,
  refuseDropped,
  toSchemaId,
} from "./declaredFields.ts";
import type { Duty } from "./duties.ts";
import { listSchemas } from "./formats.ts";
import { hasPrivateFields } from "./privateTables.ts";
import { TemporaryRefusal } from "./refusal.ts";
import { fieldKey } from "./tables.ts";

/** Without `at`, the newest state is read. */
export type StateView = {
  readonly store: Store;
  readonly lookup: Lookup;
  readonly at?: { readonly data: number };
};

type Comparison = {
  readonly stored: Bytes | null;
  readonly declared: Layout;
  readonly relocations: readonly Relocation[];
  readonly foreign: ForeignFields;
};

export function declareLayout(service: AnyService): Layout {
  const paths = listSchemas(service).map(
    (each) => [toSchemaId(each), listPaths(each.schema)] as const,
  );
  return {
    keys: Object.entries(service.fields).map(([name, field]) => [
      name,
      fieldKey(service.name, name, field),
    ]),
    paths: paths.filter(([, each]) => each.length > 0),
    moving: [],
    startsEmpty: listStartingEmpty(service),
  };
}

/** Root may load rows before a service first runs, unless the service's users rely on its tables against root. */
function listStartingEmpty(service: AnyService): readonly string[] {
  const fields = Object.entries(service.fields);
  const hasProofs = fields.some(([, { options }]) => options.provable);
  if (!hasProofs && !hasPrivateFields(service) && !("contracts" in service)) return [];
  return fields
    .filter(([, { options }]) => options.private !== true && options.guarded !== false)
    .map(([name]) => name);
}

/** Cached until the record changes, because every call needs it. */
const comparisons = new WeakMap<AnyService, Comparison>();

export function compareWithLayout(service: AnyService, lookup: Lookup): Comparison {
  const stored = lookup(protectionKey);
  const cached = comparisons.get(service);
  if (cached?.stored === stored) return cached;
  const declared = cached?.declared ?? declareLayout(service);
  const records = decodeProtection(stored);
  const recorded = records.get(service.name);
  const relocations = listRelocations(records, service.name, declared);
  const foreign = listForeignFields(declared.paths, recorded?.layout?.paths ?? []);
  comparisons.set(service, { stored, declared, relocations, foreign });
  return { stored, declared, relocations, foreign };
}

/** The tables and values that keep the service from running. */
export function listMisplaced(service: AnyService, view: StateView): readonly Relocation[] {
  const { relocations } = compareWithLayout(service, view.lookup);
  return relocations.filter((each) => isBlocking(each, view.store, view.at?.data));
}

/** @throws TemporaryRefusal */
export function requireRowsInPlace(service: AnyService, view: StateView): void {
  const misplaced = listMisplaced(service, view);
  const stranded = misplaced.find(({ state }) => state === "stranded");
  if (stranded !== undefined) {
    const detail = `${service.name} has the rows of ${stranded.name} in ${stranded.from}, but this version looks in ${stranded.to}: run a version that declares it as before`;
    throw new TemporaryRefusal(503, "rows.stranded", { detail });
  }
  const foreign = misplaced.find(({ state }) => state === "foreign");
  if (foreign !== undefined) {
    const detail = `${foreign.from} has rows that ${service.name} has not written: let root delete them while no member runs this version, or declare ${foreign.name} with guarded: false to accept them`;
    throw new TemporaryRefusal(503, "rows.foreign", { detail });
  }
  if (misplaced[0] === undefined) return;
  const detail = `${misplaced[0].name} of ${service.name} becomes private, and its rows are moved once all members run this version: try again then`;
  throw new TemporaryRefusal(503, "rows.moving", { detail });
}

/** Checks a timer or an effect before it runs, because an effect cannot be taken back. @throws TemporaryRefusal */
export function requireDutyFits(service: AnyService, duty: Duty, view: StateView): void {
  requireRowsInPlace(service, view);
  const { kind, name, input } = duty;
  const declared = (kind === "timer" ? service.timers : service.effects).get(name);
  const names = declared && compareWithLayout(service, view.lookup).foreign.get(toSchemaId(duty));
  refuseDropped(findDropped(declared?.schema, input, names), `the input of the ${kind} ${name}`);
}

/**
 * Returns the service as a reader must see it. Until a move begins, the rows are read at their public keys.
 * @throws TemporaryRefusal
 */
export function locateForReading(service: AnyService, view: StateView): AnyService {
  const misplaced = listMisplaced(service, view);
  if (misplaced.length === 0) return service;
  if (misplaced.some(({ state }) => state !== "due")) requireRowsInPlace(service, view);
  const fields = Object.entries(service.fields).map(([name, field]) => {
    const options = { ...field.options, private: false };
    return [name, misplaced.some((each) => each.name === name) ? { ...field, options } : field];
  });
  return { ...service, fields: Object.fromEntries(fields) };
}

/** The private tables and values that have rows at their public keys, although no move is pending. */
export function listLeftBehind(service: AnyService, view: StateView): readonly string[] {
  const { declared, relocations } = compareWithLayout(service, view.lookup);
  const isLeftBehind = (key: Bytes) =>
    declared.keys.every(([, own]) => own !== key) && hasRows(view.store, key, view.at?.data);
  const leftBehind = declared.keys.filter(([, key]) => isLeftBehind(toPublicKey(key)));
  return relocations.length > 0 ? [] : leftBehind.map(([name]) => name);
}
