/** Checks that JSON holds a value as it is. `JSON.stringify` would turn a `Map` into `{}`, and `NaN` into `null`. */
import type { Steps } from "../store/steps.ts";

/** A field that is undefined is left out, and an object with `toJSON`, such as a date, chooses its own form. */
export function requireJson(value: unknown, description: string): void {
  throwIfProblem(findProblem(value), description);
}

/** About 0.2 ms of work. */
const partsPerStep = 200;

/** Like `requireJson`, for a large list or object. */
export function* requireJsonInSteps(value: unknown, description: string): Steps<void> {
  if (!hasParts(value)) return requireJson(value, description);
  for (const [position, name] of listNames(value).entries()) {
    throwIfProblem(findProblemInPart(value, name), description);
    if (position % partsPerStep === partsPerStep - 1) yield;
  }
}

function throwIfProblem(problem: string | null, description: string): void {
  if (problem !== null) throw new Error(`${description}${problem}, which JSON cannot hold`);
}

/** @returns the path to the first such part, and what the part is */
function findProblem(value: unknown): string | null {
  if (value === null || typeof value === "string" || typeof value === "boolean") return null;
  if (typeof value === "number") return Number.isFinite(value) ? null : ` is ${value}`;
  if (hasParts(value)) {
    for (const name of listNames(value)) {
      const problem = findProblemInPart(value, name);
      if (problem !== null) return problem;
    }
    return null;
  }
  if (value instanceof Date && Number.isNaN(value.getTime())) return " is an invalid date";
  return typeof value === "object" && hasOwnForm(value) ? null : ` has the type ${findType(value)}`;
}

function findProblemInPart(whole: object, name: string | number): string | null {
  const part: unknown = Reflect.get(whole, name);
  const problem = part === undefined && typeof name === "string" ? null : findProblem(part);
  return problem === null ? null : `.${name}${problem}`;
}

/** An instance of a user's class counts as an object of its fields. */
function hasParts(value: unknown): value is object {
  if (typeof value !== "object" || value === null || hasOwnForm(value)) return false;
  return Array.isArray(value) || Object.prototype.toString.call(value) === "[object Object]";
}

function hasOwnForm(value: object): boolean {
  return "toJSON" in value && typeof value.toJSON === "function";
}

function listNames(value: object): readonly (string | number)[] {
  return Array.isArray(value) ? [...value.keys()] : Object.keys(value);
}

function findType(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}
