/** `verify` and `deploy --recover` find the declarations that wait in a real timelock. */

import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { expect, onTestFinished, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../node/src/chain/errors.ts";
import { factory } from "../../../scripts/contracts/factory.ts";
import { timelockCreation } from "../../../scripts/contracts/plainTimelock.ts";
import { timelockControllerAbi } from "../../../scripts/contracts/timelockController.ts";
import { findScheduledRecovery } from "../../../scripts/deploy/recovery/scheduledRecovery.ts";
import { openContract } from "../../../scripts/verify/contract.ts";
import { formatRecoveries } from "../../../scripts/verify/recoveries/describeRecoveries.ts";
import { listRecoveries } from "../../../scripts/verify/recoveries/listRecoveries.ts";
import { listPending, toUnreadOperations } from "../../../scripts/verify/timelock/listPending.ts";
import { toBatch } from "../../../scripts/verify/timelock/operationId.ts";
import type { Call } from "../../../scripts/verify/timelock/pendingTypes.ts";
import { startAnvil } from "../../support/anvil.ts";
import { deployMembership, transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";

const zero = Hex.padLeft("0x");

function encodeDeclaration(change: object = {}): Hex.Hex {
  const request = {
    number: 1n,
    checkpoint: { beginning: zero, index: 30n, logRoot: zero, stateHash: zero },
    revision: 17n,
    backupTimeMs: 1_000n,
    lostKeys: 0n,
    ticketHash: zero,
    genesisSize: 3,
    expiry: 2n ** 64n - 1n,
  };
  return AbiFunction.encodeData(membershipAbi, "declareRecovery", [{ ...request, ...change }]);
}

/** The contract is offered to the timelock, which has not accepted it yet. */
async function deployWithTimelock() {
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const [from = zero] = await anvil.rpc<readonly Hex.Hex[]>("eth_accounts");
  const deployed = await deployMembership(anvil, { kmsRoot: from, appId: from, genesisSize: 3 });
  const contract = deployed.contract as Hex.Hex;
  const timelock = timelockCreation(contract, { multisig: from, delaySeconds: 60 });
  await transact(anvil, { from, to: factory, data: timelock.data });
  const send = (data: Hex.Hex) => transact(anvil, { from, to: timelock.address, data });
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const offer = AbiFunction.encodeData(membershipAbi, "transferOwnership", [timelock.address]);
  await transact(anvil, { from, to: contract, data: offer });
  return { anvil, rpc, from, contract, timelock: timelock.address, send };
}

test("a scheduled declaration is listed until it is cancelled, and those that cannot run are not", async () => {
  const { rpc, from, contract, send } = await deployWithTimelock();
  for (const [target, data] of [
    [contract, encodeDeclaration()],
    [contract, encodeDeclaration({ expiry: 1n })],
    [contract, encodeDeclaration({ number: 0n })],
    [contract, Hex.slice(encodeDeclaration(), 0, 40)],
    [from, encodeDeclaration()],
    [contract, Hex.concat("0x12345678", Hex.slice(encodeDeclaration(), 4))],
  ] as const) {
    const call = [target, 0n, data, zero, zero, 60n] as const;
    await send(AbiFunction.encodeData(timelockControllerAbi, "schedule", call));
  }
  const cluster = await openContract([rpc], contract).read();
  const list = async () =>
    listRecoveries([rpc], cluster, await listPending([rpc, rpc], { contract }));

  const found = await list();
  expect(found).toMatchObject({ scheduled: [{ number: 1, revision: 17 }], hasAllScheduled: true });
  expect(formatRecoveries(found).join("\n")).toMatch(
    /^Recovery 1 waits in the timelock.*the backup of 1970-01-01T00:00:01.000Z \(revision 17\)/s,
  );

  const behindAnchor = { anchorIndex: 30, entries: 0, durationMs: null };
  const scheduled = found.scheduled.map((each) => ({ ...each, behindAnchor }));
  expect(formatRecoveries({ ...found, scheduled }).join()).toContain("includes the last anchor");

  const pending = await listPending([rpc], { contract });
  const down = { name: "down", call: () => Promise.reject(unreachable("status 503")) };
  expect((await listRecoveries([down], cluster, pending)).scheduled).toEqual(found.scheduled);
  const operations = pending.operations.map((each) => ({ ...each, calls: null }));
  const partial = { delaySeconds: 60, code: "plain", coverage: "partial" } as const;
  const owners = pending.owners.map((owner) => ({ ...owner, timelock: partial }));
  for (const change of [{ operations }, { owners }])
    expect((await listRecoveries([rpc], cluster, { ...pending, ...change })).hasAllScheduled).toBe(
      false,
    );

  const operation = found.scheduled[0]?.operation as Hex.Hex;
  await send(AbiFunction.encodeData(timelockControllerAbi, "cancel", [operation]));
  expect(formatRecoveries(await list())).toEqual([]);

  expect((await listRecoveries([rpc], cluster, toUnreadOperations("down"))).hasAllScheduled).toBe(
    false,
  );
});

test("a recovery goes on only with an operation that has its number, its backup, tokens, and no foreign call", async () => {
  const { anvil, rpc, from, contract, timelock, send } = await deployWithTimelock();
  await anvil.rpc("anvil_impersonateAccount", [timelock]);
  await anvil.rpc("anvil_setBalance", [timelock, "0xde0b6b3a7640000"]);
  const accept = AbiFunction.encodeData(AbiFunction.fromAbi(membershipAbi, "acceptOwnership"));
  await transact(anvil, { from: timelock, to: contract, data: accept });
  const call = (data: Hex.Hex, to = contract) => ({ to, value: 0n, data });
  const mint = (name: string) =>
    call(AbiFunction.encodeData(membershipAbi, "mintNodeAccess", [from, name]));
  const declaration = call(encodeDeclaration());
  async function findAfter(calls: readonly Call[]) {
    const batch = [...toBatch(calls, zero), 60n] as const;
    await send(AbiFunction.encodeData(timelockControllerAbi, "scheduleBatch", batch));
    return await findScheduledRecovery(rpc, contract, { number: 1, ticketHash: zero });
  }
  for (const calls of [
    [call(encodeDeclaration({ number: 2n })), mint("node1")],
    [call(encodeDeclaration({ ticketHash: Hex.padLeft("0x01") })), mint("node2")],
    [declaration],
    [declaration, mint("node3"), call("0x", from)],
    [mint("node4")],
  ])
    expect(await findAfter(calls)).toBeNull();
  expect(await findAfter([declaration, mint("node5")])).toMatchObject({ tokenNames: ["node5"] });
});
