/** Reads the Compose file inside an app-compose.json. */
import { parse } from "yaml";

/**
 * Since 0.3.0 the file is JSON, for which the YAML parser is very slow, and each plan of `deploy` reads it many times.
 * A text in any other layout than ours is read as YAML, because JSON would accept a repeated key.
 */
export function parseMeasuredCompose(text: string): unknown {
  try {
    const compose: unknown = JSON.parse(text);
    if (text === `${JSON.stringify(compose, null, 2)}\n`) return compose;
  } catch {
    // It is YAML, or the YAML parser reports its error.
  }
  return parse(text);
}
