import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type LastVerdict, updateVerdict } from "../../../scripts/connect/lastVerdicts.ts";
import { asUnjudged, failed, ok } from "../../../scripts/verify/finding.ts";

const graceMs = 10;
const failure = failed("roster", "any", { expected: "", actual: "" });
const kinds = fc.subarray(["chain", "collateral", "members"] as const);
const roundArbitrary = fc.record({
  pauseMs: fc.nat(7),
  isAccused: fc.nat(5).map((number) => number === 3),
  missing: kinds,
  expired: kinds.map((all) => all.slice(1)),
});

test("a verdict holds exactly if it is the newest pass, is recent, and only unexpired evidence has been missing since", async () => {
  await fc.assert(
    fc.property(fc.array(roundArbitrary, { minLength: 30, maxLength: 60 }), (rounds) => {
      let nowMs = 0;
      let kept: (LastVerdict & { readonly index: number }) | null = null;
      for (const [index, { pauseMs, isAccused, missing, expired }] of rounds.entries()) {
        nowMs += pauseMs;
        const atMs = nowMs;
        const findings = [
          ok("roster", "any", ""),
          ...missing.map((kind) => asUnjudged(kind, failure)),
          ...(isAccused ? [failure] : []),
        ];
        const current = { index, ageMs: () => nowMs - atMs };
        kept = updateVerdict<typeof current>(kept, { findings, current, graceMs, expired });

        const past = rounds.slice(0, index + 1);
        const passed = past.findLastIndex((each) => !each.isAccused && each.missing.length === 0);
        const since = past.slice(passed + 1);
        const holds =
          since.reduce((sum, each) => sum + each.pauseMs, 0) <= graceMs &&
          since.every((each) => !each.isAccused) &&
          since.every((each) => !each.expired.some((kind) => each.missing.includes(kind)));
        expect(kept?.index ?? -1).toBe(holds ? passed : -1);
      }
    }),
  );
});
