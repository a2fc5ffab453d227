/** Reads JSON files and messages that somebody else may have written. */

import type { z } from "zod";
import { parseJsonText } from "../../node/src/lib/textFile.ts";
import { describeError } from "./failure.ts";

export type ParseResult<Value> =
  | { readonly ok: true; readonly value: Value }
  /** `problem` describes what is wrong with the text, as a clause to embed in an error message. */
  | { readonly ok: false; readonly problem: string };

const reportedIssuesMax = 3;

export function readJson<Value>(text: string, schema: z.ZodType<Value>): ParseResult<Value> {
  let content: unknown;
  try {
    content = parseJsonText(text);
  } catch (error) {
    return { ok: false, problem: describeError(error) };
  }
  const parsed = schema.safeParse(content);
  if (parsed.success) return { ok: true, value: parsed.data };
  const { issues } = parsed.error;
  const problems = issues
    .slice(0, reportedIssuesMax)
    .map(({ path, message }) =>
      [...(path.length === 0 ? [] : [path.join(".")]), message].join(": "),
    );
  const omittedCount = issues.length - problems.length;
  return {
    ok: false,
    problem: [...problems, ...(omittedCount > 0 ? [`and ${omittedCount} more`] : [])].join("; "),
  };
}
