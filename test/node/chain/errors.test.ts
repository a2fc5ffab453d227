import * as AbiError from "ox/AbiError";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { reverted, revertText } from "../../../node/src/chain/errors.ts";

test("the contract's errors are formatted with their names and values", () => {
  const stale = AbiError.fromAbi(membershipAbi, "StaleMandate");
  expect(revertText(AbiError.encode(stale, [3n, 4n]))).toBe("StaleMandate(3, 4)");

  const leader = AbiError.fromAbi(membershipAbi, "SuccessorIsLeader");
  expect(revertText(AbiError.encode(leader, [2]))).toBe("SuccessorIsLeader(2)");

  const notStarted = AbiError.fromAbi(membershipAbi, "NotStarted");
  expect(revertText(AbiError.encode(notStarted))).toBe("NotStarted()");
});

test("Solidity's built-in reverts and panics are formatted too", () => {
  const error = AbiError.from("error Error(string reason)");
  expect(revertText(AbiError.encode(error, ["no"]))).toBe("Error(no)");
  const panic = AbiError.from("error Panic(uint256 code)");
  expect(revertText(AbiError.encode(panic, [0x11n]))).toBe("Panic(17)");
});

test("revert data that cannot be decoded is shown unchanged", () => {
  const stale = AbiError.getSelector(AbiError.fromAbi(membershipAbi, "StaleMandate"));
  expect(revertText("0x")).toBe("no reason given");
  expect(revertText("0xdeadbeef01")).toBe("0xdeadbeef01");
  expect(revertText(`${stale}00`)).toBe(`${stale}00`);
});

test("every error of the contract can be formatted", () => {
  const errors = membershipAbi.filter((item) => item.type === "error");
  expect(errors.length).toBeGreaterThan(30);
  for (const error of errors) {
    const selector = AbiError.getSelector(error);
    const zeros = `${selector}${"00".repeat(32 * 8)}`;
    expect(revertText(zeros)).toMatch(new RegExp(`^${error.name}\\(`));
  }
});

test("another contract's error is shown by name if its ABI is given", () => {
  const closed = AbiError.from("error VoteClosed(uint256 id)");
  const data = AbiError.encode(closed, [7n]);
  expect(revertText(data)).toBe(data);
  expect(revertText(data, [closed])).toBe("VoteClosed(7)");
});

test("a revert's reason stays on one line", () => {
  const data = `0x08c379a0${"20".padStart(64, "0")}${"3".padStart(64, "0")}${"610a62".padEnd(64, "0")}`;
  expect(revertText(data)).toBe("Error(a\\u000ab)");
});

test("a second wallet for one instance is told that it needs its own guest agent", () => {
  const inUse = AbiError.fromAbi(membershipAbi, "InstanceInUse");
  const error = revertText(AbiError.encode(inUse, [`0x${"16".repeat(20)}`]));
  expect(reverted("register", error).message).toContain("each member needs its own guest agent");
  expect(reverted("register", "Paused()").message).toBe("the contract refused register: Paused()");
});
