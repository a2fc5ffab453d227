import { createHash } from "node:crypto";
import * as Hex from "ox/Hex";
import { afterAll, beforeAll, expect, test } from "vitest";
import { workloadsContract } from "../../../../node/src/chain/contract/workloads.ts";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { encodeCreation, factory } from "../../../../scripts/contracts/factory.ts";
import { developmentAccount } from "../../../../scripts/contracts/outbox.ts";
import { workloadsBytecode } from "../../../../scripts/contracts/workloads.bytecode.ts";
import {
  type Build,
  currentBuild,
  releasedBuilds,
} from "../../../../scripts/optional/contracts/builds/build.ts";
import { deploymentBookCreation } from "../../../../scripts/optional/contracts/deploymentBook.ts";
import {
  governanceCreations,
  readGovernanceAddresses,
} from "../../../../scripts/optional/contracts/governance.ts";
import { jobContractCreations } from "../../../../scripts/optional/contracts/jobBook.ts";
import {
  findReputationBook,
  reputationBookCreation,
} from "../../../../scripts/optional/contracts/reputationBook.ts";
import { newestVersion, readVersion } from "../../../../scripts/optional/contracts/version.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { transact } from "../../../support/membership.ts";

let anvil: Anvil;
let rpc: Endpoint;
beforeAll(async () => {
  anvil = await startAnvil();
  rpc = createRpcEndpoint(anvil.url, 0, 30_000);
});
afterAll(() => anvil?.stop());

test.for([
  [1, releasedBuilds()[0] as Build],
  [newestVersion, currentBuild],
] as const)(
  "each contract of version %i is found, and reports its version",
  async ([version, build]) => {
    const membership = Hex.padLeft(Hex.fromNumber(version), 20);
    const terms = { chainId: 31_337, owner: developmentAccount, writer: membership };
    const [token, governance] = governanceCreations(
      membership,
      developmentAccount,
      build.votes.pace,
      build,
    );
    const reputationBook = reputationBookCreation(terms, build);
    const created = [
      ...jobContractCreations(membership, build),
      deploymentBookCreation(membership, developmentAccount, build),
      reputationBook,
      token,
      governance,
    ];
    for (const { data } of created)
      await transact(anvil, { from: developmentAccount, to: factory, data });

    expect(await findReputationBook(rpc, terms)).toEqual(reputationBook);
    const parts = Object.values(await readGovernanceAddresses(rpc, governance.address));
    for (const address of [...created.map((each) => each.address), ...parts]) {
      expect(await readVersion(rpc, address, "contract")).toBe(version);
    }
  },
);

test("released builds never change, because the addresses of their contracts are derived from them", () => {
  const hashes = releasedBuilds().map((build) =>
    createHash("sha256").update(JSON.stringify(build)).digest("hex").slice(0, 16),
  );
  expect(hashes.slice(0, 3)).toEqual(["d66a3f1c6efafd30", "8944f99b652ad815", "75e71f42c177c444"]);
});

test("a contract of a later release is refused, with a remedy", async () => {
  const later = `0x${"1a".repeat(20)}`;
  // Answers every call with 99.
  await anvil.rpc("anvil_setCode", [later, "0x60635f5260205ff3"]);
  await expect(readGovernanceAddresses(rpc, later)).rejects.toThrow(
    /ClusterGovernance at .* has version 99, .*: run the release that created it/,
  );
});

test("the workloads contract keeps the address at which released nodes read it", () => {
  expect(encodeCreation(workloadsBytecode, Hex.padLeft("0x", 32)).address).toBe(workloadsContract);
});

test("the governance contract's creation code stays well below the chain's limit of 49,152 bytes", () => {
  const [, { data }] = governanceCreations(developmentAccount, developmentAccount);
  expect(Hex.size(data)).toBeLessThan(49_152 - 1_500);
});
