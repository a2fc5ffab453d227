import { expect, test } from "vitest";
import { createNonces } from "../../../../node/src/http/auth/nonces.ts";

test("a nonce is valid once, within its lifetime, and only at the node that issued it", () => {
  let nowMs = 1_000;
  const nonces = createNonces(100, () => nowMs);
  const [first, second, third] = [nonces.issue(), nonces.issue(), nonces.issue()];
  expect(nonces.consume(first)).toBe(true);
  expect(nonces.consume(first)).toBe(false);
  nowMs += 100;
  expect(nonces.consume(first)).toBe(false);
  expect(nonces.consume(second)).toBe(true);
  nowMs += 1;
  expect(nonces.consume(third)).toBe(false);
  // The used nonces are forgotten by now, but their time is over, so they are still refused.
  expect(nonces.consume(nonces.issue())).toBe(true);
  expect(nonces.consume(second)).toBe(false);
  expect(createNonces(100, () => nowMs).consume(nonces.issue())).toBe(false);
});

test("a forged or re-encoded nonce is refused", () => {
  const nonces = createNonces(100);
  const nonce = nonces.issue();
  const later = `${nonce.slice(0, 20)}ffffffffffff${nonce.slice(32)}`;
  for (const other of [
    later,
    nonce.toUpperCase(),
    `${nonce}00`,
    nonce.slice(2),
    "",
    "0".repeat(64),
  ]) {
    expect(nonces.consume(other), other).toBe(false);
  }
  expect(nonces.consume(nonce)).toBe(true);
});

test("a nonce that was forgotten for lack of room stays used", () => {
  let nowMs = 0;
  const nonces = createNonces(1_000, () => nowMs, 2);
  const [unused = "", ...issued] = [1, 2, 3, 4, 5].map((timeMs) => {
    nowMs = timeMs;
    return nonces.issue();
  });
  expect(issued.map(nonces.consume)).toEqual([true, true, true, true]);
  expect([unused, ...issued].filter(nonces.consume)).toEqual([]);
});
