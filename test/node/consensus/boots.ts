/** The letter is the member: A has slot 0, B slot 1. The digit counts its boots: `b2` is B after one restart. */
import { bootOf } from "./support.ts";

export const [a, b, c, d, e] = [bootOf(0), bootOf(1), bootOf(2), bootOf(3), bootOf(4)];
export const [a2, b2, c2, d2, e2] = [
  bootOf(0, 2),
  bootOf(1, 2),
  bootOf(2, 2),
  bootOf(3, 2),
  bootOf(4, 2),
];
export const [a3, b3, c3] = [bootOf(0, 3), bootOf(1, 3), bootOf(2, 3)];
