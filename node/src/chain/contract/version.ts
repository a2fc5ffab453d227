/**
 * Detects which version of the membership contract is deployed at an address. A cluster keeps its contract when nodes
 * are updated, so each release works with the contracts of all earlier releases since version 1. Everything else that
 * is read depends on the version.
 *
 * Version 1 has no `VERSION`, and its checkpoints name only the newest beginning. In version 2, checkpoints distinguish
 * a log from all other logs.
 *
 * Additions that earlier releases can ignore raise the contract's `REVISION` instead, because those releases refuse a
 * newer version.
 */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../abi/membership.abi.ts";
import { type Endpoint, hexText, parseResult } from "../endpoints/rpc.ts";
import { ChainError, unreachable } from "../errors.ts";
import { toChainError } from "./refusal.ts";

/** The newest version that this program knows. */
export const newestContractVersion = 2;
/** From this revision on, the contract lists what it allows and the past private grants, so nobody needs its old events. */
export const listsRevision = 3;
/** From this revision on, the owner can declare a recovery. */
export const recoveryRevision = 3;
/** From this revision on, only one log can anchor between two cold starts (protocol.md, 17.1). */
export const oneLogRevision = 4;

export type ContractIdentity =
  | { readonly version: number }
  /** Explains why the contract at the address cannot be used, and what to do. */
  | { readonly problem: string };

const versionFunction = AbiFunction.fromAbi(membershipAbi, "VERSION");
const revisionFunction = AbiFunction.fromAbi(membershipAbi, "REVISION");
const mandateFunction = AbiFunction.fromAbi(membershipAbi, "mandate");

/** @throws ChainError chain.unreachable; RpcRefusal if the endpoint does not respond for this contract */
export async function identifyContract(
  endpoint: Endpoint,
  contract: string,
): Promise<ContractIdentity> {
  const callView = (definition: AbiFunction.AbiFunction) =>
    readNumber(endpoint, contract, definition);
  const version = await callView(versionFunction);
  if (version !== null) return checkVersion(Number(version));
  if ((await callView(mandateFunction)) !== null) return { version: 1 };
  return {
    problem:
      "it does not implement mandate(): expected the address at which `deploy` created the membership contract",
  };
}

/** @throws ChainError chain.wrongContract, chain.unreachable; RpcRefusal */
export async function contractVersion(endpoint: Endpoint, contract: string): Promise<number> {
  const identified = await identifyContract(endpoint, contract);
  if ("version" in identified) return identified.version;
  throw wrongContract(contract, identified.problem);
}

/**
 * Revision 1 adds the owner's cold-start permit and the tokens' metadata. Revision 2 adds permits for former members,
 * the guardian, and app epochs. For revision 3, see `listsRevision`.
 *
 * @returns 0 if the contract has no `REVISION`
 * @throws ChainError chain.unreachable; RpcRefusal
 */
export async function contractRevision(
  endpoint: Pick<Endpoint, "call">,
  contract: string,
): Promise<number> {
  return Number((await readNumber(endpoint, contract, revisionFunction)) ?? 0n);
}

/**
 * Safety depends on this, and an endpoint's failure can look like a missing function. So only the code proves revision 0.
 *
 * @throws ChainError chain.unreachable; RpcRefusal
 */
export async function anchorsOneLog(
  endpoint: Pick<Endpoint, "call">,
  contract: string,
): Promise<boolean> {
  const revision = await contractRevision(endpoint, contract);
  if (revision > 0) return revision >= oneLogRevision;
  const code = parseResult(
    hexText,
    await endpoint.call("eth_getCode", [contract, "latest"]),
    "eth_getCode",
  );
  const hasFunction = (definition: AbiFunction.AbiFunction) =>
    code.toLowerCase().includes(AbiFunction.getSelector(definition).slice(2));
  if (hasFunction(mandateFunction) && !hasFunction(revisionFunction)) return false;
  throw unreachable("the endpoint did not return the contract's REVISION");
}

export function wrongContract(contract: string, reason: string): ChainError {
  return new ChainError(
    { code: "chain.wrongContract", contract, reason },
    `${contract} is not the membership contract: ${reason}`,
  );
}

function checkVersion(version: number): ContractIdentity {
  if (version > 1 && version <= newestContractVersion) return { version };
  return {
    problem:
      `its version is ${version}, and this program supports versions up to ${newestContractVersion}: ` +
      "run the release that created it, or a later one",
  };
}

/** @returns null if the contract has no such function */
async function readNumber(
  endpoint: Pick<Endpoint, "call">,
  contract: string,
  definition: AbiFunction.AbiFunction,
): Promise<bigint | null> {
  const data = AbiFunction.encodeData(definition);
  try {
    const response = await endpoint.call("eth_call", [{ to: contract, data }, "latest"]);
    const bytes = parseResult(hexText, response, "eth_call");
    // A contract that accepts every call returns no data.
    return /^0x[0-9a-f]{64}$/i.test(bytes) ? BigInt(bytes) : null;
  } catch (error) {
    if (toChainError(definition.name, error).fault.code === "chain.reverted") return null;
    throw error;
  }
}
