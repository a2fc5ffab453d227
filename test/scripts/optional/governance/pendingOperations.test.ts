/** `verify` knows the timelock of each release's governance. */

import * as Hex from "ox/Hex";
import { expect, test } from "vitest";
import { factory } from "../../../../scripts/contracts/factory.ts";
import {
  currentBuild,
  releasedBuilds,
} from "../../../../scripts/optional/contracts/builds/build.ts";
import {
  computeTimelockAddress,
  governanceCreations,
} from "../../../../scripts/optional/contracts/governance.ts";
import { formatPending } from "../../../../scripts/verify/timelock/describePending.ts";
import { hash, multisig, useTimelockChain } from "../../verify/ownedContract.ts";

const { rpc, send, deployOwned, storeOperation } = await useTimelockChain();

test("any release's governance counts as a known timelock", async () => {
  const { contract, offerTo, list, findFailures } = await deployOwned();
  for (const [index, build] of [...releasedBuilds(), currentBuild].entries()) {
    const founder = Hex.fromNumber(index + 1, { size: 20 });
    const creations = governanceCreations(contract, founder, currentBuild.votes.pace, build);
    for (const { data } of creations) await send(multisig, factory, data);
    const timelock = computeTimelockAddress(creations[1].address);
    await offerTo(timelock);
    await storeOperation(timelock, hash, 2);
    expect(await findFailures(rpc)).toHaveLength(1);
    expect(await findFailures(rpc, hash)).toEqual([]);
  }
  expect(formatPending(await list(rpc)).join()).toMatch(/has expired.*the proposal guardian/);
});
