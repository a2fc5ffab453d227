import { expect, test } from "vitest";
import { decodeValue, encodeValue } from "../../../../scripts/lab/chaos/largeValues.ts";

test("every second transaction puts a value that nodes keep in a file", () => {
  const ids = ["t0-1", "t0-2", "t1-13", "t1-14"];
  expect(ids.map((id) => encodeValue(id).length >= 256)).toEqual([false, true, false, true]);
  expect(ids.map(encodeValue).map(decodeValue)).toEqual(ids);
});

test("a large value with a wrong or missing byte does not decode to its transaction's id", () => {
  const value = encodeValue("t0-2");
  for (let at = 0; at < value.length; at += 1) {
    expect(decodeValue(`${value.slice(0, at)}?${value.slice(at + 1)}`)).not.toBe("t0-2");
    expect(decodeValue(value.slice(0, at))).not.toBe("t0-2");
  }
});
