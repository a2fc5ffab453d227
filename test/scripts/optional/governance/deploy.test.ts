/** Whole runs of `deploy` for a cluster that its governance owns. */

import { expect, test } from "vitest";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { readDeployment } from "../../../../scripts/deploymentState/deployment.ts";
import { computeTimelockAddress } from "../../../../scripts/optional/contracts/governance.ts";
import { expectExit } from "../../../support/expectExit.ts";
import { readDeviceOptions } from "../../deploy/bed/advice.ts";
import { useDeployBed } from "../../deploy/bed/deployBed.ts";
import { operateByHand } from "../../deploy/recovery/byHand.ts";

const bed = await useDeployBed();
const { deployByHand, readSaved, loseClusterWithoutProvider, recover } = operateByHand(bed);

test("deploy prints the proposal for a change that needs a vote", async () => {
  await bed.reset({ members: 0 });
  const owners = ["--owner", bed.multisig, "--governed", bed.operator];
  const first = await bed.deploy([...bed.listCreationArguments(), ...owners]);
  const { contract, contracts } = (await readDeployment(bed.dir)) ?? expect.fail(first.text);
  await bed.handOver(computeTimelockAddress(contracts.governance ?? expect.fail(first.text)));

  const { stdout, stderr } = expectExit(await bed.deploy(["SUSPECT_AFTER_MS=3000"]), 1);
  expect(stdout).toContain(`governance propose --call ${contract}`);
  expect(stdout).toMatch(/\n {2}npx dstack-cluster deploy .*SUSPECT_AFTER_MS=3000.*\n$/);
  expect(stderr).not.toMatch(/error:|report\.json/);
  expect(bed.world.cvms).toEqual([]);
});

test("by hand, the printed calls declare a recovery for a governance", async () => {
  const { file } = await loseClusterWithoutProvider("account");
  const contract = await bed.readContract();
  const reader = membershipReader(bed.chain.rpc, contract);
  await bed.handOver(bed.multisig);
  await recover(file, 1, /^ +call +(.*)$/gm);

  await deployByHand("--governed", bed.operator);
  const { governance = expect.fail() } = (await readSaved()).contracts;
  await bed.handOver(computeTimelockAddress(governance));
  await recover(file, 2, /--call \w+ (.*?)(?= --)/g);
  expect(await reader.spareTokens(bed.operator, 9)).toHaveLength(1);
});

test("a handover to governance offers the same spare machine as one to a timelock", async () => {
  await bed.reset({ machines: 4 });
  const handover = ["--timelock", bed.multisig, "--timelock-delay", "2d"];
  const spares = readDeviceOptions((await bed.deploy([...handover, "--dry-run"])).stdout);
  const governed = await bed.deploy(["--governed", bed.operator, "--dry-run"]);
  expect(readDeviceOptions(governed.text)).toEqual(spares);
});
