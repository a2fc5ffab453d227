/** The owner invites other holders, follows their sales, revokes their tokens, and keeps their seats in a recovery. */
import * as AbiFunction from "ox/AbiFunction";
import { describe, expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { readNamedTokens } from "../../../../scripts/contracts/namedTokens.ts";
import { encodeMint } from "../../../../scripts/contracts/tokens.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import { listAllowedEntries } from "../../../../scripts/deploymentState/membership.ts";
import { getDeviceId } from "../../../../scripts/local/rehearsal/kms.ts";
import { expectExit } from "../../../support/expectExit.ts";
import { readMultisigCall } from "../bed/advice.ts";
import { delaySeconds, useDeployBed } from "../bed/deployBed.ts";
import { copyFolder, restoreFolder } from "../bed/process.ts";
import { toCvms } from "../bed/world.ts";

const bed = await useDeployBed();
const [bob, carol] = bed.chain.accounts.slice(5) as [Address, Address];
const threeSeats = [
  ...invite("bob1", bob, "b1"),
  ...invite("bob2", bob, "b2"),
  ...invite("carol", carol, "c1"),
];

function invite(name: string, holder: string, ...machines: readonly string[]): readonly string[] {
  return ["--invite", `${name}=${[holder, ...machines.map(getDeviceId)].join(",")}`];
}

async function readTokens() {
  return await readNamedTokens(bed.chain.rpc, await bed.readContract());
}

/** The names of the account's live tokens. */
async function listHeld(account: string): Promise<readonly string[]> {
  const held = (await readTokens()).filter(({ holder, revoked }) => holder === account && !revoked);
  return held.map(({ name }) => name);
}

async function listAllowedHosts(): Promise<readonly string[]> {
  const allowed = await listAllowedEntries(bed.chain.rpc, await bed.readContract());
  return ["b1", "b2", "c1", "c2"].filter((host) => allowed?.devices.includes(getDeviceId(host)));
}

async function findToken(name: string) {
  return (await readTokens()).findLast((token) => token.name === name) ?? expect.fail(name);
}

async function send(from: string, data: `0x${string}`): Promise<void> {
  await bed.chain.send({ from, to: await bed.readContract(), data });
  await bed.settle();
}

async function sell(name: string, buyer: Address): Promise<void> {
  const { id, holder } = await findToken(name);
  await send(
    holder,
    AbiFunction.encodeData(membershipAbi, "transferFrom", [holder as Address, buyer, id]),
  );
}

/** Does what the token's holder does to run a member. */
async function runMember(name: string, machine: string): Promise<void> {
  const { id, holder } = await findToken(name);
  const model = bed.world.cvms.at(-1) ?? expect.fail("no CVM");
  await toCvms(bed.world).create({ ...model, name: `holder-${name}`, machine });
  const cvm = bed.getCvm(name);
  await bed.chain.rpc.call("anvil_setBalance", [cvm.identity.wallet, "0xde0b6b3a7640000"]);
  await send(holder, AbiFunction.encodeData(membershipAbi, "assign", [id, cvm.identity.wallet]));
  cvm.start();
  await bed.settle();
  expect(bed.listServing()).toContain(name);
}

/** Five members, held 2, 2 and 1. */
async function startFive(owner: "account" | "timelock"): Promise<void> {
  await bed.reset({ members: 2, owner });
  await bed.deployFully(threeSeats);
  await runMember("bob1", "b1");
  await runMember("bob2", "b2");
  await runMember("carol", "c1");
}

/** `deploy` without a provider, or without a signer. */
function deployWith(...args: readonly string[]) {
  return bed.run(["deploy", "--dir", bed.dir, "--record", bed.record, "--yes", ...args]);
}

describe.each(["account", "timelock"] as const)("with an owner of the kind %s", (owner) => {
  test("a first deploy starts the cluster with its holders invited", async () => {
    await bed.reset({ members: 0 });
    const runs = await bed.deployFully([
      ...bed.listCreationArguments({ members: 2, owner }),
      ...threeSeats,
    ]);
    expect(bed.listServing()).toEqual(["node1", "node2"]);
    expect(await listHeld(bed.operator)).toEqual(["node1", "node2"]);
    expect(await listHeld(bob)).toEqual(["bob1", "bob2"]);
    expect(await listAllowedHosts()).toEqual(["b1", "b2", "c1"]);
    expect(runs[0]?.stderr.split("needs a dstack host of their own")).toHaveLength(2);
    expect(runs[0]?.text).toMatch(/Commit the folder .*\n.* join --vmm/);
    expect((await bed.deploy(threeSeats)).code).toBe(0);
    expect(await readTokens()).toHaveLength(5);
  });

  test("the owner's new member gets its own token, although an invitation is minted with it", async () => {
    await bed.reset({ owner });
    const runs = await bed.deployFully(["--members", "4", ...invite("bob1", bob, "b1")]);
    expect(runs).toHaveLength(owner === "timelock" ? 2 : 1);
    expect(bed.listServing()).toContain("node4");
    expect(await findToken("node4")).toMatchObject({ holder: bed.operator, isInUse: true });
    expect(await findToken("bob1")).toMatchObject({ holder: bob, wallet: bob });
  });

  test("a cluster of three grows into two of five", async () => {
    await bed.reset({ owner });
    await bed.deployFully(["--remove", "node3", ...threeSeats]);
    await runMember("bob1", "b1");
    await runMember("bob2", "b2");
    await runMember("carol", "c1");
    expect(bed.listServing()).toEqual(["bob1", "bob2", "carol", "node1", "node2"]);
  });

  test("after a sale, --invite needs the buyer's address, and changes only the machines", async () => {
    await bed.reset({ owner });
    await bed.deployFully([...invite("bob1", bob, "b1"), ...invite("bob2", bob, "b1", "b2")]);
    await bed.expectRefusal(
      invite("bob2", carol, "c1"),
      `${bob} holds the token bob2, not ${carol}`,
    );
    await sell("bob2", carol);
    await bed.deployFully(invite("bob2", carol, "c1"));
    expect(await listAllowedHosts()).toEqual(["b1", "c1"]);
    expect(await readTokens()).toHaveLength(5);
  });

  test("a machine stays allowed while a member runs on it", async () => {
    await startFive(owner);
    await bed.deployFully(invite("carol", carol, "c2"));
    expect(await listAllowedHosts()).toEqual(["b1", "b2", "c1", "c2"]);
    await bed.deleteCvms([bed.getCvm("carol")]);
    await send(carol, AbiFunction.encodeData(membershipAbi, "retire", [5n]));
    await bed.deployFully();
    expect(await listAllowedHosts()).toEqual(["b1", "b2", "c2"]);
  });

  test("--remove revokes a holder's token and its machine, once and for good", async () => {
    await startFive(owner);
    expect(await bed.deployFully(["--remove", "bob2"])).toHaveLength(owner === "timelock" ? 2 : 1);
    expect(await listHeld(bob)).toEqual(["bob1"]);
    expect(await listAllowedHosts()).toEqual(["b1", "c1"]);
    expect(bed.listServing()).toEqual(["bob1", "carol", "node1", "node2"]);
    const sentCount = bed.world.transactions.length;
    expect(await bed.deployFully(["--remove", "bob2"])).toHaveLength(1);
    expect(bed.world.transactions).toHaveLength(sentCount);
    await bed.expectRefusal(invite("bob2", bob, "b2"), "the token bob2 was revoked");
  });

  test("all of the owner's members are replaced at once while the holders' members serve", async () => {
    await startFive(owner);
    await bed.deleteCvms([bed.getCvm("node1"), bed.getCvm("node2")]);
    const args = ["--remove", "node1", "--remove", "node2", "--members", "2"];
    expect(await bed.deployFully(args)).toHaveLength(1);
    expect(bed.listServing()).toEqual(["bob1", "bob2", "carol", "node3", "node4"]);
    const used = (await readTokens()).filter(({ isInUse }) => isInUse).map(({ holder }) => holder);
    expect(used.toSorted()).toEqual([bed.operator, bed.operator, bob, bob, carol].toSorted());
  });

  test("a recovery mints the invited seats for their present holders, whose old members still run", async () => {
    await startFive(owner);
    await bed.deployFully(invite("spare", bob, "c2"));
    await sell("spare", carol);
    const runs = await bed.deployFully(["--recover", await bed.backUp()]);
    expect(runs).toHaveLength(owner === "timelock" ? 2 : 1);
    expect(runs[0]?.text).toContain(`The invited holder ${carol} gets a new token spare`);
    expect(runs[0]?.text).not.toContain("becomes void");
    expect(bed.listServing()).toHaveLength(2);
    expect(await listHeld(bed.operator)).toEqual(bed.listServing());
    expect(await listHeld(bob)).toEqual(["bob1", "bob2"]);
    expect(await listHeld(carol)).toEqual(["carol", "spare"]);
    await runMember("spare", "c2");
  });
});

test("a run without --invite finds the one operation that has all invitations, and executes it", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.schedule(await bed.deploy(threeSeats));
  for (const args of [threeSeats, []]) expect(readMultisigCall(await bed.deploy(args))).toBeNull();
  await bed.pass(delaySeconds);
  expectExit(await bed.deploy(), 0, "Commit the folder");
  expect(await listHeld(bob)).toEqual(["bob1", "bob2"]);
  expect(await listAllowedHosts()).toEqual(["b1", "b2", "c1"]);
});

test.each(["recovery", "upgrade"])(
  "a holder whose account stops accepting tokens does not delay a scheduled %s",
  async (kind) => {
    await bed.reset({ owner: "timelock" });
    const invitation = invite("bob1", bob, "b1");
    if (kind === "recovery") await bed.deployFully(invitation);
    const args =
      kind === "recovery"
        ? ["--recover", await bed.backUp()]
        : ["--release", "1.1.0", ...invitation];
    await bed.schedule(await bed.deploy(args));
    await bed.refuseTokens(bob);
    await bed.pass(delaySeconds);
    const run = await bed.deploy(args);
    expect(run.text).toContain("3 of 3 members pass");
    expect(await listHeld(bob)).toEqual(["bob1"]);
  },
);

test("an invitation that waits cannot change, but another one can follow it", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.schedule(await bed.deploy(invite("bob1", bob, "b1")));
  for (const args of [invite("bob1", carol, "b1"), invite("bob1", bob, "b2"), ["--remove", "bob1"]])
    await bed.expectRefusal(args, `is scheduled to mint the token bob1 for ${bob}`, "cancel(");
  await bed.deployFully(["--members", "4", ...invite("carol", carol, "c1")]);
  expect(
    (await readTokens())
      .map(({ name }) => name)
      .slice(3)
      .toSorted(),
  ).toEqual(["bob1", "carol", "node4"]);
  expect(bed.listServing()).toContain("node4");
});

test("by hand, --invite adopts a token that exists, and undoes neither a revocation nor a device's removal", async () => {
  await bed.reset();
  const byHand = ["--unlocked", bed.operator];
  await send(bed.operator, encodeMint(bob, "bob1"));
  expectExit(await deployWith(...byHand, ...invite("bob1", bob, "b1", "b2")), 0, "join --vmm");
  expect(await listHeld(bob)).toEqual(["bob1"]);
  await send(
    bed.operator,
    AbiFunction.encodeData(membershipAbi, "removeDevice", [getDeviceId("b2")]),
  );
  expectExit(await deployWith(...byHand), 0, "counts as removed by the owner");
  expect(await listAllowedHosts()).toEqual(["b1"]);
  await send(bed.operator, AbiFunction.encodeData(membershipAbi, "revoke", [4n]));
  expect((await deployWith(...byHand)).code).toBe(0);
  expect(await listHeld(bob)).toEqual([]);
});

test("--invite and --remove refuse bad input before they change anything", async () => {
  await bed.reset({ owner: "timelock" });
  const crowd = Array.from({ length: 62 }, (_, at) => invite(`seat${at}`, bob, "b1")).flat();
  const refusals = [
    [invite("node7", bob, "b1"), "Names like node7 and token-4"],
    [invite("token-4", bob, "b1"), "Names like node7 and token-4"],
    [["--invite", bob], "Expected NAME=0xHOLDER"],
    [["--invite", `bob1=${bob},b1`], "Expected 64 hex digits"],
    [invite("bob1", `0x${"0".repeat(40)}`, "b1"), "The zero address is not an account"],
    [invite("bob1", bed.operator, "b1"), "names your own account"],
    [invite("bob1", bob), "only listed devices may run members"],
    [invite("bob1", bed.kms, "b1"), "cannot receive the token bob1"],
    [crowd, "there are 65 members: expected at most 64"],
    [[...invite("bob1", bob, "b1"), "--remove", "bob1"], "both name bob1"],
    [["--remove", "bob1"], "--remove names bob1: expected one of node1, node2, node3"],
    [["--remove", "token-2"], "your member node2 has token 2"],
    [
      ["node1", "node2", "node3"].flatMap((name) => ["--remove", name]).concat("--members", "3"),
      "the last member cannot be removed",
    ],
  ] as const;
  for (const [args, reason] of refusals) await bed.expectRefusal(args, reason);
});

test("--remove revokes a token that was never invited, but not if no healthy quorum would remain", async () => {
  await startFive("account");
  await send(bed.operator, encodeMint(carol, "Old seat"));
  await bed.deployFully(["--remove", "Old seat"]);
  await bed.deployFully(["--remove", "token-6"]);
  expect(await listHeld(carol)).toEqual(["carol"]);
  await bed.deleteCvms([bed.getCvm("carol")]);
  await bed.expectRefusal(
    ["--remove", "bob1", "--remove", "bob2"],
    "would leave 2 of 5 members healthy",
  );
});

test("the folder remembers the owner's account while none of its members has a token", async () => {
  await startFive("timelock");
  const byHand = ["--unlocked", bed.operator];
  await deployWith(...byHand, "--remove", "node1", "--remove", "node2", "--members", "3");
  await deployWith(...byHand);
  expect(await findToken("node1")).toMatchObject({ wallet: bed.operator });
  const call = readMultisigCall(await deployWith("--calldata"));
  expect(call?.data).toContain(encodeMint(bed.operator, "node5").slice(2));
});

test("a recovery without a signer mints for the holder of the folder's tokens, and warns of tokens that are not invited", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.deployFully(["--remove", "node3"]);
  await bed.deployFully();
  await sell("node3", bob);
  const recovery = ["--phala", "--calldata", "--recover", await bed.backUp()];
  const run = await deployWith(...recovery, "--dry-run");
  expect(run.text).toContain(`${bed.operator} gets the new tokens`);
  expect(run.stderr).toContain(`token 3 of ${bob} becomes void`);
  const kept = await deployWith(...recovery, "--dry-run", ...invite("bob1", bob, "b1"));
  expect(kept.text).toContain(`mint the token bob1, for ${bob}`);
  expect(kept.stderr).not.toContain("becomes void");
});

test("a scheduled recovery keeps its calls after a sale, also in a copy of the folder from before it", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.deployFully(invite("bob1", bob, "b1"));
  const [recovery, copy] = [["--recover", await bed.backUp()], copyFolder(bed.dir)];
  await bed.schedule(await bed.deploy(recovery));
  await sell("bob1", carol);
  const run = await bed.deploy(recovery);
  expect(readMultisigCall(run)).toBeNull();
  expect(run.stderr).toContain(`of ${carol} becomes void`);
  restoreFolder(bed.dir, copy);
  await bed.pass(delaySeconds);
  expect(await bed.deployFully(recovery)).toHaveLength(1);
  expect(await listHeld(bob)).toEqual(["bob1"]);
});

/** The owner has sold node3's token, and the buyer has lent it to node3's wallet. */
async function lendSoldToken(): Promise<void> {
  const { wallet } = bed.getCvm("node3").identity;
  await bed.deployFully(["--remove", "node3"]);
  await bed.deployFully();
  await sell("node3", bob);
  await send(bob, AbiFunction.encodeData(membershipAbi, "assign", [3n, wallet]));
}

test("deploy neither takes back nor lends a sold token that is lent to a former member", async () => {
  await bed.reset({ owner: "timelock" });
  await lendSoldToken();
  await bed.deployFully(["--members", "3"]);
  expect(await findToken("node4")).toMatchObject({ holder: bed.operator, isInUse: true });
});

test("if the members' tokens have several holders, only the signer says who gets new ones", async () => {
  await bed.reset({ owner: "timelock" });
  const [file, copy] = [await bed.backUp(), copyFolder(bed.dir)];
  await lendSoldToken();
  restoreFolder(bed.dir, copy);
  const doubt = `${bed.operator} and ${bob} hold tokens of this folder's members`;
  expectExit(await deployWith("--calldata", "--members", "4"), 1, doubt);
  const recovery = ["--phala", "--calldata", "--recover", file];
  expectExit(await deployWith(...recovery), 2, "expected that account as the signer");
  const run = await deployWith("--unlocked", bed.operator, "--members", "4");
  expect(readMultisigCall(run)?.data).toContain(encodeMint(bed.operator, "node4").slice(2));
});
