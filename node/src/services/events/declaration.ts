/**
 * Parses event declarations, such as "event Paid(address indexed to, uint256 amount)".
 *
 * Libraries reject names that current Solidity reserves, such as `error`, `of` and `final`. Other compilers allow them,
 * so this parser accepts any word as a name.
 */

export type Parameter = {
  readonly type: string;
  /** "" if it has none. */
  readonly name: string;
  readonly indexed: boolean;
  readonly components?: readonly Parameter[];
};
export type Declaration = {
  readonly type: "event";
  readonly name: string;
  readonly inputs: readonly Parameter[];
};

/** The declaration is valid in Solidity, but its logs cannot be found or decoded. */
export class UnsupportedEventError extends Error {}

const wordPattern = /^[\p{L}\p{M}\p{N}_$]+$/u;
const multiplesOf = (step: number) =>
  Array.from({ length: 32 }, (_, position) => (position + 1) * step);
const elementaryTypes = new Set([
  ...["address", "bool", "bytes", "function", "string"],
  ...multiplesOf(1).map((bytes) => `bytes${bytes}`),
  ...multiplesOf(8).flatMap((bits) => [`int${bits}`, `uint${bits}`]),
]);
const depthMax = 32;

/** @param text as in a source file; `event` and `;` may be left out @throws Error */
export function parseDeclaration(text: string): Declaration {
  const withoutComments = text.replace(/\/\/.*|\/\*[^*]*\*+(?:[^/*][^*]*\*+)*\//g, " ");
  const tokens = withoutComments.match(/[\p{L}\p{M}\p{N}_$]+|\[\d*\]|\S/gu) ?? [];
  let position = 0;
  const peek = () => tokens[position] ?? "";

  function fail(expected: string, Failure: new (message: string) => Error = Error): never {
    const actual = peek() === "" ? "its end" : `"${peek().slice(0, 40)}"`;
    throw new Failure(
      `"${text.slice(0, 200)}" is not an event: expected ${expected}, got ${actual}`,
    );
  }

  function accept(token: string): boolean {
    if (peek() !== token) return false;
    position += 1;
    return true;
  }

  function acceptMatching(pattern: RegExp): string {
    const token = peek();
    return pattern.test(token) && accept(token) ? token : "";
  }

  function parseParameters(depth: number): readonly Parameter[] {
    if (depth > depthMax) fail(`at most ${depthMax} tuples in one another`);
    if (!accept("(")) fail('"("');
    const parsedParameters: Parameter[] = [];
    while (!accept(")")) {
      if (parsedParameters.length > 0 && !accept(",")) fail('"," or ")"');
      parsedParameters.push(parseParameter(depth));
    }
    return parsedParameters;
  }

  function parseParameter(depth: number): Parameter {
    const components = accept("tuple") || peek() === "(" ? parseParameters(depth + 1) : undefined;
    let type = components === undefined ? parseElementaryType() : "tuple";
    while (/^\[\d*\]$/.test(peek())) type += acceptMatching(/./);
    const indexed = depth === 0 && accept("indexed");
    return { type, name: acceptMatching(wordPattern), indexed, ...(components && { components }) };
  }

  function parseElementaryType(): string {
    const type = peek().replace(/^u?int$/, "$&256");
    if (/^u?fixed(\d+x\d+)?$/.test(type) || tokens[position + 1] === ".")
      fail("a type that is neither fixed-point nor a library's", UnsupportedEventError);
    if (!elementaryTypes.has(type)) fail("a type of the ABI, such as uint256 or (address, bool)");
    position += 1;
    if (type === "address") accept("payable");
    return type;
  }

  accept("event");
  const name = acceptMatching(wordPattern) || fail("a name");
  const inputs = parseParameters(0);
  accept(";");
  if (peek() === "anonymous") fail("one with a topic of its own", UnsupportedEventError);
  if (peek() !== "") fail("nothing more");
  return { type: "event", name, inputs };
}
