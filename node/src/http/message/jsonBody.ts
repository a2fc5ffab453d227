/** Reads the fields of a JSON body, and refuses unknown ones. */

import { quoted } from "../../errors.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Steps } from "../../store/steps.ts";
import { JsonError, levelsMax, parseSteps } from "./parse.ts";
import { RequestError } from "./problem.ts";

/** @param example a valid body, for the error message Rejects with RequestError request.notJson, request.invalid */
export async function readFields<Name extends string>(
  body: string,
  names: readonly Name[],
  example: string,
): Promise<Partial<Record<Name, unknown>>> {
  const value = await parseJsonBody(body);
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    const message = `the body: expected a JSON object such as ${example}, got ${quoted(value)}`;
    throw invalid("body", message);
  }
  const unknown = Object.keys(value).find(
    (name) => !names.some((allowedName) => allowedName === name),
  );
  if (unknown === undefined) return value;
  const expected = names.map((name) => `"${name}"`).join(" or ");
  throw invalid(unknown, `unknown field ${quoted(unknown)}: expected only ${expected}`);
}

/** Like `readFields`, for bodies whose fields are all strings. It throws the same errors. */
export async function readStringFields<Name extends string>(
  body: string,
  names: readonly Name[],
  example: string,
): Promise<Partial<Record<Name, string>>> {
  const fields = await readFields(body, names, example);
  for (const name of names) {
    const value = fields[name];
    if (value === undefined || typeof value === "string") continue;
    throw invalid(name, `${name}: expected a string, got ${quoted(value)}`);
  }
  return fields as Partial<Record<Name, string>>;
}

/**
 * @returns a promise if parsing does not fit into this turn of the event loop
 * @throws RequestError request.notJson; request.invalid if the body is nested too deeply
 */
export function parseJsonBody(body: string): unknown {
  return clientWork.runSteps(bodySteps(body));
}

function* bodySteps(body: string): Steps<unknown> {
  try {
    // A short body cannot be nested too deeply, because each level takes at least one character.
    return body.length <= levelsMax ? JSON.parse(body) : yield* parseSteps(body, Number);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    if (error instanceof JsonError && error.isTooDeep) {
      const problem = `body: ${reason}`;
      const fault = { code: "request.invalid", name: "body", problems: [problem] } as const;
      throw new RequestError(fault, problem);
    }
    throw new RequestError({ code: "request.notJson" }, `the body: expected JSON: ${reason}`);
  }
}

export function invalid(name: string, message: string): RequestError {
  return new RequestError({ code: "request.invalid", name }, message);
}
