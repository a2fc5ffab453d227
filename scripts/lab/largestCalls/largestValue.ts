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

/** For elements of a list without a maximum length: the smaller they are, the more fit. */
const smallBytes = 16;

export function largestValue(schema: Schema, bytesMax: number): unknown {
  const choices = schema.anyOf ?? schema.oneOf;
  if (choices !== undefined) return longest(choices.map((each) => largestValue(each, bytesMax)));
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
  // A text of a fixed length may be longer than its share.
  return longestMatch(pattern, length) ?? longestMatch(pattern, 1_024) ?? text;
}

function largestList({ items = {}, maxItems }: Schema, bytesMax: number): readonly unknown[] {
  const share = maxItems === undefined ? smallBytes : Math.floor(bytesMax / maxItems) - 1;
  const each = largestValue(items, share);
  const count = Math.max(0, Math.floor((bytesMax - 2) / (jsonSize(each) + 1)));
  return Array.from({ length: Math.min(count, maxItems ?? count) }, () => each);
}

function largestObject(schema: Schema, bytesMax: number): object {
  const { properties = {}, additionalProperties, propertyNames } = schema;
  const names = Object.keys(properties);
  const isOpen = additionalProperties !== undefined && additionalProperties !== false;
  const share = Math.floor(bytesMax / (names.length + (isOpen ? 1 : 0) || 1));
  const own = names.map((name) => {
    return [name, largestValue(properties[name] ?? {}, share - name.length - 4)] as const;
  });
  if (!isOpen) return Object.fromEntries(own);
  const valueSchema = additionalProperties === true ? {} : additionalProperties;
  const value = Object.keys(valueSchema).length === 0 ? 0 : largestValue(valueSchema, smallBytes);
  const known = propertyNames?.enum?.map(String);
  const count = Math.floor(share / (jsonSize(value) + 12));
  const others = known ?? Array.from({ length: Math.max(0, count) }, (_, at) => `a${at}`);
  return Object.fromEntries([...own, ...others.map((name) => [name, value])]);
}
