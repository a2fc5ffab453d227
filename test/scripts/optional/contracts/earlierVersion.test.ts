/** After an update of the project, contracts are still found at the addresses of the version that created them. */
import * as Hex from "ox/Hex";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { type Creation, factory } from "../../../../scripts/contracts/factory.ts";
import { developmentAccount } from "../../../../scripts/contracts/outbox.ts";
import { locateContracts, missingContracts } from "../../../../scripts/deploy/plan/contracts.ts";
import { findVoteContracts } from "../../../../scripts/deploy/transactions/votes.ts";
import type { Address, Deployment } from "../../../../scripts/deploymentState/deployment.ts";
import { findContracts } from "../../../../scripts/lab/findContracts.ts";
import { type Build, releasedBuilds } from "../../../../scripts/optional/contracts/builds/build.ts";
import { deploymentBookCreation } from "../../../../scripts/optional/contracts/deploymentBook.ts";
import {
  computeTimelockAddress,
  governanceCreations,
} from "../../../../scripts/optional/contracts/governance.ts";
import {
  computeJobAddresses,
  jobContractCreations,
} from "../../../../scripts/optional/contracts/jobBook.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { transact } from "../../../support/membership.ts";
import { patienceMs } from "../../../support/patience.ts";
import { blankDeployment } from "../../deploy/samples.ts";

/** Changes the compiler's metadata at the end of a contract. This changes only its address. */
const { changed } = vi.hoisted(() => ({
  changed: (bytecode: unknown) => String(bytecode).replace(/.{4}(?=.{16}$)/, "ffff"),
}));
vi.mock("../../../../scripts/optional/contracts/jobBook.bytecode.ts", async (original) => {
  const { jobBookBytecode } = await original<Record<string, unknown>>();
  return { jobBookBytecode: changed(jobBookBytecode) };
});
vi.mock("../../../../scripts/optional/contracts/deploymentBook.bytecode.ts", async (original) => {
  const { deploymentBookBytecode } = await original<Record<string, unknown>>();
  return { deploymentBookBytecode: changed(deploymentBookBytecode) };
});
vi.mock("../../../../scripts/optional/contracts/governance.bytecode.ts", async (original) => {
  const { clusterGovernanceBytecode, ...rest } = await original<Record<string, unknown>>();
  return { ...rest, clusterGovernanceBytecode: changed(clusterGovernanceBytecode) };
});

let anvil: Anvil;
let rpc: Endpoint;
beforeAll(async () => {
  anvil = await startAnvil();
  rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
});
afterAll(() => anvil?.stop());

function createDeployment(contract: Address): Deployment & { readonly contract: Address } {
  return {
    ...blankDeployment,
    chainId: 31_337,
    kms: contract,
    contract,
    jobBook: true,
    founder: developmentAccount,
  };
}

async function create(creations: readonly Creation[]): Promise<void> {
  for (const { data } of creations)
    await transact(anvil, { from: developmentAccount, to: factory, data });
}

test.for(releasedBuilds().map((build, at) => [at, build] as const))(
  "contracts created by release %i are found, and not created again",
  async ([, build]) => {
    const deployment = createDeployment(Hex.random(20));
    const { contract, founder } = deployment;
    const jobs = jobContractCreations(contract, build);
    const votes = governanceCreations(contract, founder ?? "", build.votes.pace, build);
    await create([...jobs, ...votes]);

    const located = await locateContracts(rpc, deployment);
    const [{ address: receiptVerifier }, { address: jobBook }] = jobs;
    const [{ address: token }, { address: governance }] = votes;
    expect(located.contracts).toEqual({ receiptVerifier, jobBook, token, governance });
    expect(findVoteContracts(located)?.timelock).toBe(computeTimelockAddress(governance));
    expect(await missingContracts(rpc, located)).toEqual([]);
  },
);

test("recorded contracts are used, whichever version created them", async () => {
  const deployment = createDeployment(Hex.random(20));
  const [released] = releasedBuilds() as [Build];
  // From a version that is no longer known.
  const jobBook = released.bytecode.jobBook.replace(/.{4}(?=.{16}$)/, "aaaa") as Hex.Hex;
  const forgotten = { ...released, bytecode: { ...released.bytecode, jobBook } };
  const created = jobContractCreations(deployment.contract, forgotten);
  await create(created);
  const [receiptVerifier, book] = created.map(({ address }) => address);
  const recorded = { ...deployment, founder: null, contracts: { receiptVerifier, jobBook: book } };
  const located = await locateContracts(rpc, recorded as typeof deployment);
  expect(located.contracts).toEqual({ receiptVerifier, jobBook: book });
  expect(await missingContracts(rpc, located)).toEqual([]);
});

test("recorded contracts that were never created are created by the current version", async () => {
  const deployment = { ...createDeployment(Hex.random(20)), founder: null };
  const { contract } = deployment;
  const undeployed = { receiptVerifier: Hex.random(20), jobBook: Hex.random(20) };
  const located = await locateContracts(rpc, { ...deployment, contracts: undeployed });
  expect(located.contracts).toEqual(computeJobAddresses(contract));
  const missing = await missingContracts(rpc, located);
  expect(missing.map(({ kind }) => kind)).toEqual(["receiptVerifier", "jobBook"]);
});

test("a development chain that an earlier version set up keeps its contracts", async () => {
  const contract = Hex.random(20);
  const [build] = releasedBuilds() as [Build];
  const [jobs, book] = [
    jobContractCreations(contract, build),
    deploymentBookCreation(contract, developmentAccount, build),
  ];
  const votes = governanceCreations(
    contract,
    developmentAccount,
    build.votes.developmentPace,
    build,
  );
  await create([...jobs, book, ...votes]);
  expect(await findContracts(rpc, contract)).toEqual({
    contract,
    receiptVerifier: jobs[0].address,
    jobBook: jobs[1].address,
    deploymentBook: book.address,
    governance: votes[1].address,
  });
});
