/** Declarations that are rare but valid. Logs are encoded by viem, and topics are those of Solidity. */
import { encodeAbiParameters, keccak256, parseAbiParameters, toEventSelector, toHex } from "viem";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import {
  createLogDecoder,
  eventsByTopic,
  listDeclarations,
} from "../../../../node/src/services/events/abi.ts";
import { parseDeclaration } from "../../../../node/src/services/events/declaration.ts";

const word = (value: number) => toHex(value, { size: 32 });
const [ann, bob] = [`0x${"00".repeat(19)}0a`, `0x${"00".repeat(19)}0b`];

function read(items: readonly unknown[], topics: readonly string[], data: string) {
  const events = eventsByTopic(items);
  return createLogDecoder(events)({ topics: [...Object.keys(events), ...topics], data });
}

test("event topics match the ABI specification", () => {
  const events = membershipAbi.filter((item) => item.type === "event");
  expect(Object.keys(eventsByTopic(membershipAbi))).toEqual(events.map(toEventSelector));
  expect(Object.keys(eventsByTopic(["E(uint a, (int b, bytes32[2] c)[] indexed d)"]))).toEqual([
    keccak256(toHex("E(uint256,(int256,bytes32[2])[])")),
  ]);
});

test.each(["error", "of", "in", "match", "default", "final", "static", "reference", "été"])(
  "an event argument may be named %s, even inside a tuple",
  (name) => {
    const plain = { name, type: "uint8" };
    const inputs = [plain, { name: "inner", type: "tuple", components: [plain] }];
    const data = encodeAbiParameters(parseAbiParameters("uint8, (uint8)"), [1, [2]]);
    expect(read([{ type: "event", name: "Failed", inputs }], [], data)).toEqual({
      name: "Failed",
      args: { [name]: 1, inner: { [name]: 2 } },
    });
  },
);

test.each([
  "event Paid(address indexed to, uint256 amount);",
  "Paid(address indexed to, uint amount)",
  "  event Paid (\r\n  address payable indexed to, // who\r\n  uint256 /* wei */ amount\r\n);\r\n",
])("an event declaration is accepted as it is written in Solidity source: %j", (text) => {
  expect(listDeclarations(eventsByTopic([text]))).toEqual([
    "event Paid(address indexed to, uint256 amount)",
  ]);
});

test.each([
  ["event Paid(uit)", 'expected a type of the ABI, such as uint256 or (address, bool), got "uit"'],
  ["event Paid(uint256 a b)", 'expected "," or ")", got "b"'],
  ["event Paid(uint256", 'expected "," or ")", got its end'],
  ["function pay()", 'expected "(", got "pay"'],
  ["event Paid() anonymous", "expected one with a topic of its own"],
  [`event Paid${"(".repeat(5_000)}`, "expected at most 32 tuples"],
])("an invalid event declaration is refused: %#", (text, problem) => {
  expect(() => parseDeclaration(text)).toThrow(problem);
});

test.each([
  ["event E(uint8, uint8 indexed, uint8, uint8 indexed)", { 0: 1, 1: 2, 2: 3, 3: 4 }],
  ["event E(uint8, uint8 indexed, uint8 c, uint8 indexed d)", { 0: 1, 1: 2, c: 3, d: 4 }],
])("an unnamed argument is keyed by its position: %s", (text, args) => {
  const data = encodeAbiParameters(parseAbiParameters("uint8, uint8"), [1, 3]);
  expect(read([text], [word(2), word(4)], data).args).toEqual(args);
});

test("decoding keeps strings whole and numbers signed, and returns indexed strings and tuples as hashes", () => {
  const text =
    "event E(string indexed a, (bool x) indexed b, int16 indexed c, (string, int)[] d, string e)";
  const types = parseAbiParameters("(string, int256)[], string");
  const data = encodeAbiParameters(types, [[["\0\0a", -5n]], "\ufeffü"]);
  expect(read([text], [word(1), word(2), `0x${"ff".repeat(32)}`], data).args).toEqual({
    a: word(1),
    b: word(2),
    c: -1,
    d: [["\0\0a", "-5"]],
    e: "\ufeffü",
  });
});

const fungible = "event Transfer(address indexed from, address indexed to, uint256 value)";
const unique = "event Transfer(address indexed from, address indexed to, uint256 indexed id)";

test("events with the same signature are distinguished by their number of topics, or refused", () => {
  const both = [fungible, unique];
  const parties = [word(10), word(11)];
  expect(listDeclarations(eventsByTopic([...both, fungible]))).toEqual(both);
  expect(read(both, parties, word(7)).args).toEqual({ from: ann, to: bob, value: "7" });
  expect(read(both, [...parties, word(7)], "0x").args).toEqual({ from: ann, to: bob, id: "7" });
  expect(read([fungible], [...parties, word(7)], word(8))).toEqual({
    name: "Transfer",
    args: null,
    mismatch: "expected 2 indexed arguments, got 3",
  });
  const other = "event Transfer(address from, address indexed to, uint256 indexed id)";
  expect(() => eventsByTopic([fungible, other])).toThrow("look alike");
});
