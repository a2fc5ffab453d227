/** Services run without a type check, and a misspelt option, such as `private` or `unique`, would silently lose a protection. */
import { quoted } from "../errors.ts";

/** @throws Error */
export function requireKnownOptions(
  description: string,
  options: object,
  names: readonly string[],
): void {
  const unknown = Object.keys(options).find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new Error(
      `${description} has no option ${quoted(unknown)}: expected ${names.join(", ")}`,
    );
}
