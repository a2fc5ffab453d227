import type { Address, Bytes32, Deployment } from "../../deploymentState/deployment.ts";

export type Step = {
  /** A description of the step, for the user. */
  readonly what: string;
  /** The account that has to send it: the contract's owner, a token's holder, or anybody who pays. */
  readonly by: Address | "anyone" | "the timelock's multisig";
  readonly to: Address;
  readonly data: `0x${string}`;
  readonly value: bigint;
  /** Maximum gas, as measured by the contract's tests. */
  readonly gas: bigint;
  /** The budget for a rollup's data fee, in wei. `addDataFees` sets it. */
  readonly dataFeeWei?: bigint;
  /** A contract that this step creates. */
  readonly creates?: Address;
};

/** A step whose call is not known yet, but whose cost is. */
export type FutureStep = Pick<Step, "what" | "value" | "gas" | "dataFeeWei">;

export type DesiredState = {
  readonly deployment: Deployment & { readonly contract: Address };
  /** The hashes of the app-compose.json and of its variants. */
  readonly composeHashes: readonly Bytes32[];
  /** Whether to remove hashes that were allowed earlier. */
  readonly prune: boolean;
  /** The hashes that a pruning leaves, because other holders' members may run them. */
  readonly kept?: readonly Bytes32[];
  /** Whether other holders' members may lose the code that they run, as long as a quorum remains. */
  readonly evicts?: boolean;
  /** The OS images to remove, if the contract lists them. */
  readonly removedImages?: readonly Bytes32[];
  /** The deployment's devices that the owner has removed, and that stay so. */
  readonly removedDevices?: readonly Bytes32[];
  /** The names of the invitations whose tokens must not be minted yet. */
  readonly withheldSeats?: readonly string[];
  /** Whether to shorten allowlists even if members do not report what they run. */
  readonly despiteSilence: boolean;
  /**
   * The balance of a fully funded wallet, in wei. A node's wallet is topped up once it has less than a third of this.
   */
  readonly funds: bigint;
};
