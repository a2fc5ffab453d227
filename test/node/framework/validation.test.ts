import { expect, test } from "vitest";
import { z } from "../../../node/src/framework/service.ts";
import { parseInput } from "../../../node/src/framework/validation.ts";

const wholeNumberText = "a whole number from -9007199254740991 to 9007199254740991";

test.each<[z.ZodType, unknown, string]>([
  [z.int().min(1).max(9), "x", 'expected a whole number from 1 to 9, got "x"'],
  [z.int().min(1).max(9), 10, "expected a whole number from 1 to 9, got 10"],
  [z.int(), JSON.parse("1e999"), `expected ${wholeNumberText}, got Infinity`],
  [z.int(), undefined, `expected ${wholeNumberText}, got nothing`],
  [z.number().min(0), -1, "expected a number from 0, got -1"],
  [z.number().gt(0).multipleOf(0.5), 0.3, "expected a number above 0 in steps of 0.5, got 0.3"],
  [z.coerce.number().max(5), "x", 'expected a number up to 5, got "x"'],
  [z.string().min(2).max(5), "x", 'expected a text of 2 to 5 characters, got "x"'],
  [z.string().min(1), "", 'expected a text of at least 1 characters, got ""'],
  [z.string().regex(/^a$/), "b", 'expected a text that matches ^a$, got "b"'],
  [z.email(), "b", 'expected a text in the format email, got "b"'],
  [z.boolean(), "true", 'expected true or false, got "true"'],
  [z.enum(["a", "b"]), "c", 'expected "a" or "b", got "c"'],
  [z.literal(3), 4, "expected 3, got 4"],
  [z.string().nullable(), 4, "expected a text or null, got 4"],
  [z.union([z.string(), z.boolean()]), 4, "expected a text or true or false, got 4"],
  [z.array(z.string()).max(1), ["a", "b"], 'expected a list of at most 1 entries, got ["a","b"]'],
  [z.object({ on: z.boolean() }), [], 'expected an object with "on", got []'],
  [
    z.strictObject({ on: z.boolean() }),
    { on: true, off: 1 },
    'unknown field "off": expected only "on"',
  ],
  [z.string().refine((text) => text === "a"), "b", '"b" is not accepted'],
  [z.string().min(3, "expected a name"), "b", "expected a name"],
  [z.date(), 4, "Invalid input: expected date, received number"],
])(
  "%# a validation error says what was expected, with the framework's message or the schema author's",
  (schema, input, message) => {
    expect(parseInput(schema, "body", input)).toEqual({ problems: [`body: ${message}`] });
  },
);

test("an invalid record key is refused with the author's message", () => {
  const schema = z.record(z.string().min(3, "expected a name"), z.string());
  expect(parseInput(schema, "body", { b: "" })).toEqual({ problems: ["body.b: expected a name"] });
});

test("an error names the first unknown fields and counts the rest", () => {
  const input = Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`n${at}`, at]));
  expect(parseInput(z.strictObject({ on: z.boolean().optional() }), "body", input)).toEqual({
    problems: [
      'body: unknown field "n0" or "n1" or "n2" or "n3" or "n4" and 995 more: expected only "on"',
    ],
  });
});

test("an error lists the first problems and counts the rest", () => {
  const read = parseInput(z.array(z.boolean()), "body", Array(100).fill("x"));
  const problems = "problems" in read ? read.problems : [];
  expect(problems).toHaveLength(21);
  expect(problems.at(-1)).toBe("body: 80 more problems");
});

test("a long name in a problem's path is truncated", () => {
  const read = parseInput(z.record(z.string(), z.boolean()), "body", { ["x".repeat(1_000)]: 1 });
  expect(read).toEqual({ problems: [`body.${"x".repeat(60)}…: expected true or false, got 1`] });
});

test("each problem includes its path", () => {
  const schema = z.object({
    lots: z.array(z.object({ id: z.string() })),
    by: z.record(z.string(), z.boolean()),
  });
  const input = { lots: [{ id: "a" }, { id: 1 }], by: { anna: 2 } };
  expect(parseInput(schema, "body", input)).toEqual({
    problems: [
      "body.lots.1.id: expected a text, got 1",
      "body.by.anna: expected true or false, got 2",
    ],
  });
});
