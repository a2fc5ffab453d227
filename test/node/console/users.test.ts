/** How the console describes a role's permissions. */
import { expect, test } from "vitest";

// The console is type-checked separately, with the browser's types.
const page = "../../../node/src/console/permissions.js";
const { describePermissions } = (await import(page)) as {
  describePermissions(role: string, permissions: readonly object[] | null): readonly string[];
};

test.each([
  [undefined, "a", undefined, "read the key a"],
  ["READWRITE", "shop/", "shop0", "read and write shop/*"],
  ["WRITE", "a", "c", "write keys from a to before c"],
  [undefined, "m", "\0", "read keys from m on"],
  [undefined, "\0", "\0", "read all keys"],
])("the permission %s from %j to %j is shown as '%s'", (permType, key, end, text) => {
  const permission = { permType, key: btoa(key), range_end: end && btoa(end) };
  expect(describePermissions("shop", [permission])).toEqual([text]);
});

test("a role that the store lacks is shown as missing, unless it is built in", () => {
  expect(describePermissions("shop", null)).toEqual([expect.stringContaining("no such role")]);
  expect(describePermissions("private", null)).toEqual([expect.stringContaining("private state")]);
});
