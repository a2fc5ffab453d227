/**
 * With `SNAKE_CASE=on`, responses contain each field under both its snake_case and its camelCase name. Clients of
 * earlier systems use some of the same paths as our own programs, and nothing in a request tells the two apart.
 */

import type { AnyService } from "../../framework/anyService.ts";
import { snakeCase } from "../../framework/fieldNames.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Steps } from "../../store/steps.ts";
import { type HttpResponse, jsonResponseInSteps, jsonType } from "../message/response.ts";
import type { Endpoint } from "./endpoint.ts";

/**
 * The services that clients of earlier systems call. Other services respond with users' files, or with tables whose
 * keys users have chosen.
 */
const snakeCaseServices = new Set([
  "workers",
  "jobs",
  "events",
  "governance",
  "privacy",
  "benchmark",
]);
/**
 * Fields whose contents stay unchanged, because users or their contracts choose the names inside them, or they are
 * passed to a wallet as they are.
 */
const verbatimFields = new Set(["env", "args", "parameters", "transactions"]);
const camelCase = /^[a-z][a-z0-9]*[A-Z][a-zA-Z0-9]*$/;
/** Items converted per step, which takes about 0.2 ms. */
const itemsPerStep = 10;

const usesSnakeCase = ({ name }: AnyService): boolean => snakeCaseServices.has(name);

export function servesEarlierSystems({ alias, declared }: Endpoint): boolean {
  return declared ? usesSnakeCase(declared.definition) : alias !== undefined;
}

export function withSnakeCase(endpoint: Endpoint): Endpoint {
  const { handle } = endpoint;
  if (!servesEarlierSystems(endpoint)) return endpoint;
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

/** WebSocket messages are made from the same stream. */
function createSnakeCaseTransform(): TransformStream<Uint8Array, Uint8Array> {
  const pieces: Uint8Array[] = [];
  return new TransformStream({
    async transform(piece, controller) {
      pieces.push(piece);
      // A large `state` comes in several pieces, and only the last one ends a line.
      if (piece.at(-1) !== "\n".charCodeAt(0)) return;
      const lines = Buffer.concat(pieces.splice(0)).toString().split("\n");
      controller.enqueue(Buffer.from(await clientWork.runSteps(addSnakeCaseToLines(lines))));
    },
  });
}

function* addSnakeCaseToLines(lines: string[]): Steps<string> {
  const dataPrefix = "data: ";
  for (const [index, line] of lines.entries()) {
    if (!line.startsWith(dataPrefix)) continue;
    lines[index] =
      dataPrefix + JSON.stringify(inBothCases(JSON.parse(line.slice(dataPrefix.length))));
    yield;
  }
  return lines.join("\n");
}

function* addSnakeCaseInSteps(text: string): Steps<HttpResponse> {
  const value: unknown = JSON.parse(text);
  if (!Array.isArray(value)) return yield* jsonResponseInSteps(inBothCases(value));
  const items: unknown[] = [];
  for (const item of value) if (items.push(inBothCases(item)) % itemsPerStep === 0) yield;
  return yield* jsonResponseInSteps(items);
}

export function inBothCases(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(inBothCases);
  // Typed data (EIP-712) stays unchanged, because its field names are part of what is signed.
  if (typeof value !== "object" || value === null || "primaryType" in value) return value;
  const fields = Object.entries(value).flatMap(([name, original]) => {
    const converted = verbatimFields.has(name) ? original : inBothCases(original);
    const needsSnakeCase = camelCase.test(name) && !Object.hasOwn(value, snakeCase(name));
    return (needsSnakeCase ? [name, snakeCase(name)] : [name]).map(
      (spelling) => [spelling, converted] as const,
    );
  });
  return Object.fromEntries(fields);
}
