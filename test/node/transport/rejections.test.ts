import { expect, test } from "vitest";
import { rejection } from "../../../node/src/transport/rejection.ts";
import { createRejections } from "../../../node/src/transport/rejections.ts";
import { recordingLog } from "../../support/recorders.ts";

function setUp() {
  const { log, lines } = recordingLog();
  let nowMs = 0;
  let counted = 0;
  const count = () => {
    counted += 1;
  };
  const rejections = createRejections(log, count, () => nowMs);
  return {
    lines,
    rejections,
    counted: () => counted,
    pass: (ms: number) => {
      nowMs += ms;
    },
  };
}

test("repeated rejections are logged less and less often, with the number of suppressed lines", () => {
  const { lines, rejections, counted, pass } = setUp();
  for (let second = 0; second < 60; second += 1) {
    rejections.reject("10.0.0.1", rejection("garbage", "as arranged"));
    pass(1_000);
  }
  expect(counted()).toBe(60);
  expect(lines.map(({ fields }) => (fields as { suppressed: number }).suppressed)).toEqual([
    0, 0, 1, 3, 7, 15,
  ]);
});

test("rejections with other reasons or from other addresses are logged separately", () => {
  const { lines, rejections } = setUp();
  rejections.reject("10.0.0.1", rejection("garbage", "as arranged"));
  rejections.reject("10.0.0.1", rejection("replay", "as arranged"));
  rejections.reject("10.0.0.2", rejection("garbage", "as arranged"));
  rejections.reject("10.0.0.2", rejection("garbage", "as arranged"));
  expect(lines).toHaveLength(3);
});

test("a rejected proof is logged once for each kind of failed check", () => {
  const { lines, rejections } = setUp();
  for (const check of ["compose hash", "debug attribute", "compose hash"]) {
    const fault = { code: "quote.rejected", check };
    rejections.reject("10.0.0.1", { ...rejection("proof", "as arranged"), fault });
  }
  expect(lines.map(({ fields }) => (fields as { fault: { check: string } }).fault.check)).toEqual([
    "compose hash",
    "debug attribute",
  ]);
});

test("rejections from many addresses fill neither memory nor the log", () => {
  const { lines, rejections, counted, pass } = setUp();
  for (let at = 0; at < 10_000; at += 1) {
    rejections.reject(`10.0.${at >> 8}.${at & 255}`, rejection("garbage", "as arranged"));
  }
  expect(counted()).toBe(10_000);
  expect(lines).toHaveLength(256);

  // After a while those kinds are forgotten, and new ones are logged again.
  pass(1_000);
  rejections.reject("192.0.2.1", rejection("garbage", "as arranged"));
  expect(lines).toHaveLength(257);
});

test("the log's back-off resets after a long quiet period", () => {
  const { lines, rejections, pass } = setUp();
  const fail = () => rejections.logFailure("dialling a peer", "bob:1", "refused");
  for (let second = 0; second < 10; second += 1) {
    fail();
    pass(1_000);
  }
  const before = lines.length;
  pass(1_000_000);
  fail();
  pass(1_000);
  fail();
  expect(lines).toHaveLength(before + 2);
});

test("another release's protocol version is reported for a minute after it was last seen", () => {
  const { rejections, pass } = setUp();
  expect(rejections.otherVersion()).toBeNull();
  rejections.reject("10.0.0.1", rejection("protocol-version", "version 5, expected 6"));
  rejections.reject("10.0.0.1", rejection("garbage", "as arranged"));
  pass(59_000);
  expect(rejections.otherVersion()).toBe("version 5, expected 6");
  pass(1_000);
  expect(rejections.otherVersion()).toBeNull();
});

test("a node that is not on the roster causes a warning only after it has called for a minute", () => {
  const { lines, rejections, counted, pass } = setUp();
  for (const pauseMs of [0, 59_000, 1_000, 60_000]) {
    pass(pauseMs);
    rejections.reject("10.0.0.1", rejection("not-a-member", "as arranged"));
  }
  expect(lines.map(({ level }) => level)).toEqual(["info", "info", "warn", "info"]);
  expect(lines[2]?.sentence).toBe("peer rejected");
  expect(counted()).toBe(4);
});
