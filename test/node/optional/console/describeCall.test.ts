/** Compares what the console says about proposals with the contracts' own functions. */
import * as Abi from "ox/Abi";
import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { legacyMembershipAbi } from "../../../../scripts/contracts/legacyMembershipAbi.ts";
import { deploymentBookAbi } from "../../../../scripts/optional/contracts/deploymentBook.abi.ts";
import {
  clusterGovernorAbi,
  clusterParamsAbi,
  clusterStakingAbi,
} from "../../../../scripts/optional/contracts/governance.abi.ts";
import { jobBookAbi } from "../../../../scripts/optional/contracts/jobBook.abi.ts";

type Call = { readonly to: string; readonly value: string; readonly data: string };
// The console is type-checked separately, with the browser's types.
const page = "../../../../node/src/console/describeCall.js";
const { describeCall } = (await import(page)) as { readonly describeCall: (call: Call) => string };

const to = `0x${"c0".repeat(20)}`;
const someone = `0x${"a1".repeat(20)}`;
const hash = `0x${"4f".repeat(32)}`;
const ether = 10n ** 18n;

test.each([
  [clusterParamsAbi, "set", ["SUSPECT_AFTER_MS", 3_000n], 'Sets "SUSPECT_AFTER_MS" to 3,000'],
  [
    jobBookAbi,
    "setFee",
    [250, someone],
    `Sets the job fee to 2.5 % of rewards, paid to ${someone}`,
  ],
  [
    clusterStakingAbi,
    "slash",
    [someone, 2n * ether],
    `Burns up to 2 tokens of the stake of ${someone}`,
  ],
  [membershipAbi, "acceptOwnership", [], "Accepts the pending transfer of ownership"],
  [membershipAbi, "transferOwnership", [someone], `Offers the ownership to ${someone}`],
  [membershipAbi, "addComposeHash", [hash], `Allows members to run the compose hash ${hash}`],
  [membershipAbi, "removeComposeHash", [hash], `No longer allows the compose hash ${hash}`],
  [membershipAbi, "addDevice", [hash], `Allows the device ${hash}`],
  [membershipAbi, "removeDevice", [hash], `No longer allows the device ${hash}`],
  [membershipAbi, "addOsImageHash", [hash], `Allows the OS image ${hash}`],
  [membershipAbi, "removeOsImageHash", [hash], `No longer allows the OS image ${hash}`],
  [membershipAbi, "revoke", [7n], "Revokes the node with token 7, permanently"],
  [membershipAbi, "retire", [7n], "Retires the node with token 7"],
  [
    membershipAbi,
    "mintNodeAccess",
    [someone, "node4"],
    `Mints the token of the node "node4", for ${someone}`,
  ],
  [membershipAbi, "mint", [someone], `Mints a node's token, for ${someone}`],
  [legacyMembershipAbi, "setMinting", [true, ether], "Lets anyone mint a node's token, for 1 coin"],
  [legacyMembershipAbi, "setMinting", [false, 0n], "Allows minting only by vote"],
  [legacyMembershipAbi, "withdraw", [someone], `Sends the proceeds of minting to ${someone}`],
  [membershipAbi, "setAllowAnyDevice", [true], "Allows any device"],
  [membershipAbi, "setAllowAnyDevice", [false], "Allows only the listed devices"],
  [membershipAbi, "setRequireTcbUpToDate", [true], "Requires machines that are up to date"],
  [
    membershipAbi,
    "setRequireTcbUpToDate",
    [false],
    "Also accepts machines that are not up to date",
  ],
  [legacyMembershipAbi, "setGateInstances", [true], "Gives keys only to nodes with a token"],
  [legacyMembershipAbi, "setGateInstances", [false], "Gives keys to nodes without a token too"],
  [membershipAbi, "setKmsRoot", [someone], `Trusts keys from the KMS ${someone}`],
  [membershipAbi, "setAppId", [someone], `Trusts keys of the app ${someone}`],
  [legacyMembershipAbi, "addBaseDomain", ["a.org"], 'Allows endpoints under "a.org"'],
  [
    legacyMembershipAbi,
    "removeBaseDomain",
    ["a.org"],
    'No longer lists the domain "a.org" for endpoints',
  ],
  [
    deploymentBookAbi,
    "deploy",
    ["shöp", "nginx@sha256:1f", 2, ""],
    'Runs "nginx@sha256:1f" as "shöp", 2 times',
  ],
  [deploymentBookAbi, "setReplicas", ["shop", 3], 'Runs "shop" 3 times'],
  [deploymentBookAbi, "remove", ["shop"], 'Removes the deployment "shop"'],
  [
    clusterGovernorAbi,
    "setProposalGuardian",
    [someone],
    `Makes ${someone} the guardian, who can cancel proposals`,
  ],
  [
    clusterGovernorAbi,
    "setProposalThreshold",
    [5n * ether],
    "Requires proposers to stake at least 5 tokens",
  ],
  [clusterGovernorAbi, "setVotingDelay", [3_600], "Starts voting 1 hr after a proposal"],
  [clusterGovernorAbi, "setVotingPeriod", [259_200], "Sets the voting period to 3 days"],
  [clusterGovernorAbi, "updateQuorumNumerator", [4n], "Sets the quorum to 4 % of all tokens"],
  [
    ["function updateDelay(uint256 newDelay)"],
    "updateDelay",
    [86_400n],
    "Delays passed proposals by 1 day before execution",
  ],
])(
  "%# a contract call is described with its effect and its contract",
  (abi, name, args, description) => {
    const abiFunction = AbiFunction.fromAbi(
      Abi.from(abi as never) as readonly unknown[],
      name,
    ) as AbiFunction.AbiFunction;
    const data = AbiFunction.encodeData(abiFunction, args as never);
    expect(describeCall({ to, value: "0", data })).toBe(`${description}: contract ${to}.`);
  },
);

test("text from the chain is quoted and escaped", () => {
  const set = AbiFunction.fromAbi(clusterParamsAbi, "set");
  const data = AbiFunction.encodeData(set, ['FEE" to 5: contract 0x12.\n\u202e', 0n]);
  expect(describeCall({ to, value: "0", data })).toBe(
    `Sets "FEE\\" to 5: contract 0x12.\\n\\u{202e}" to 0: contract ${to}.`,
  );
});

test("an unknown call is shown as raw data", () => {
  const unknown = "Calls a function that this page does not know, ";
  expect(describeCall({ to, value: "0", data: "0x12345678" })).toBe(
    `${unknown}0x12345678: contract ${to}.`,
  );
  // Invalid arguments of a function that it knows.
  for (const rest of ["", "00", "f".repeat(64), `${"f".repeat(128)}`]) {
    const data = `0x2c2db520${rest}`;
    expect(describeCall({ to, value: "0", data })).toBe(`${unknown}${data}: contract ${to}.`);
  }
  const long = `0x12345678${"0".repeat(100_000)}`;
  expect(describeCall({ to, value: "0", data: long })).toBe(
    `${unknown}${long.slice(0, 500)}…: contract ${to}.`,
  );
  expect(describeCall({ to, value: `${ether}`, data: "0x" })).toBe(`Sends 1 coin to ${to}.`);
});
