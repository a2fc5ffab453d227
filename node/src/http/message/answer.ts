/** An answer before it is sent, whichever way the request came in. */

import { printable } from "../../runtime/lib/printable.ts";
import type { Steps } from "../../store/steps.ts";

export type Answer = {
  readonly status: number;
  readonly type: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
};

/** Whether an answer has no body: no content, or not modified. */
export const isEmpty = (status: number): boolean => status === 204 || status === 304;

/** The headers that describe the body. */
export function contentOf({ status, type, body }: Omit<Answer, "headers">): Answer["headers"] {
  if (isEmpty(status)) return {};
  return { "content-type": type, "content-length": String(Buffer.byteLength(body)) };
}

export const jsonType = "application/json";

/** Answers show one moment of a changing cluster, so nothing may cache them. */
const noStore = { "cache-control": "no-store" } as const;

export function answerJson(value: unknown): Answer {
  return { status: 200, type: jsonType, headers: noStore, body: printable(JSON.stringify(value)) };
}

/** Some 0.2 ms of work. */
const entriesAtOnce = 50;

/** The same in steps, for a large list or object. */
export function* answerSteps(value: unknown): Steps<Answer> {
  if (typeof value !== "object" || value === null || "toJSON" in value) return answerJson(value);
  const names = Array.isArray(value) ? null : Object.keys(value);
  const count = names?.length ?? (value as readonly unknown[]).length;
  if (count <= entriesAtOnce) return answerJson(value);
  const texts: string[] = [];
  for (let at = 0; at < count; at += 1) {
    const name = names?.[at] ?? at;
    const text = JSON.stringify((value as Readonly<Record<string | number, unknown>>)[name]);
    if (names === null) texts.push(printable(text ?? "null"));
    else if (text !== undefined) texts.push(printable(`${JSON.stringify(name)}:${text}`));
    if (at % entriesAtOnce === 0) yield;
  }
  const body = names === null ? `[${texts.join(",")}]` : `{${texts.join(",")}}`;
  return { status: 200, type: jsonType, headers: noStore, body };
}

export function answerText(body: string): Answer {
  const type = "text/plain; version=0.0.4; charset=utf-8";
  return { status: 200, type, headers: noStore, body };
}
