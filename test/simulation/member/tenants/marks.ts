/** Every private name and value contains a mark. This file finds it in whatever the operator obtains. */
import { Violation } from "../../oracle/violation.ts";
import { fail } from "../system/scheduler.ts";
import { nothingLeaks } from "./invariants.ts";

const markText = "MARKEDASPRIVATE";
/** Base64 encodes groups of three bytes, and the mark may begin anywhere in a group. */
const inBase64 = [0, 1, 2].map((start) => btoa(markText.slice(start, start + 12)));
const encodings = [markText, Buffer.from(markText).toString("hex"), ...inBase64];

export function mark(text: string): string {
  return `${markText}-${text}`;
}

/** Ends the run if the value contains the mark. */
export function requireUnmarked(source: string, value: unknown): void {
  const found = findMark(value);
  if (found !== null) fail(new Violation(nothingLeaks, `${source} has ${JSON.stringify(found)}`));
}

/** @returns the text around the first mark; null if there is none */
export function findMark(value: unknown): string | null {
  if (typeof value === "string") {
    const at = encodings.map((encoded) => value.indexOf(encoded)).find((index) => index >= 0);
    return at === undefined ? null : value.slice(Math.max(0, at - 80), at + 80);
  }
  if (typeof value !== "object" || value === null) return null;
  if (value instanceof Uint8Array) return findMark(Buffer.from(value).toString("latin1"));
  if (value instanceof Error)
    return findMark([value.message, value.stack, value.cause, { ...value }]);
  const parts = Symbol.iterator in value ? (value as Iterable<unknown>) : Object.entries(value);
  for (const part of parts) {
    const found = findMark(part);
    if (found !== null) return found;
  }
  return null;
}
