import { describe, expect, test } from "vitest";
import { seed as first, readWholeNumber } from "../support/seed.ts";
import { playOutage } from "./outages/play.ts";
import { type ShapeName, shapes } from "./outages/shapes.ts";

const minutes = readWholeNumber("OUTAGE_MINUTES", 40);
const seeds = Array.from({ length: readWholeNumber("OUTAGE_SEEDS", 1) }, (_, at) => first + at);

/** Each doubling of the length may add a vote, its withdrawal and a certificate. */
const growthMax = 3 * Math.max(0, Math.ceil(Math.log2(minutes / 40)));

describe.each(Object.keys(shapes) as ShapeName[])("%s", (shape) => {
  test.each(seeds)(`${minutes} minutes cost few transactions, with seed %i`, (seed) => {
    const { paidMax } = shapes[shape];
    const { paid } = playOutage(shape, seed, minutes * 60_000);
    expect(paid).toBeLessThanOrEqual(paidMax === 0 ? 0 : paidMax + growthMax);
  });
});
