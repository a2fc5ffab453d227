import { expect, test } from "vitest";
import { readAbiItems } from "../../../../node/src/services/events/abiItems.ts";

const paid = "event Paid(uint256 amount)";
const eventWith = (type: string) => ({ type: "event", name: "Odd", inputs: [{ type, name: "a" }] });

test.each([
  [eventWith("fixed168x10"), "Odd(fixed168x10 a)"],
  [eventWith("Orders.Side"), "Odd(Orders.Side a)"],
  [eventWith("IERC20"), "Odd(IERC20 a)"],
  [{ ...eventWith("bool"), anonymous: true }, "Odd is anonymous"],
  [{ name: "Odd", inputs: [] }, 'it has no "type", so it is a function'],
  ["event Odd(ufixed a)", "Odd(ufixed a)"],
  ["event Odd(Orders.Side a)", "Odd(Orders.Side a)"],
  ["event Odd() anonymous", "a topic of its own"],
  ["function pay(uint256 amount) payable", "function pay"],
  ["error Late(uint256 by)", "error Late"],
  ["constructor(address owner)", "constructor("],
])("the item %j is skipped and named, and the other events are kept", (item, reason) => {
  expect(readAbiItems([paid, item])).toMatchObject({
    declarations: [{ name: "Paid" }],
    skipped: [{ index: 1, reason: expect.stringContaining(reason) }],
  });
});

test("the functions of a JSON ABI are passed over without a note", () => {
  expect(readAbiItems([{ type: "function", name: "pay" }])).toEqual({
    declarations: [],
    skipped: [],
  });
});

test.each([
  [{ type: "event", inputs: [] }, "item 1 is an event with an invalid name"],
  [{ type: "event", name: "Odd", inputs: [{ name: "a" }] }, "invalid inputs.0.type"],
  [
    { type: "event", name: "Odd", inputs: [{ type: "bool", indexed: "false" }] },
    "invalid inputs.0.indexed",
  ],
  ["event Odd(adress to)", 'got "adress"'],
])("the malformed item %j is refused", (item, problem) => {
  expect(() => readAbiItems([paid, item])).toThrow(problem);
});
