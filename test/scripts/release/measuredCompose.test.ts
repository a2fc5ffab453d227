import { expect, test } from "vitest";
import { parseMeasuredCompose } from "../../../scripts/release/measuredCompose.ts";

test("a measured Compose file is read from JSON or YAML, but not with a repeated key", () => {
  const compose = { services: { node: { image: "a" } } };
  const json = `${JSON.stringify(compose, null, 2)}\n`;
  expect(parseMeasuredCompose(json)).toEqual(compose);
  expect(parseMeasuredCompose("services:\n  node: { image: a }")).toEqual(compose);
  expect(() => parseMeasuredCompose(json.replace('"a"', '"a", "image": "b"'))).toThrow("unique");
});
