import * as fc from "fast-check";
import { expect, test } from "vitest";
import { JsonError, parseSteps } from "../../../../node/src/http/message/parse.ts";
import { finish } from "../../../../node/src/store/steps.ts";

const parse = (json: string) => finish(parseSteps(json, Number));

test("the parser accepts and refuses the same texts as JSON.parse", async () => {
  const spaced = fc.tuple(fc.json(), fc.constantFrom("", " ", "\n\t"), fc.nat(3)).map(
    // With white space, as people write it.
    ([json, space, width]) => `${space}${JSON.stringify(JSON.parse(json), null, width)}${space}`,
  );
  await fc.assert(
    fc.property(spaced, (json) => {
      expect(parse(json)).toEqual(JSON.parse(json));
    }),
  );
  const broken = fc
    .tuple(fc.json(), fc.nat(), fc.constantFrom("", ",", "]", "}", '"', ":", "0", "\\", "\u0001"))
    .map(([json, at, put]) => {
      const position = at % (json.length + 1);
      return json.slice(0, position) + put + json.slice(position + 1);
    });
  const tryParse = (read: (json: string) => unknown, json: string) => {
    try {
      return { value: read(json) };
    } catch (error) {
      return error instanceof SyntaxError || error instanceof JsonError ? "refused" : error;
    }
  };
  await fc.assert(
    fc.property(broken, (json) => {
      expect(tryParse(parse, json)).toEqual(tryParse(JSON.parse, json));
    }),
    { numRuns: 2_000 },
  );
});

test("a field named __proto__ is an ordinary field", () => {
  const json = '{"__proto__":{"a":1},"b":{"__proto__":null}}';
  expect(JSON.stringify(parse(json))).toBe(json);
});

test("a long JSON list is parsed in many steps", () => {
  const steps = parseSteps(`[${"[],".repeat(10_000)}1]`, Number);
  let count = 0;
  while (steps.next().done !== true) count += 1;
  expect(count).toBeGreaterThan(10);
});
