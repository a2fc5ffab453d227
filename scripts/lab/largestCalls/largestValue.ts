/** The largest value that a JSON schema allows, within a number of bytes. */
import { longestMatch } from "./longestMatch.ts";

export type Schema = {
  readonly type?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | boolean;
  readonly propertyNames?: Schema;
  readonly items?: Schema;
  readonly maxItems?: number;
  readonly pattern?: string;
  readonly maxLength?: number;
  readonly maximum?: number;
  readonly exclusiveMaximum?: number;
};

/** The element size for a list without a maximum length. Smaller elements let more of them fit. */
const smallBytes = 16;

export function largestValue(schema: Schema, bytesMax: number): unknown {
  const choices = schema.anyOf ?? schema.oneOf;
  if (choices !== undefined)
    return longest(choices.map((choice) => largestValue(choice, bytesMax)));
  if (schema.const !== undefined) return schema.const;
  if (schema.enum !== undefined) return longest(schema.enum);
  switch (schema.type) {
    case "string":
      return largestText(schema, bytesMax);
    case "integer":
    case "number":
      return schema.maximum ?? (schema.exclusiveMaximum ?? Number.MAX_SAFE_INTEGER + 1) - 1;
    case "boolean":
      return true;
    case "array":
      return largestList(schema, bytesMax);
    case "null":
      return null;
    default:
      return largestObject(schema, bytesMax);
  }
}

function longest(values: readonly unknown[]): unknown {
  return values.toSorted((a, b) => jsonSize(b) - jsonSize(a))[0];
}

function jsonSize(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value) ?? "");
}

function largestText({ pattern, maxLength = Infinity }: Schema, bytesMax: number): string {
  const length = Math.min(maxLength, Math.max(1, bytesMax - 2));
  const text = "a".repeat(length);
  if (pattern === undefined) return text;
  // A pattern of fixed length may need more bytes than this string was given.
  return longestMatch(pattern, length) ?? longestMatch(pattern, 1_024) ?? text;
}

function largestList({ items = {}, maxItems }: Schema, bytesMax: number): readonly unknown[] {
  const bytesPerItem = maxItems === undefined ? smallBytes : Math.floor(bytesMax / maxItems) - 1;
  const element = largestValue(items, bytesPerItem);
  const count = Math.max(0, Math.floor((bytesMax - 2) / (jsonSize(element) + 1)));
  return Array.from({ length: Math.min(count, maxItems ?? count) }, () => element);
}

function largestObject(schema: Schema, bytesMax: number): object {
  const { properties = {}, additionalProperties, propertyNames } = schema;
  const names = Object.keys(properties);
  const isOpen = additionalProperties !== undefined && additionalProperties !== false;
  const bytesPerItem = Math.floor(bytesMax / (names.length + (isOpen ? 1 : 0) || 1));
  const declaredEntries = names.map((name) => {
    return [name, largestValue(properties[name] ?? {}, bytesPerItem - name.length - 4)] as const;
  });
  if (!isOpen) return Object.fromEntries(declaredEntries);
  const valueSchema = additionalProperties === true ? {} : additionalProperties;
  const value = Object.keys(valueSchema).length === 0 ? 0 : largestValue(valueSchema, smallBytes);
  const allowedNames = propertyNames?.enum?.map(String);
  const count = Math.floor(bytesPerItem / (jsonSize(value) + 12));
  const extraNames =
    allowedNames ?? Array.from({ length: Math.max(0, count) }, (_, index) => `a${index}`);
  return Object.fromEntries([...declaredEntries, ...extraNames.map((name) => [name, value])]);
}
