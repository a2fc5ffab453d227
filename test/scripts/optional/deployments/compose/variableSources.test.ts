import { expect, test, vi } from "vitest";
import { addVariableSources } from "../../../../../scripts/optional/deployments/compose/variableSources.ts";

test("secrets and configs get the values that Compose finds for their variables", () => {
  const secrets = { a: { environment: "SET" }, b: { environment: "UNSET" }, c: { file: "/c" } };
  const json = JSON.stringify({ name: "shop", secrets, configs: { d: { environment: "EMPTY" } } });
  const resolveWith = vi.fn((_file: string) =>
    JSON.stringify({ "x-variables": { SET: "=a=b", UNSET: "", EMPTY: "=" } }),
  );
  expect(JSON.parse(addVariableSources(json, resolveWith))).toEqual({
    name: "shop",
    secrets: { ...secrets, a: { environment: "SET", content: "a=b" } },
    configs: { d: { environment: "EMPTY", content: "" } },
  });
  expect(resolveWith.mock.calls).toEqual([[expect.stringMatching(/SET\+.*UNSET\+.*EMPTY\+/)]]);
});

test("Compose is not asked again if nothing comes from a variable", () => {
  const json = JSON.stringify({ secrets: { a: { file: "/a" } } });
  const resolveWith = vi.fn(() => "");
  expect(addVariableSources(json, resolveWith)).toBe(json);
  expect(resolveWith).not.toHaveBeenCalled();
});
