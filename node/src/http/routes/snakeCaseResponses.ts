/**
 * With `SNAKE_CASE=on`, responses have each field's name in snake_case beside ours. Clients of earlier systems share
 * some paths with our own programs, and nothing in a request tells the two apart.
 */
import { snakeCase } from "../../framework/alias.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Steps } from "../../store/steps.ts";
import { type HttpResponse, jsonResponseInSteps, jsonType } from "../message/response.ts";
import type { Endpoint } from "./endpoint.ts";

/** The services that those clients call. Others respond with users' files, or with tables by users' names. */
const snakeCaseServices = new Set([
  "workers",
  "jobs",
  "events",
  "governance",
  "privacy",
  "benchmark",
]);
/** Users or their contracts choose the names inside these fields, or a wallet takes them as they are. */
const verbatimFields = new Set(["env", "args", "parameters", "transactions"]);
const camelCase = /^[a-z][a-z0-9]*[A-Z][a-zA-Z0-9]*$/;
/** About 0.2 ms of work. */
const itemsAtOnce = 10;

export const usesSnakeCase = ({ name }: AnyService): boolean => snakeCaseServices.has(name);

export function withSnakeCase(endpoint: Endpoint): Endpoint {
  const { alias, declared, handle } = endpoint;
  const applies = declared ? usesSnakeCase(declared.definition) : alias !== undefined;
  if (!applies) return endpoint;
  return { ...endpoint, handle: async (...args) => addSnakeCase(await handle(...args)) };
}

async function addSnakeCase(original: HttpResponse | Response): Promise<HttpResponse | Response> {
  const isResponse = original instanceof Response;
  const type = isResponse ? original.headers.get("content-type") : original.type;
  if (isResponse && type === "text/event-stream" && original.body !== null) {
    return new Response(original.body.pipeThrough(createSnakeCaseTransform()), {
      headers: original.headers,
    });
  }
  if (original.status !== 200 || type !== jsonType || !original.body) return original;
  const text = isResponse ? await original.text() : original.body;
  const extended = await clientWork.runSteps(addSnakeCaseInSteps(text));
  return isResponse ? extended : { ...original, body: extended.body };
}

/** Each piece of a watch's stream has whole events. WebSockets are made from the same stream. */
function createSnakeCaseTransform(): TransformStream<Uint8Array, Uint8Array> {
  return new TransformStream({
    async transform(piece, controller) {
      const lines = Buffer.from(piece).toString().split("\n");
      controller.enqueue(Buffer.from(await clientWork.runSteps(addSnakeCaseToLines(lines))));
    },
  });
}

function* addSnakeCaseToLines(lines: string[]): Steps<string> {
  const start = "data: ";
  for (const [at, line] of lines.entries()) {
    if (!line.startsWith(start)) continue;
    lines[at] = start + JSON.stringify(inBothCases(JSON.parse(line.slice(start.length))));
    yield;
  }
  return lines.join("\n");
}

function* addSnakeCaseInSteps(text: string): Steps<HttpResponse> {
  const value: unknown = JSON.parse(text);
  if (!Array.isArray(value)) return yield* jsonResponseInSteps(inBothCases(value));
  const items: unknown[] = [];
  for (const item of value) if (items.push(inBothCases(item)) % itemsAtOnce === 0) yield;
  return yield* jsonResponseInSteps(items);
}

export function inBothCases(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(inBothCases);
  // Typed data (EIP-712) is signed with all its names.
  if (typeof value !== "object" || value === null || "primaryType" in value) return value;
  const fields = Object.entries(value).flatMap(([name, original]) => {
    const inner = verbatimFields.has(name) ? original : inBothCases(original);
    const isNew = camelCase.test(name) && !Object.hasOwn(value, snakeCase(name));
    return (isNew ? [name, snakeCase(name)] : [name]).map((each) => [each, inner] as const);
  });
  return Object.fromEntries(fields);
}
