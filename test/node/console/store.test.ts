/** Which keys the console lists. */
import { expect, test } from "vitest";

type RangesOf = (prefix: Uint8Array, from: Uint8Array) => readonly (readonly Uint8Array[])[];
// The console is type-checked separately, with the browser's types.
const page = "../../../node/src/console/etcd.js";
const { keyRanges } = (await import(page)) as { readonly keyRanges: RangesOf };

const bytes = (text: string) => new TextEncoder().encode(text);

const keys = [
  "app",
  "dstack",
  "dstack-cluster/a",
  "dstack-cluster/b",
  "dstack-cluster0",
  "greeting",
];

function listed(prefix: string, from = prefix || "\0"): readonly string[] {
  const ranges = keyRanges(bytes(prefix), bytes(from));
  return ranges.flatMap(([first, end]) =>
    keys.filter((key) => {
      const isEndless = end?.length === 1 && end[0] === 0;
      const isBeforeEnd = isEndless || Buffer.compare(bytes(key), end ?? bytes("")) < 0;
      return Buffer.compare(bytes(key), first ?? bytes("")) >= 0 && isBeforeEnd;
    }),
  );
}

test("the cluster's internal keys are listed only if the search prefix selects them explicitly", () => {
  expect(listed("")).toEqual(["app", "dstack", "dstack-cluster0", "greeting"]);
  expect(listed("dstack")).toEqual(["dstack", "dstack-cluster0"]);
  expect(listed("dstack-cluster/")).toEqual(["dstack-cluster/a", "dstack-cluster/b"]);
  expect(listed("dstack-cluster/b")).toEqual(["dstack-cluster/b"]);
  expect(listed("g")).toEqual(["greeting"]);
});

test("each page of keys begins where the previous page ended", () => {
  expect(listed("", "app\0")).toEqual(["dstack", "dstack-cluster0", "greeting"]);
  expect(listed("", "dstack\0")).toEqual(["dstack-cluster0", "greeting"]);
  expect(listed("", "dstack-cluster0\0")).toEqual(["greeting"]);
  expect(listed("dstack-cluster/", "dstack-cluster/a\0")).toEqual(["dstack-cluster/b"]);
});
