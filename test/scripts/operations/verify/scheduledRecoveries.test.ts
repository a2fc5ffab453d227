/** `verify` finds the declarations that wait in a real timelock. */

import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { expect, onTestFinished, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { factory } from "../../../../scripts/contracts/factory.ts";
import { timelockCreation } from "../../../../scripts/contracts/plainTimelock.ts";
import { timelockControllerAbi } from "../../../../scripts/contracts/timelockController.ts";
import { openContract } from "../../../../scripts/operations/verify/contract.ts";
import { formatRecoveries } from "../../../../scripts/operations/verify/recoveries/describeRecoveries.ts";
import { listRecoveries } from "../../../../scripts/operations/verify/recoveries/listRecoveries.ts";
import {
  listPending,
  toUnreadOperations,
} from "../../../../scripts/operations/verify/timelock/listPending.ts";
import { startAnvil } from "../../../support/anvil.ts";
import { deployMembership, transact } from "../../../support/membership.ts";
import { patienceMs } from "../../../support/patience.ts";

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

test("a scheduled declaration is listed until it is cancelled, and those that cannot run are not", async () => {
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const [from = zero] = await anvil.rpc<readonly Hex.Hex[]>("eth_accounts");
  const deployed = await deployMembership(anvil, { kmsRoot: from, appId: from, genesisSize: 3 });
  const contract = deployed.contract as Hex.Hex;
  const timelock = timelockCreation(contract, { multisig: from, delaySeconds: 60 });
  await transact(anvil, { from, to: factory, data: timelock.data });
  const send = (data: Hex.Hex) => transact(anvil, { from, to: timelock.address, data });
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
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const offer = AbiFunction.encodeData(membershipAbi, "transferOwnership", [timelock.address]);
  await transact(anvil, { from, to: contract, data: offer });
  const cluster = await openContract([rpc], contract).read();
  const list = async () =>
    listRecoveries([rpc], cluster, await listPending([rpc, rpc], { contract }));

  const found = await list();
  expect(found).toMatchObject({ scheduled: [{ number: 1, revision: 17 }], hasAllScheduled: true });
  expect(formatRecoveries(found).join("\n")).toMatch(
    /^Recovery 1 waits in the timelock.*the backup of 1970-01-01T00:00:01.000Z \(revision 17\)/s,
  );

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
