/**
 * With `SNAKE_CASE=on`, answers have each field's name in snake_case beside ours. Clients of earlier systems share some
 * paths with our own programs, and nothing in a request tells the two apart.
 */
import { snakeCase } from "../../framework/alias.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Steps } from "../../store/steps.ts";
import { type Answer, answerSteps, jsonType } from "../message/answer.ts";
import type { Endpoint } from "./endpoint.ts";

/** The services that those clients call. Others answer with users' files, or with tables by users' names. */
const known = new Set(["workers", "jobs", "events", "governance", "privacy", "benchmark"]);
/** Users or their contracts choose the names inside these fields, or a wallet takes them as they are. */
const foreign = new Set(["env", "args", "parameters", "transactions"]);
const camelCase = /^[a-z][a-z0-9]*[A-Z][a-zA-Z0-9]*$/;
/** Some 0.2 ms of work. */
const itemsAtOnce = 10;

export const answersInSnakeCase = ({ name }: AnyService): boolean => known.has(name);

export function withSnakeCase(endpoint: Endpoint): Endpoint {
  const { alias, declared, handle } = endpoint;
  const isMeant = declared ? answersInSnakeCase(declared.definition) : alias !== undefined;
  if (!isMeant) return endpoint;
  return { ...endpoint, handle: async (...given) => widened(await handle(...given)) };
}

async function widened(own: Answer | Response): Promise<Answer | Response> {
  const isResponse = own instanceof Response;
  const type = isResponse ? own.headers.get("content-type") : own.type;
  if (isResponse && type === "text/event-stream" && own.body !== null) {
    return new Response(own.body.pipeThrough(widenedEvents()), { headers: own.headers });
  }
  if (own.status !== 200 || type !== jsonType || !own.body) return own;
  const text = isResponse ? await own.text() : own.body;
  const answer = await clientWork.runSteps(widenedSteps(text));
  return isResponse ? answer : { ...own, body: answer.body };
}

/** Each piece of a watch's stream has whole events. WebSockets are made from the same stream. */
function widenedEvents(): TransformStream<Uint8Array, Uint8Array> {
  return new TransformStream({
    async transform(piece, controller) {
      const lines = Buffer.from(piece).toString().split("\n");
      controller.enqueue(Buffer.from(await clientWork.runSteps(widenedLines(lines))));
    },
  });
}

function* widenedLines(lines: string[]): Steps<string> {
  const start = "data: ";
  for (const [at, line] of lines.entries()) {
    if (!line.startsWith(start)) continue;
    lines[at] = start + JSON.stringify(inBothCases(JSON.parse(line.slice(start.length))));
    yield;
  }
  return lines.join("\n");
}

function* widenedSteps(text: string): Steps<Answer> {
  const value: unknown = JSON.parse(text);
  if (!Array.isArray(value)) return yield* answerSteps(inBothCases(value));
  const items: unknown[] = [];
  for (const item of value) if (items.push(inBothCases(item)) % itemsAtOnce === 0) yield;
  return yield* answerSteps(items);
}

export function inBothCases(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(inBothCases);
  // Typed data (EIP-712) is signed with all its names.
  if (typeof value !== "object" || value === null || "primaryType" in value) return value;
  const fields = Object.entries(value).flatMap(([name, own]) => {
    const inner = foreign.has(name) ? own : inBothCases(own);
    const isNew = camelCase.test(name) && !Object.hasOwn(value, snakeCase(name));
    return (isNew ? [name, snakeCase(name)] : [name]).map((each) => [each, inner] as const);
  });
  return Object.fromEntries(fields);
}
