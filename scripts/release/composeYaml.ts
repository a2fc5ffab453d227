/**
 * Parses YAML as Compose does. Compose's parser follows Go's rules for numbers and YAML 1.1's for dates, and the library
 * follows YAML 1.2. A value that the two read differently is refused, because its author may have meant either.
 */
import { LineCounter, parseDocument, type Scalar, type ScalarTag, visit } from "yaml";
import { findYamlExcess } from "../lib/yamlSize.ts";

/** Compose reads a file mode such as 0440 as an octal number, which YAML 1.2 no longer does. */
const octal: ScalarTag = {
  tag: "tag:yaml.org,2002:int",
  default: true,
  test: /^0[0-7]+$/,
  resolve: (text) => Number.parseInt(text, 8),
};

/** What Compose takes for a number, once it has dropped the underscores. */
const composeNumber =
  /^[-+]?(?:0x[0-9a-f]+|0o[0-7]+|0b[01]+|(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?)$/i;
const composeTime =
  /^\d{4}-\d\d?-\d\d?(?:[Tt]\d\d?:\d\d?:\d\d?(?:\.\d+)?(?:Z|[-+]\d\d:\d\d)| \d\d?:\d\d?:\d\d?(?:\.\d+)?)?$/;
/** `JSON.stringify` does not escape these, and Compose then refuses them or reads them as line breaks. */
const unescapedControl = /[\u007f-\u009f\u2028\u2029\ufffe\uffff]/;
/** From here on, Go prints a floating-point number with an exponent, and an integer without. */
const exponentFrom = 1e6;
/** The parser needs about a hundred times the memory of its text. */
const lengthMax = 1_048_576;

/** Resolves the anchors. @throws Error with the first problem, and its line */
export function parseComposeYaml(text: string): unknown {
  if (text.length > lengthMax) throw new Error("it is too large; expected at most 1 MiB");
  const excess = findYamlExcess(text);
  if (excess !== null) throw new Error(excess);
  const lineCounter = new LineCounter();
  const document = parseDocument(text, {
    merge: true,
    customTags: (tags) => [octal, ...tags],
    lineCounter,
  });
  const [problem] = [...document.errors, ...document.warnings];
  if (problem !== undefined) throw new Error(problem.message.replace(/:\n.*/s, ""));
  visit(document, {
    Scalar(_key, scalar) {
      const scalarProblem = findScalarProblem(scalar);
      if (scalarProblem === null) return;
      const { line } = lineCounter.linePos(scalar.range?.[0] ?? 0);
      throw new Error(`line ${line}: ${scalarProblem}`);
    },
  });
  return document.toJS();
}

function findScalarProblem({ value, source = "", type, tag }: Scalar): string | null {
  if (typeof value === "object" && value !== null) return "expected a value without a tag";
  if (typeof value === "string" && unescapedControl.test(value))
    return "expected a text without control characters or line separators";
  if (type !== "PLAIN" || tag !== undefined) return null;
  const isAmbiguous =
    typeof value === "number" ? isAmbiguousNumber(value, source) : isNoTextForCompose(source);
  return isAmbiguous
    ? `Compose and other programs read ${source} differently; expected it in quotes, or a plain decimal number`
    : null;
}

function isAmbiguousNumber(value: number, source: string): boolean {
  if (/^[-+]0[0-7]+$/.test(source)) return Math.abs(value) > 7;
  const isFloat = /^[-+]?[\d.]*[.e]/i.test(source);
  const isPrintedOtherwise = Math.abs(value) >= exponentFrom || Object.is(value, -0);
  // The file for the CVM would have such a number as an integer.
  return isFloat && Number.isInteger(value) && isPrintedOtherwise;
}

function isNoTextForCompose(source: string): boolean {
  if (composeTime.test(source)) return !Number.isNaN(Date.parse(source.replace("t", "T")));
  return !source.startsWith("_") && composeNumber.test(source.replaceAll("_", ""));
}
