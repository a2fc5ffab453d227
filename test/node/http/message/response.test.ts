import * as fc from "fast-check";
import { expect, test } from "vitest";
import { jsonResponse, jsonResponseInSteps } from "../../../../node/src/http/message/response.ts";
import { finish } from "../../../../node/src/store/steps.ts";

test("a response has the same text when it is built in steps", async () => {
  const some = { minLength: 40, maxLength: 70 };
  const values = fc.oneof(
    fc.anything(),
    fc.array(fc.oneof(fc.jsonValue(), fc.constant(undefined)), some),
    fc.dictionary(fc.string(), fc.jsonValue(), { minKeys: 40, maxKeys: 70 }),
  );
  await fc.assert(
    fc.property(values, (value) => {
      expect(finish(jsonResponseInSteps(value))).toEqual(jsonResponse(value));
    }),
  );
});
