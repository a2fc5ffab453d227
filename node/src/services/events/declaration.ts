/**
 * Reads declarations of events, such as "event Paid(address indexed to, uint256 amount)".
 *
 * Libraries refuse names that today's Solidity reserves, such as `error`, `of` and `final`. But other compilers allow
 * them, so here a name is any word.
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

const wordPattern = /^[\p{L}\p{M}\p{N}_$]+$/u;
const sizes = (step: number) => Array.from({ length: 32 }, (_, at) => (at + 1) * step);
const types = new Set([
  ...["address", "bool", "bytes", "function", "string"],
  ...sizes(1).map((bytes) => `bytes${bytes}`),
  ...sizes(8).flatMap((bits) => [`int${bits}`, `uint${bits}`]),
]);
const depthMax = 32;

/** @param text as in a source file; `event` and `;` may be left out @throws Error */
export function parseDeclaration(text: string): Declaration {
  const withoutComments = text.replace(/\/\/.*|\/\*[^*]*\*+(?:[^/*][^*]*\*+)*\//g, " ");
  const tokens = withoutComments.match(/[\p{L}\p{M}\p{N}_$]+|\[\d*\]|\S/gu) ?? [];
  let at = 0;
  const next = () => tokens[at] ?? "";

  function fail(expected: string): never {
    const found = next() === "" ? "its end" : `"${next().slice(0, 40)}"`;
    throw new Error(`"${text.slice(0, 200)}" is not an event: expected ${expected}, got ${found}`);
  }

  function take(token: string): boolean {
    if (next() !== token) return false;
    at += 1;
    return true;
  }

  function takeIf(shape: RegExp): string {
    const token = next();
    return shape.test(token) && take(token) ? token : "";
  }

  function parameters(depth: number): readonly Parameter[] {
    if (depth > depthMax) fail(`at most ${depthMax} tuples in one another`);
    if (!take("(")) fail('"("');
    const all: Parameter[] = [];
    while (!take(")")) {
      if (all.length > 0 && !take(",")) fail('"," or ")"');
      all.push(parameter(depth));
    }
    return all;
  }

  function parameter(depth: number): Parameter {
    const components = take("tuple") || next() === "(" ? parameters(depth + 1) : undefined;
    let type = components === undefined ? plainType() : "tuple";
    while (/^\[\d*\]$/.test(next())) type += takeIf(/./);
    const indexed = depth === 0 && take("indexed");
    return { type, name: takeIf(wordPattern), indexed, ...(components && { components }) };
  }

  function plainType(): string {
    const type = next().replace(/^u?int$/, "$&256");
    if (!types.has(type)) fail("a type of the ABI, such as uint256 or (address, bool)");
    at += 1;
    if (type === "address") take("payable");
    return type;
  }

  take("event");
  const name = takeIf(wordPattern) || fail("a name");
  const inputs = parameters(0);
  take(";");
  if (next() !== "") fail(next() === "anonymous" ? "one with a topic of its own" : "nothing more");
  return { type: "event", name, inputs };
}
