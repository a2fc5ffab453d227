/** Settings that a person has to give once, and those that may not change. */
import { expect, test } from "vitest";
import { chooseDeployment } from "../../../scripts/deploy/chooseDeployment.ts";
import { parseDeployOptions } from "../../../scripts/deploy/cli.ts";

const parseOptions = (...args: readonly string[]) =>
  parseDeployOptions(["--rpc", "http://127.0.0.1:8545", ...args]);
const kms = `0x${"5F".repeat(20)}`;
const gateway = ["--gateway", "gate.example"];
const first = ["--kms", kms, "--release", "1.0.0", ...gateway, "RPC_URLS=https://a.example"];
const device = (digits: string) => digits.repeat(32);

test("options are remembered between runs, and accumulate", () => {
  const before = chooseDeployment(null, parseOptions(...first, "--device", device("d1")), 1);
  expect(before).toMatchObject({ kms: kms.toLowerCase(), members: { node1: null, node3: null } });
  const after = chooseDeployment(
    before,
    parseOptions("--device", device("d2"), "TCB_POLICY=UpToDate"),
    1,
  );
  expect(after).toEqual({
    ...before,
    devices: [`0x${device("d1")}`, `0x${device("d2")}`],
    values: { RPC_URLS: "https://a.example", TCB_POLICY: "UpToDate" },
  });
  const open = chooseDeployment(after, parseOptions("--any-device"), 1);
  expect(open.devices).toBe("any");
  expect(chooseDeployment(open, parseOptions("--device", device("d3")), 1).devices).toBe("any");
  const narrowed = parseOptions("--no-any-device", "--device", device("d3"));
  expect(chooseDeployment(open, narrowed, 1).devices).toEqual([`0x${device("d3")}`]);
  expect(
    Object.keys(chooseDeployment(after, parseOptions("--members", "4"), 1).members),
  ).toHaveLength(4);
});

test.each<readonly [args: readonly string[], problem: RegExp]>([
  [["--release", "1.0.0", "RPC_URLS=https://a.example"], /first deployment: expected --kms/],
  [["--kms", kms, "RPC_URLS=https://a.example"], /expected --release/],
  [["--kms", kms, "--release", "1.0.0", "RPC_URLS=https://a.example"], /expected --gateway/],
  [["--kms", kms, "--release", "1.0.0", ...gateway], /RPC_URLS: not set/],
  [[...first, `CONTRACT_ADDRESS=${kms}`], /is set by the deployment/],
  [[...first, "ENDPOINT=https://a.example"], /ENDPOINT: differs for each member/],
  [[...first, "--any-device", "--device", device("d1")], /expected only one of them/],
  [
    [...first, "--member", `node4=${device("a1").slice(24)}`],
    /expected one of node1, node2, node3/,
  ],
])("the deploy options %j are refused", (args, problem) => {
  expect(() => chooseDeployment(null, parseOptions(...args), 1)).toThrow(problem);
});

test("a removed member is asked to leave, and its number is not reused", () => {
  const wallet = `0x${"a2".repeat(20)}` as const;
  const before = {
    ...chooseDeployment(null, parseOptions(...first), 1),
    members: { node1: null, node2: wallet },
  };
  const after = chooseDeployment(before, parseOptions("--remove", "node2", "--members", "2"), 1);
  expect(after).toMatchObject({ members: { node1: null, node3: null }, lost: [wallet] });
  expect(() => chooseDeployment(before, parseOptions("--remove", "node4"), 1)).toThrow(
    /one of node1, node2$/,
  );
  const all = parseOptions("--remove", "node1", "--remove", "node2");
  expect(() => chooseDeployment(before, all, 1)).toThrow(/the last member cannot be removed/);
});

test("the account that gets the voting tokens is remembered, and cannot be changed", () => {
  const [founder, other] = [`0x${"f0".repeat(20)}`, `0x${"f1".repeat(20)}`];
  const before = chooseDeployment(null, parseOptions(...first), 1);
  expect(before.founder).toBeNull();
  const governed = chooseDeployment(before, parseOptions("--governed", founder), 1);
  expect(governed.founder).toBe(founder);
  expect(chooseDeployment(governed, parseOptions(), 1).founder).toBe(founder);
  expect(() => chooseDeployment(governed, parseOptions("--governed", other), 1)).toThrow(
    `--governed names ${other}, and ${founder} got the tokens already`,
  );
});

test("another chain, or fewer members than there are, is refused", () => {
  const before = chooseDeployment(null, parseOptions(...first), 1);
  expect(() => chooseDeployment(before, parseOptions(), 8_453)).toThrow(
    /is on chain 8453, .* for chain 1$/,
  );
  expect(() => chooseDeployment(before, parseOptions("--members", "2"), 1)).toThrow(
    /there are 3 members/,
  );
});
