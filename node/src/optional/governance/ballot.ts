/** A vote that its voter signs, and that anybody can submit to the governor: `castVoteBySig`. */
import { type Side, sides } from "./tables.ts";

export type Ballot = {
  /** The proposal's id, in decimal digits. */
  readonly proposal: string;
  readonly side: Side;
  readonly voter: string;
  /** The governor's `nonces(voter)`, so that a ballot counts only once. */
  readonly nonce: string;
};

/** The data that a wallet signs with `eth_signTypedData_v4`. */
export function ballotToSign(
  { chainId, governor }: { readonly chainId: number; readonly governor: string },
  { proposal: proposalId, side, voter, nonce }: Ballot,
) {
  const verifyingContract = governor as `0x${string}`;
  return {
    domain: { name: "ClusterGovernor", version: "1", chainId, verifyingContract },
    types: {
      EIP712Domain: domainFields,
      Ballot: [
        { name: "proposalId", type: "uint256" },
        { name: "support", type: "uint8" },
        { name: "voter", type: "address" },
        { name: "nonce", type: "uint256" },
      ],
    },
    primaryType: "Ballot",
    message: { proposalId, support: sides.indexOf(side), voter, nonce },
  };
}

export const domainFields = [
  { name: "name", type: "string" },
  { name: "version", type: "string" },
  { name: "chainId", type: "uint256" },
  { name: "verifyingContract", type: "address" },
];
