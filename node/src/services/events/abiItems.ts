/** Finds the events among the items of an ABI, which are declarations as text or objects of a JSON ABI. */
import * as AbiEvent from "ox/AbiEvent";
import { getErrorMessage } from "../../errors.ts";
import { z } from "../../framework/service.ts";
import { type Declaration, parseDeclaration, UnsupportedEventError } from "./declaration.ts";

/** `index` counts from 0. */
export type SkippedItem = { readonly index: number; readonly reason: string };

/** null for an item of a JSON ABI that is plainly no event, such as a function. */
type Item = { readonly declaration: Declaration } | { readonly reason: string } | null;

const otherDeclaration =
  /^\s*(?:(?:function|error|struct)\s+\w|(?:constructor|fallback|receive)\s*\()/;

const jsonEvent = z.object({
  name: z.string().min(1),
  inputs: z.array(z.looseObject({ type: z.string(), indexed: z.boolean().nullish() })).default([]),
  anonymous: z.unknown().optional(),
});

/**
 * Skips the events that cannot be followed, so that they do not prevent following the others.
 * @throws Error that names a malformed item
 */
export function readAbiItems(items: readonly unknown[]): {
  readonly declarations: readonly Declaration[];
  readonly skipped: readonly SkippedItem[];
} {
  const declarations: Declaration[] = [];
  const skipped: SkippedItem[] = [];
  for (const [index, input] of items.entries()) {
    const item = typeof input === "string" ? readText(input) : readObject(input, index);
    if (item === null) continue;
    if ("declaration" in item) declarations.push(item.declaration);
    else skipped.push({ index, reason: item.reason });
  }
  return { declarations, skipped };
}

/** An unknown type in a text is refused, because it is most likely a typing error. */
function readText(text: string): Item {
  if (otherDeclaration.test(text)) return { reason: `"${text.slice(0, 200)}" is not an event` };
  try {
    return { declaration: parseDeclaration(text) };
  } catch (error) {
    if (!(error instanceof UnsupportedEventError)) throw error;
    return { reason: error.message };
  }
}

function readObject(item: unknown, index: number): Item {
  const fields: Readonly<Record<string, unknown>> = Object(item);
  const { type } = fields;
  // The ABI's own default for the type is `function`.
  if (type === undefined) return { reason: 'it has no "type", so it is a function' };
  if (type !== "event") return null;
  const { data, error } = jsonEvent.safeParse(item);
  if (error !== undefined) {
    const [{ path = [], message = "" } = {}] = error.issues;
    throw new Error(`item ${index} is an event with an invalid ${path.join(".")}: ${message}`);
  }
  const { name, inputs, anonymous } = data;
  if (anonymous === true)
    return { reason: `${name.slice(0, 200)} is anonymous, so it has no topic` };
  try {
    // An item may carry its own hash. Ignore it, and compute the topic from the declaration.
    const event = { type, name, inputs } as AbiEvent.AbiEvent;
    return { declaration: parseDeclaration(AbiEvent.format(event)) };
  } catch (cause) {
    return { reason: getErrorMessage(cause) };
  }
}
