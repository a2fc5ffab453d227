import * as Hex from "ox/Hex";
import { afterAll, beforeAll, expect, test } from "vitest";
import { workloadsContract } from "../../../node/src/chain/contract/workloads.ts";
import { type Endpoint, rpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  type Build,
  currentBuild,
  releasedBuilds,
} from "../../../scripts/contracts/builds/build.ts";
import { deploymentBookOf, developer } from "../../../scripts/contracts/deploymentBook.ts";
import { creationOf, factory } from "../../../scripts/contracts/factory.ts";
import { governanceOf, governanceParts } from "../../../scripts/contracts/governance.ts";
import { jobContractsOf } from "../../../scripts/contracts/jobBook.ts";
import { findReputationBook, reputationBookOf } from "../../../scripts/contracts/reputationBook.ts";
import { newestVersion, versionOf } from "../../../scripts/contracts/version.ts";
import { workloadsBytecode } from "../../../scripts/contracts/workloads.bytecode.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { transact } from "../../support/membership.ts";

let anvil: Anvil;
let rpc: Endpoint;
beforeAll(async () => {
  anvil = await startAnvil();
  rpc = rpcEndpoint(anvil.url, 0, 30_000);
});
afterAll(() => anvil?.stop());

test.for([
  [1, releasedBuilds()[0] as Build],
  [newestVersion, currentBuild],
] as const)(
  "each contract of version %i is found, and tells its version",
  async ([version, build]) => {
    const membership = Hex.padLeft(Hex.fromNumber(version), 20);
    const terms = { chainId: 31_337, owner: developer, writer: membership };
    const [token, governance] = governanceOf(membership, developer, build.votes.pace, build);
    const reputationBook = reputationBookOf(terms, build);
    const created = [
      ...jobContractsOf(membership, build),
      deploymentBookOf(membership, developer, build),
      reputationBook,
      token,
      governance,
    ];
    for (const { data } of created) await transact(anvil, { from: developer, to: factory, data });

    expect(await findReputationBook(rpc, terms)).toEqual(reputationBook);
    const parts = Object.values(await governanceParts(rpc, governance.address));
    for (const address of [...created.map((each) => each.address), ...parts]) {
      expect(await versionOf(rpc, address, "contract")).toBe(version);
    }
  },
);

test("a contract of a later release is refused, with what to do", async () => {
  const later = `0x${"1a".repeat(20)}`;
  // Answers every call with 99.
  await anvil.rpc("anvil_setCode", [later, "0x60635f5260205ff3"]);
  await expect(governanceParts(rpc, later)).rejects.toThrow(
    /ClusterGovernance at .* has version 99, .*: run the release that created it/,
  );
});

test("the list of workloads stays at the address at which released nodes read it", () => {
  expect(creationOf(workloadsBytecode, Hex.padLeft("0x", 32)).address).toBe(workloadsContract);
});

test("the governance leaves room in the 49,152 bytes of creation code that a chain allows", () => {
  const [, { data }] = governanceOf(developer, developer);
  expect(Hex.size(data)).toBeLessThan(49_152 - 1_500);
});
