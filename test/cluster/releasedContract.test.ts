/**
 * A cluster keeps its contract when its nodes are updated. So nodes and commands of this version work with the released
 * one, for which members sign checkpoints and votes in another format.
 */
import { registerHooks } from "node:module";
import { expect, test } from "vitest";
import { created } from "./releasedCreation.ts";

const released = import.meta.resolve("./releasedCreation.ts");
registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier.endsWith("/membershipCreation.ts") ? released : specifier, context),
});
await import("./receipts.test.ts");

test("these tests ran against a contract of version 1", () => {
  expect(created).toEqual(["e48c7c7e"]);
});
