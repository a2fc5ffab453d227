/**
 * Converts integers to points of secp256k1, and back. Converting back requires a search: it takes giant steps from the
 * point until one lands near 0, where all points are in a lookup table.
 *
 * @see Shanks' baby-step giant-step algorithm
 */
import { setImmediate as endOfTurn } from "node:timers/promises";
import { FpInvertBatch } from "@noble/curves/abstract/modular.js";
import { secp256k1 } from "@noble/curves/secp256k1.js";

const { Point } = secp256k1;
const { Fp, Fn } = Point;
type Point = typeof Point.BASE;
type Affine = { readonly x: bigint; readonly y: bigint };

/** The largest magnitude, positive or negative, that can be recovered: 16 TiB in MiB. */
export const amountMax = 2 ** 24;

export function amountToPoint(amount: number): Point {
  return Point.BASE.multiplyUnsafe(Fn.create(BigInt(amount)));
}

/** @returns null if the number is not between -`amountMax` and `amountMax` */
export async function pointToAmount(point: Point): Promise<number | null> {
  stepTables ??= buildStepTables();
  const { giantSteps, distanceByX } = await stepTables;
  const affinePoint = point.toAffine();
  // Always compute all steps. Otherwise the timing would reveal the amount to the host.
  const { sums, differences } = addAndSubtractAll(affinePoint, giantSteps);
  const candidates = [
    { x: affinePoint.x, from: 0 },
    ...differences.map((candidate, index) => ({ x: candidate.x, from: (index + 1) * giantStep })),
    ...sums.map((candidate, index) => ({ x: candidate.x, from: -(index + 1) * giantStep })),
  ];
  for (const candidate of candidates) {
    const distance = distanceByX.get(candidate.x);
    if (distance === undefined) continue;
    // A point and its negative have the same x.
    const isAbove = amountToPoint(candidate.from + distance).equals(point);
    return isAbove ? candidate.from + distance : candidate.from - distance;
  }
  return null;
}

type StepTables = {
  /** 1, 2, 3, … giant steps from 0. */
  readonly giantSteps: readonly Affine[];
  /**
   * Maps a point's x coordinate to its distance from 0. It covers all points up to half a giant step, and the giant
   * steps themselves.
   */
  readonly distanceByX: ReadonlyMap<bigint, number>;
};

const babyCount = 2 ** 14;
const giantStep = 2 * babyCount + 1;
/** The tables take about 2 MB and 80 ms to build, so they are built on first use. */
let stepTables: Promise<StepTables> | undefined;

async function buildStepTables(): Promise<StepTables> {
  const babySteps = await computeMultiples(Point.BASE, babyCount);
  const giantSteps = await computeMultiples(
    amountToPoint(giantStep),
    Math.ceil(amountMax / giantStep),
  );
  const distanceByX = new Map(babySteps.map(({ x }, index) => [x, index + 1]));
  for (const [index, { x }] of giantSteps.entries()) distanceByX.set(x, (index + 1) * giantStep);
  // The point at infinity, which represents 0, has no x coordinate. The library returns 0 for it, which is not the x of
  // any other point.
  distanceByX.set(0n, 0);
  return { giantSteps, distanceByX };
}

/** Computes 1, 2, 3, … times the point. It yields to the event loop after every few thousand points. */
async function computeMultiples(point: Point, count: number): Promise<readonly Affine[]> {
  const multiples = [point.toAffine()];
  while (multiples.length < count) {
    await endOfTurn();
    const offsets = multiples.slice(0, Math.min(1_000, (count - multiples.length) >> 1));
    const middle = point.multiplyUnsafe(BigInt(multiples.length + offsets.length + 1)).toAffine();
    const { sums, differences } = addAndSubtractAll(middle, offsets);
    multiples.push(...differences.reverse(), middle, ...sums);
  }
  return multiples;
}

/**
 * Computes the sum and the difference of `point` and each of `otherPoints`. They all share one field inversion, which
 * is the slow part of a point addition.
 */
function addAndSubtractAll(point: Affine, otherPoints: readonly Affine[]) {
  const xDifferences = otherPoints.map(({ x }) => Fp.sub(x, point.x));
  const inverses = FpInvertBatch(Fp, xDifferences, true);
  const sum = ({ x, y }: Affine, index: number): Affine => {
    const slope = Fp.mul(y - point.y, inverses[index] ?? 0n);
    const sumX = Fp.create(slope * slope - x - point.x);
    return { x: sumX, y: Fp.create(slope * (point.x - sumX) - point.y) };
  };
  return {
    sums: otherPoints.map(sum),
    differences: otherPoints.map(({ x, y }, index) => sum({ x, y: -y }, index)),
  };
}
