/** Short descriptions of values that may hold hundreds of keys. */
import { isDeepStrictEqual } from "node:util";

const charactersMax = 240;

export function show(value: unknown): string {
  const text = JSON.stringify(value) ?? "nothing";
  return text.length <= charactersMax ? text : `${text.slice(0, charactersMax)}…`;
}

/** Names the first place at which two values differ. */
export function describeDifference(expected: unknown, actual: unknown, path = "response"): string {
  const hasParts = isObject(expected) && isObject(actual);
  const differing = hasParts
    ? Object.keys(expected).find((name) => !isDeepStrictEqual(expected[name], actual[name]))
    : undefined;
  if (Array.isArray(expected) && Array.isArray(actual) && expected.length !== actual.length) {
    return `${path} has ${actual.length} items, expected ${expected.length}`;
  }
  if (!hasParts || differing === undefined || !(differing in actual)) {
    return `${path} is ${show(actual)}, expected ${show(expected)}`;
  }
  return describeDifference(expected[differing], actual[differing], `${path}.${differing}`);
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
