/** A response before it is sent, whichever way the request came in. */

import { printable } from "../../runtime/lib/printable.ts";
import type { Steps } from "../../store/steps.ts";

export type HttpResponse = {
  readonly status: number;
  readonly type: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
};

/** Whether a response has no body: no content, or not modified. */
export const isEmpty = (status: number): boolean => status === 204 || status === 304;

/** The headers that describe the body. */
export function contentHeaders({
  status,
  type,
  body,
}: Omit<HttpResponse, "headers">): HttpResponse["headers"] {
  if (isEmpty(status)) return {};
  return { "content-type": type, "content-length": String(Buffer.byteLength(body)) };
}

export const jsonType = "application/json";

/** Responses show one moment of a changing cluster, so nothing may cache them. */
const noStore = { "cache-control": "no-store" } as const;

export function jsonResponse(value: unknown): HttpResponse {
  return { status: 200, type: jsonType, headers: noStore, body: printable(JSON.stringify(value)) };
}

/** Entries serialised per step, which takes about 0.2 ms. */
const entriesPerStep = 50;

/** Like `jsonResponse`, but in steps, for a large list or object. */
export function* jsonResponseInSteps(value: unknown): Steps<HttpResponse> {
  if (typeof value !== "object" || value === null || "toJSON" in value) return jsonResponse(value);
  const names = Array.isArray(value) ? null : Object.keys(value);
  const count = names?.length ?? (value as readonly unknown[]).length;
  if (count <= entriesPerStep) return jsonResponse(value);
  const texts: string[] = [];
  for (let index = 0; index < count; index += 1) {
    const name = names?.[index] ?? index;
    const text = JSON.stringify((value as Readonly<Record<string | number, unknown>>)[name]);
    if (names === null) texts.push(printable(text ?? "null"));
    else if (text !== undefined) texts.push(printable(`${JSON.stringify(name)}:${text}`));
    if (index % entriesPerStep === 0) yield;
  }
  const body = names === null ? `[${texts.join(",")}]` : `{${texts.join(",")}}`;
  return { status: 200, type: jsonType, headers: noStore, body };
}

export function textResponse(body: string): HttpResponse {
  const type = "text/plain; version=0.0.4; charset=utf-8";
  return { status: 200, type, headers: noStore, body };
}
