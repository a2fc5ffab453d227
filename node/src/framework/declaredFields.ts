/**
 * Keeps one version of a service from dropping a field that another version declares.
 *
 * zod removes the fields that a `z.object` does not declare. That is right for a client's stray field. But if another version
 * declares the field, it is data. So a version refuses to replace such a row, to run such a request, and to run a timer or an
 * effect with such an input. Copying the field into the new row would be wrong: a seat's next guest would inherit `isPaid`.
 *
 * Nothing is checked while the loaded version declares all paths in its service's layout, which is the usual case.
 */
import { z } from "zod";
import { quoted } from "../errors.ts";
import { type Layout, toPublicKey } from "../stateMachine/owners/layout.ts";
import { type Bytes, toBytes } from "../store/bytes.ts";
import { fromUtf8 } from "../store/utf8.ts";
import type { AnyService } from "./anyService.ts";
import { listInnerSchemas } from "./builder.ts";
import { snakeCase } from "./fieldNames.ts";
import { TemporaryRefusal } from "./refusal.ts";
import { readRow, tryParseJson } from "./storedRows.ts";
import { fieldKey, type WritableCells } from "./tables.ts";

type Schema = z.core.$ZodType;

/** The names that only other versions declare, by `toSchemaId`. They are in snake_case, which clients may send too. */
export type ForeignFields = ReadonlyMap<string, ReadonlySet<string>>;

/** A table keeps its id when it becomes private. */
export function toSchemaId({ kind, name }: { readonly kind: string; readonly name: string }) {
  return `${kind} ${toPublicKey(toBytes(name))}`;
}

/** Lists every field as a path, such as `/guest/name`. The options of a union are numbered. */
export function listPaths(schema: Schema, path = "", outer: readonly Schema[] = []): string[] {
  if (outer.includes(schema)) return [];
  const { def } = (schema as z.core.$ZodTypes)._zod;
  const names = def.type === "object" ? Object.keys(def.shape) : [];
  return (def.type === "pipe" ? [def.in, def.out] : listInnerSchemas(schema)).flatMap(
    (inner, index) => {
      const name = names[index];
      const own = name === undefined ? [] : [`${path}/${encodeURIComponent(name)}`];
      const innerPath = own[0] ?? (def.type === "union" ? `${path}/${index}` : path);
      return inner == null ? [] : [...own, ...listPaths(inner, innerPath, [...outer, schema])];
    },
  );
}

export function listForeignFields(own: Layout["paths"], others: Layout["paths"]): ForeignFields {
  const ownById = new Map(own);
  const foreign = new Map<string, Set<string>>();
  for (const [id, paths] of others) {
    for (const path of new Set(paths).difference(new Set(ownById.get(id))))
      foreign.getOrInsert(id, new Set()).add(snakeCase(path.slice(path.lastIndexOf("/") + 1)));
  }
  return foreign;
}

/**
 * @param schema undefined if this version ignores the whole value
 * @returns the name of a field that the schema would drop from the value, and that is among `foreign`
 */
export function findDropped(
  schema: Schema | undefined,
  value: unknown,
  foreign: Pick<ReadonlySet<string>, "has"> | undefined,
): string | null {
  function visit(schemas: readonly Schema[], outer: unknown): string | null {
    if (typeof outer !== "object" || outer === null) return null;
    const containers = schemas.flatMap((each) => unwrap(each, outer));
    for (const [name, part] of Object.entries(outer)) {
      const inner = containers.flatMap((each) => listSchemasOfPart(each, name));
      if (inner.length === 0 && foreign?.has(snakeCase(encodeURIComponent(name.toWellFormed()))))
        return name;
      const found = inner.length === 0 ? null : visit(inner, part);
      if (found !== null) return found;
    }
    return null;
  }
  return foreign === undefined ? null : visit(schema === undefined ? [] : [schema], value);
}

/** The schemas that decide which parts of this value are kept. */
function unwrap(schema: Schema, value: object): readonly Schema[] {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  if (["object", "array", "tuple", "record"].includes(def.type)) return [schema];
  const chosen =
    def.type === "union" && def.options.find((each) => z.safeParse(each, value).success);
  const inner = def.type === "pipe" ? [def.in] : chosen ? [chosen] : listInnerSchemas(schema);
  return inner.length === 0 ? [schema] : inner.flatMap((each) => (each ? unwrap(each, value) : []));
}

function listSchemasOfPart(schema: Schema, name: string): readonly Schema[] {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  if (def.type === "array") return [def.element];
  if (def.type === "record") return [def.valueType];
  if (def.type === "tuple") return [def.items[Number(name)] ?? def.rest ?? []].flat();
  // Any other type keeps or rejects the value as a whole.
  if (def.type !== "object") return [schema];
  const inner = Object.hasOwn(def.shape, name) ? def.shape[name] : def.catchall;
  return inner === undefined || inner._zod.def.type === "never" ? [] : [inner];
}

/** @throws TemporaryRefusal unless the name is null */
export function refuseDropped(name: string | null, place: string): void {
  if (name === null) return;
  const detail = `${place} has the field ${quoted(name)} of another version of the service, and the leader's version would drop it: run a version that declares the field, at least as optional`;
  throw new TemporaryRefusal(409, "field.undeclared", { detail });
}

/** Makes `put` refuse to replace a row that has a foreign field. The row can still be read and deleted. */
export function protectForeignFields(
  cells: WritableCells,
  { name: service, fields }: AnyService,
  foreign: ForeignFields,
): WritableCells {
  if (foreign.size === 0) return cells;
  function requireNothingDropped(key: Bytes, stored: Bytes): void {
    for (const [name, field] of Object.entries(fields)) {
      const { kind, schema, options } = field;
      const prefix = fieldKey(service, name, field);
      if (kind === "table" ? !key.startsWith(prefix) : key !== prefix) continue;
      const names = foreign.get(toSchemaId({ kind, name: prefix }));
      const row = names && tryParseJson(fromUtf8(stored) ?? "");
      const dropped = findDropped(schema, row, names);
      // A row that the schema rejects is converted by `upgrade`, which decides what remains of it.
      if (dropped !== null && options.upgrade !== undefined && !schema.safeParse(row).success)
        readRow(field, key, stored);
      else refuseDropped(dropped, kind === "table" ? `a row of ${name}` : name);
    }
  }
  return {
    ...cells,
    put(key, value) {
      const stored = cells.get(key);
      if (stored !== null) requireNothingDropped(key, stored);
      cells.put(key, value);
    },
  };
}
