import * as Hex from "ox/Hex";
import { expect, test } from "vitest";
import {
  judgeImage,
  judgeRecoveryRoom,
  judgeReplacement,
  offerSpareMachines,
  type ReadinessQuery,
} from "../../../../scripts/deploy/cvms/readiness.ts";

const image = { name: "dstack-9.0", hash: Hex.padLeft("0x01"), version: "9.0" };

function toDevice(machine: string): Hex.Hex {
  return Hex.padLeft(`0x0${machine}`);
}

/** Each letter is a machine. `homes` has one for each member. */
function describeStock(
  homes: string,
  { listed = "abcde", allowed = homes, full = "", delisted = "", removed = "", isVmm = false } = {},
): ReadinessQuery {
  const placed = [...homes].map(
    (machine, at) => [`node${at + 1}`, { machine, cvm: `${at}` }] as const,
  );
  return {
    deployment: {
      members: Object.fromEntries(placed.map(([name]) => [name, null])),
      hosting: {
        provider: isVmm ? "vmm" : "phala",
        members: Object.fromEntries(placed),
        kmsRoot: "0x",
        hasServed: true,
      },
      osImages: [image.hash],
      devices: [...homes, ...removed].map(toDevice),
    },
    machines: [...listed].map((name) => ({
      name,
      region: null,
      device: isVmm ? null : toDevice(name),
      gateway: "",
      hasRoom: !full.includes(name),
      images: delisted.includes(name) ? [] : [image],
    })),
    allowed: { allowAnyDevice: false, devices: [...new Set(allowed)].map(toDevice) },
    command: "deploy",
  };
}

test.each([
  ["aba", { listed: "ab" }, "passed"],
  ["aba", { listed: "ab", full: "a" }, "refused"],
  ["a", {}, "passed"],
  ["abc", {}, "refused"],
  ["abc", { allowed: "abcd" }, "passed"],
  ["abc", { allowed: "abcd", full: "d" }, "refused"],
  ["abc", { allowed: "abcd", delisted: "d" }, "refused"],
  ["abcde", {}, "passed"],
  ["abc", { isVmm: true }, "refused"],
  ["abc", { isVmm: true, allowed: "abcd" }, "unjudged"],
])("a replacement for members on %s with %j is %s", (homes, stock, result) => {
  expect(judgeReplacement(describeStock(homes, stock)).result).toBe(result);
});

test("an owner with two of five members needs a spare machine, unless its other one has room", () => {
  const judge = (allowed: string, full: string) =>
    judgeReplacement({ ...describeStock("ab", { allowed, full }), memberCount: 5 }).result;
  expect(judge("ab", "b")).toBe("refused");
  expect([judge("abc", "b"), judge("ab", "")]).toEqual(["passed", "passed"]);
});

test("a machine that the owner has removed is not offered as a spare", () => {
  const query = describeStock("abc", { removed: "d" });
  const remedy = expect.stringContaining(`\`deploy --device ${toDevice("e")}\``);
  expect(judgeReplacement(query)).toMatchObject({ remedy });
  expect(offerSpareMachines(query).join().match(/0x\w+/g)).toEqual([toDevice("e")]);
  expect(offerSpareMachines(describeStock("aba", { listed: "ab" }))).toEqual([]);
});

test.each([
  [{ delisted: "abcd", full: "e" }, "passed"],
  [{ delisted: "abcde" }, "refused"],
  [{ listed: "" }, "unjudged"],
])("the image with %j is %s", (stock, result) => {
  expect(judgeImage(describeStock("abc", stock)).result).toBe(result);
});

test("a recovery needs room in the account and on a machine", () => {
  expect(judgeRecoveryRoom(describeStock("abc"), []).result).toBe("passed");
  expect(judgeRecoveryRoom(describeStock("abc"), ["a limit"]).result).toBe("refused");
  expect(judgeRecoveryRoom(describeStock("abc", { full: "abcde" }), []).result).toBe("refused");
});
