/** Uses signatures instead of transactions: signed ballots, which anybody can submit, and token permits for staking. */

import * as AbiFunction from "ox/AbiFunction";
import type * as Hex from "ox/Hex";
import * as Signature from "ox/Signature";
import * as TypedData from "ox/TypedData";
import { z } from "zod";
import { createContractCaller } from "../../../node/src/chain/contract/anyContract.ts";
import {
  normalizeSignature,
  recoverHashSigner,
  verifyContractSignature,
} from "../../../node/src/lib/walletSignature.ts";
import { ballotToSign, domainFields } from "../../../node/src/optional/governance/ballot.ts";
import { uint256 } from "../../../node/src/optional/governance/toSign.ts";
import type { Step } from "../../deploy/plan/planTypes.ts";
import { hasCode } from "../../deploy/transactions/sendSteps.ts";
import type { Signer } from "../../deploy/transactions/signer.ts";
import { address } from "../../deploymentState/deployment.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { readArgumentFile } from "../../lib/givenFile.ts";
import { readJson } from "../../lib/readJson.ts";
import { printError } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import {
  clusterGovernorAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../contracts/governance.abi.ts";
import { readVoteStart } from "./proposals.ts";
import { type GovernanceContext, readChainTime, readView } from "./readView.ts";
import { createStep } from "./stakes.ts";
import { type Side, sides } from "./tasks.ts";
import { planVote } from "./votes.ts";

const functions = {
  ballotNonce: AbiFunction.fromAbi(clusterGovernorAbi, "nonces"),
  castVoteBySig: AbiFunction.fromAbi(clusterGovernorAbi, "castVoteBySig"),
  tokenName: AbiFunction.fromAbi(clusterTokenAbi, "name"),
  permitNonce: AbiFunction.fromAbi(clusterTokenAbi, "nonces"),
  stakeWithPermit: AbiFunction.fromAbi(clusterStakingAbi, "stakeWithPermit"),
};

/** Gas limits of whole transactions. */
const gas = { cast: 220_000n, stake: 330_000n };
const permitSeconds = 3_600n;

const ballotSchema = z.strictObject({
  chainId: z.int(),
  governor: address,
  proposal: uint256,
  side: z.enum(sides),
  nonce: uint256,
  voter: address,
  signature: z.string(),
});

/** @throws Error if the vote would not count */
export async function signBallot(
  { id, side }: { readonly id: bigint; readonly side: Side },
  context: GovernanceContext,
  signer: Signer | null,
): Promise<Result> {
  if (signer === null) throw new UsageError("--sign: expected a signer, such as --account");
  const { address: voter } = signer;
  await planVote({ id, side }, context, voter);
  const { governor } = context.addresses;
  const nonce = String(await readView(context.rpc, governor, functions.ballotNonce, voter));
  const chainId = await createViemActions(context.rpc).getChainId();
  const vote = { proposal: String(id), side, voter, nonce };
  const signature = await signer.signTyped(ballotToSign({ chainId, governor }, vote));
  printError(
    `This ballot becomes invalid once another ballot of ${voter} is submitted. Sign one at a time.`,
  );
  const document = { chainId, governor, ...vote, signature };
  return { exitCode: exitCodes.success, document, text: JSON.stringify(document, null, 2) };
}

/**
 * @param file a ballot from `signBallot`
 * @throws UsageError if the file is not a ballot, or is for another governor; Error if the vote would not count
 */
export async function planCastBallot(
  file: string,
  context: GovernanceContext,
): Promise<{ readonly id: bigint; readonly step: Step }> {
  const parsed = readJson(readArgumentFile(file), ballotSchema);
  if (!parsed.ok) {
    throw new UsageError(
      `${file}: ${parsed.problem}; expected a ballot of \`governance vote --sign\``,
    );
  }
  const { chainId, governor, proposal, side, voter } = parsed.value;
  const actualChainId = await createViemActions(context.rpc).getChainId();
  if (chainId !== actualChainId || governor !== context.addresses.governor) {
    throw new UsageError(
      `${file} is for the governor ${governor} on chain ${chainId}: expected ${context.addresses.governor} on chain ${actualChainId}`,
    );
  }
  const signature = await verifyBallotSignature(parsed.value, context);
  if (signature === null) {
    throw new UsageError(
      `${file} is not what ${voter} signed: expected it as \`governance vote --sign\` printed it`,
    );
  }
  const id = BigInt(proposal);
  if ((await readVoteStart(id, context)) === 0) {
    throw new UsageError(`${file} is for the proposal ${id}: expected one that the governor knows`);
  }
  await planVote({ id, side }, context, voter);
  if (
    (await readView(context.rpc, governor, functions.ballotNonce, voter)) !==
    BigInt(parsed.value.nonce)
  ) {
    throw new UsageError(
      `${file}: its nonce is already used, by another ballot of ${voter}: sign again, by \`governance vote --sign\``,
    );
  }
  const args = [id, sides.indexOf(side), voter, signature] as const;
  const data = AbiFunction.encodeData(functions.castVoteBySig, args);
  return { id, step: createStep(`submit ${voter}'s vote: ${side}`, governor, data, gas.cast) };
}

/**
 * Checks a signature as the governor does.
 * @returns the signature in the form that the governor accepts, or null if it is invalid
 */
async function verifyBallotSignature(
  vote: z.output<typeof ballotSchema>,
  { rpc }: GovernanceContext,
): Promise<Hex.Hex | null> {
  const { voter: address, signature } = vote;
  const typedData: TypedData.encode.Value = ballotToSign(vote, vote);
  const hash = TypedData.getSignPayload(typedData);
  if (await hasCode(rpc, address)) {
    return await verifyContractSignature(
      { address, hash, signature },
      createContractCaller([rpc], 1),
    );
  }
  return recoverHashSigner(hash, signature) === address ? normalizeSignature(signature) : null;
}

/** Stakes in a single transaction by using a permit. An approval would need a second transaction. */
export async function planStakeWithPermit(
  amount: bigint,
  { rpc, addresses }: GovernanceContext,
  { address: owner, signTyped }: Signer,
): Promise<Step> {
  const { clustertoken: token, staking } = addresses;
  const nonce = await readView(rpc, token, functions.permitNonce, owner);
  const deadline = BigInt(await readChainTime(rpc)) + permitSeconds;
  const permitSignature = await signTyped({
    domain: {
      name: await readView(rpc, token, functions.tokenName),
      version: "1",
      chainId: await createViemActions(rpc).getChainId(),
      verifyingContract: token,
    },
    types: {
      EIP712Domain: domainFields,
      Permit: [
        ...["owner", "spender"].map((name) => ({ name, type: "address" })),
        ...["value", "nonce", "deadline"].map((name) => ({ name, type: "uint256" })),
      ],
    },
    primaryType: "Permit",
    message: {
      owner,
      spender: staking,
      value: `${amount}`,
      nonce: `${nonce}`,
      deadline: `${deadline}`,
    },
  });
  const { r, s, yParity } = Signature.fromHex(
    normalizeSignature(permitSignature) ?? permitSignature,
  );
  const args = [amount, deadline, 27 + yParity, r, s] as const;
  const data = AbiFunction.encodeData(functions.stakeWithPermit, args);
  return createStep("stake the tokens", staking, data, gas.stake);
}
