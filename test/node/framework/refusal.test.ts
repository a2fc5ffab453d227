import { resolve } from "node:path";
import { expect, test } from "vitest";
import * as own from "../../../node/src/framework/refusal.ts";

const importCopy = (file: string) => import(`${resolve("node/src/framework", file)}?copy`);

test("the node recognises the refusals of a service that has another copy of the framework", async () => {
  const copy: typeof own = await importCopy("refusal.ts");
  expect(copy.Refusal).not.toBe(own.Refusal);
  const errors = [
    new copy.Refusal(409, "lot.closed"),
    new copy.TemporaryRefusal(409, "members.behind", { detail: "" }),
    new Error("lot.closed"),
  ];
  expect(errors.map(own.isRefusal)).toEqual([true, true, false]);
  expect(errors.map(own.isTemporaryRefusal)).toEqual([false, true, false]);
});
