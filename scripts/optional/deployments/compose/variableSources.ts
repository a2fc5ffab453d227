/** Fills in the secrets and configs that come from a variable. Compose also finds those in `.env`, but prints no value. */
import { z } from "zod";

const sources = z.record(z.string(), z.looseObject({ environment: z.string().optional() }));
const project = z.looseObject({ secrets: sources.optional(), configs: sources.optional() });
const interpolated = z.object({ "x-variables": z.record(z.string(), z.string()) });

/**
 * @param json the project as Compose printed it
 * @param resolveWith returns the project as Compose prints it when it is given this further file
 */
export function addVariableSources(json: string, resolveWith: (file: string) => string): string {
  const content = project.parse(JSON.parse(json));
  const missing = [content.secrets, content.configs]
    .flatMap((section) => Object.values(section ?? {}))
    .filter((source) => /^[a-z_]\w*$/i.test(source.environment ?? "") && !("content" in source));
  if (missing.length === 0) return json;
  // The leading `=` tells an empty variable from one that is not set.
  const templates = missing.map(({ environment: name }) => [name, `\${${name}+=\${${name}-}}`]);
  const resolved = resolveWith(JSON.stringify({ "x-variables": Object.fromEntries(templates) }));
  const values = interpolated.safeParse(JSON.parse(resolved)).data?.["x-variables"] ?? {};
  for (const source of missing) {
    const value = values[source.environment ?? ""];
    if (value?.startsWith("=")) Object.assign(source, { content: value.slice(1) });
  }
  return JSON.stringify(content);
}
