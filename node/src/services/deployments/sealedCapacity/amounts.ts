/**
 * Converts whole numbers to points of secp256k1, and back. The way back needs a search: in giant steps, until one ends
 * near 0, where all points are known.
 *
 * @see Shanks' baby-step giant-step algorithm
 */
import { setImmediate as endOfTurn } from "node:timers/promises";
import { FpInvertBatch } from "@noble/curves/abstract/modular";
import { secp256k1 } from "@noble/curves/secp256k1";

const { Point } = secp256k1;
const { Fp, Fn } = Point;
type Point = typeof Point.BASE;
type Affine = { readonly x: bigint; readonly y: bigint };

/** The largest number that can be recovered, and as far below 0: 16 TiB in MiB. */
export const amountMax = 2 ** 24;

export function amountToPoint(amount: number): Point {
  return Point.BASE.multiplyUnsafe(Fn.create(BigInt(amount)));
}

/** @returns null if the number is not between -`amountMax` and `amountMax` */
export async function pointToAmount(point: Point): Promise<number | null> {
  steps ??= makeSteps();
  const { giants, known } = await steps;
  const at = point.toAffine();
  // Always takes all steps. Otherwise the time would tell the host how much there is.
  const { sums, differences } = addAndSubtractAll(at, giants);
  const candidates = [
    { x: at.x, from: 0 },
    ...differences.map((place, index) => ({ x: place.x, from: (index + 1) * giantStep })),
    ...sums.map((place, index) => ({ x: place.x, from: -(index + 1) * giantStep })),
  ];
  for (const place of candidates) {
    const distance = known.get(place.x);
    if (distance === undefined) continue;
    // A point and its negative have the same x.
    const isAbove = amountToPoint(place.from + distance).equals(point);
    return isAbove ? place.from + distance : place.from - distance;
  }
  return null;
}

type Steps = {
  /** 1, 2, 3, … giant steps from 0. */
  readonly giants: readonly Affine[];
  /** Keyed by x: a point's distance from 0, for all up to half a giant step, and for the giant steps themselves. */
  readonly known: ReadonlyMap<bigint, number>;
};

const babyCount = 2 ** 14;
const giantStep = 2 * babyCount + 1;
/** Some 2 MB, and 80 ms of work, so it is made on first use. */
let steps: Promise<Steps> | undefined;

async function makeSteps(): Promise<Steps> {
  const babies = await computeMultiples(Point.BASE, babyCount);
  const giants = await computeMultiples(amountToPoint(giantStep), Math.ceil(amountMax / giantStep));
  const known = new Map(babies.map(({ x }, index) => [x, index + 1]));
  for (const [index, { x }] of giants.entries()) known.set(x, (index + 1) * giantStep);
  // The point for 0 has no x. The library returns 0, which no other point has.
  known.set(0n, 0);
  return { giants, known };
}

/** 1, 2, 3, … times the point, computed some thousand in a turn. */
async function computeMultiples(point: Point, count: number): Promise<readonly Affine[]> {
  const multiples = [point.toAffine()];
  while (multiples.length < count) {
    await endOfTurn();
    const near = multiples.slice(0, Math.min(1_000, (count - multiples.length) >> 1));
    const middle = point.multiplyUnsafe(BigInt(multiples.length + near.length + 1)).toAffine();
    const { sums, differences } = addAndSubtractAll(middle, near);
    multiples.push(...differences.reverse(), middle, ...sums);
  }
  return multiples;
}

/** The point plus each of the others, and minus each. All share one division, which is the slow part of an addition. */
function addAndSubtractAll(point: Affine, others: readonly Affine[]) {
  const widths = others.map(({ x }) => Fp.sub(x, point.x));
  const inverses = FpInvertBatch(Fp, widths, true);
  const sum = ({ x, y }: Affine, index: number): Affine => {
    const slope = Fp.mul(y - point.y, inverses[index] ?? 0n);
    const sumX = Fp.create(slope * slope - x - point.x);
    return { x: sumX, y: Fp.create(slope * (point.x - sumX) - point.y) };
  };
  return {
    sums: others.map(sum),
    differences: others.map(({ x, y }, index) => sum({ x, y: -y }, index)),
  };
}
