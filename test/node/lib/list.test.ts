import * as fc from "fast-check";
import { expect, test } from "vitest";
import { readConfig } from "../../../node/src/config/config.ts";
import { readAuthorities } from "../../../node/src/config/values.ts";
import { hasOtherNotation, splitList } from "../../../node/src/lib/list.ts";
import { intelRoot } from "../../../node/src/tee/quote/intelRoot.ts";
import { configProblems, requiredVariables } from "../config/support.ts";

const separators = [",", ", ", " , ", " ", "\t", ";", "; ", "\n", "\r\n", ",\n  ", "\u00a0"];
const styles = fc.record({
  separator: fc.constantFrom(...separators),
  quote: fc.constantFrom("", "", '"', "'"),
  around: fc.constantFrom("", "", "[]", "()"),
  isTrailing: fc.boolean(),
});
const urls = ["https://a.example/v2/k", "https://b.example", "https://u:p;w@c.example/?k=1"];

function typedLists(pool: string[]) {
  return fc.tuple(fc.shuffledSubarray(pool, { minLength: 1 }), styles).map(([entries, style]) => {
    const { separator, quote, around, isTrailing } = style;
    const body = entries.map((entry) => quote + entry + quote).join(separator);
    return { entries, text: [around[0], body, isTrailing ? separator : "", around[1]].join("") };
  });
}

test.each([
  ["names", ["jobs", "10.0.0.0/8", "::1", "db:5432=6000+slot"]],
  ["URLs", [...urls, "http://[::1]"]],
])("a list of %s is read as it was meant, or recognised as another notation", async (_, pool) => {
  await fc.assert(
    fc.property(typedLists(pool), ({ entries, text }) => {
      if (!splitList(text).some(hasOtherNotation)) expect(splitList(text)).toEqual(entries);
      expect(splitList(`${entries.join(" ,\n")},`)).toEqual(entries);
      expect(entries.filter(hasOtherNotation)).toEqual([]);
    }),
  );
});

test("a node reads RPC_URLS as it was meant or refuses it", async () => {
  await fc.assert(
    fc.property(typedLists(urls), ({ entries, text }) => {
      const result = readConfig({ ...requiredVariables, RPC_URLS: text });
      if (result.ok) expect(result.config.rpcUrls).toEqual(entries);
    }),
    { numRuns: 300 },
  );
});

test.each(separators)("PCCS_URL refuses a list with %j", (separator) => {
  expect(configProblems({ PCCS_URL: urls.join(separator) })).toHaveLength(1);
});

test.each(["SERVICES", "SERVICES_ON", "SERVICES_OFF"])(
  "%s refuses semicolons and brackets",
  (name) => {
    for (const list of ["jobs;content", '["jobs","content"]'])
      expect(configProblems({ [name]: list })).toEqual([
        expect.stringContaining("separated by commas"),
      ]);
  },
);

test("CLIENT_CA never drops an authority", () => {
  const base64 = intelRoot.replace(/-----[A-Z ]+-----|\s/g, "");
  for (const separator of separators)
    for (const first of [base64, intelRoot])
      for (const second of [base64, intelRoot])
        expect(readAuthorities(first + separator + second)?.length).not.toBe(1);
  expect(readAuthorities(`${base64},${base64}`)).toHaveLength(2);
});
