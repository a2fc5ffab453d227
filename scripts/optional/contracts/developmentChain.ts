/** The contracts that a cluster on a development chain has beside its membership contract. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { factory, findMissingContracts } from "../../contracts/factory.ts";
import { creationGas, type Outbox } from "../../contracts/outbox.ts";
import { findDevelopmentBook } from "./deploymentBook.ts";
import {
  computeTimelockAddress,
  developmentGovernanceCreation,
  findDevelopmentContracts,
  findDevelopmentGovernance,
} from "./governance.ts";
import { findJobAddresses, findJobContracts } from "./jobBook.ts";

export const developmentChain = { findContracts, deployContracts, computeTimelock };

/** Addresses by the contracts' names. @throws ChainError, RpcRefusal */
async function findContracts(rpc: Endpoint, contract: string) {
  const [jobs, { address: deploymentBook }, governance] = await Promise.all([
    findJobAddresses(rpc, contract),
    findDevelopmentBook(rpc, contract),
    findDevelopmentGovernance(rpc, contract),
  ]);
  return { contract, ...jobs, deploymentBook, governance };
}

/** Sends the transactions for the missing contracts, and does not wait until they are mined. */
async function deployContracts(rpc: Endpoint, address: string, outbox: Outbox) {
  const [receiptVerifier, jobBook] = await findJobContracts(rpc, address);
  for (const { kind, data } of await findMissingContracts(rpc, [receiptVerifier, jobBook])) {
    await outbox.send(`deploy the ${kind}`, { to: factory, data });
  }
  const deploymentBook = await findDevelopmentBook(rpc, address);
  const [token, governance] = await findDevelopmentContracts(rpc, address);
  const otherContracts = [deploymentBook, token, governance];
  for (const { address: target, data } of await findMissingContracts(rpc, otherContracts)) {
    // Set the gas explicitly: an estimate for the governance contract would fail until its token's deployment is mined.
    await outbox.send(`deploy ${target}`, { to: factory, data, gas: creationGas });
  }
  return {
    contract: address,
    receiptVerifier: receiptVerifier.address,
    jobBook: jobBook.address,
    deploymentBook: deploymentBook.address,
    governance: governance.address,
  };
}

function computeTimelock(membership: string) {
  return computeTimelockAddress(developmentGovernanceCreation(membership).address);
}
