import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import * as page from "../../../node/client/page.ts";
import { readPageBundle } from "../../../scripts/lib/pageBundle.ts";

const bundle = await readPageBundle();

test("the page's bundle is under 60 kB with gzip", () => {
  expect(gzipSync(bundle).length).toBeLessThan(60_000);
});

test("the page's bundle is one module with all exports, and with its packages' licences", async () => {
  const loaded = await import(`data:text/javascript,${encodeURIComponent(bundle)}`);
  expect(Object.keys(loaded)).toEqual(Object.keys(page));
  expect(bundle).not.toMatch(/\bimport\(/);
  expect(bundle).toMatch(/^hpke [\d.]+ \(MIT\)$/m);
});
