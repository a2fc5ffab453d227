/** The letter is the member: A has slot 0, B slot 1. The digit counts its boots: `b2` is B after one restart. */
import { makeBoot } from "./support.ts";

export const [a, b, c, d, e] = [makeBoot(0), makeBoot(1), makeBoot(2), makeBoot(3), makeBoot(4)];
export const [a2, b2, c2, d2, e2] = [
  makeBoot(0, 2),
  makeBoot(1, 2),
  makeBoot(2, 2),
  makeBoot(3, 2),
  makeBoot(4, 2),
];
export const [a3, b3, c3] = [makeBoot(0, 3), makeBoot(1, 3), makeBoot(2, 3)];
