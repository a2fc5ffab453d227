/** The options of the programs behind `deploy`, as on its command line. */

import type { Address, Bytes32, Invitation } from "../deploymentState/deployment.ts";
import type { ClusterValues } from "../release/appCompose.ts";
import type { MemberIdentifiers } from "./plan/wallets.ts";
import type { SignerOptions } from "./transactions/signer.ts";

/** For a deployment by hand. The other programs build on it. */
export type DeployOptions = SignerOptions & {
  readonly values: ClusterValues;
  /** The members' variables that `moveSecrets` has taken out of the values. */
  readonly secrets?: ClusterValues;
  readonly dir: string;
  /** The chain's URL. If it is empty, the rehearsal starts its own chain. */
  readonly rpc: string;
  readonly record: string;
  readonly dryRun: boolean;
  /** Whether to send without asking. */
  readonly yes: boolean;
  /** Try everything on a development chain. */
  readonly rehearse: boolean;
  readonly prune: boolean;
  /** Whether to wait until changes are final. By default, it waits on chains where Phala Cloud has a KMS. */
  readonly wait?: boolean;
  readonly release?: string;
  /** A compose file with further services. `false` removes them. If absent, they stay as they were. */
  readonly with?: string | false;
  readonly kms?: Address;
  /** The root that the KMS is known to have. It takes the place of a quorum of endpoints. */
  readonly kmsRoot?: Address;
  readonly contract?: Address;
  readonly owner?: Address;
  readonly members?: number;
  readonly member: MemberIdentifiers;
  /** The folder's members that `--remove` names. */
  readonly remove: readonly string[];
  /** The other holders' tokens that `--remove` names. */
  readonly revoke?: readonly string[];
  readonly invite?: Readonly<Record<string, Pick<Invitation, "holder" | "devices">>>;
  readonly device: readonly Bytes32[];
  /** false: stop allowing any device; absent: leave it as it was. */
  readonly anyDevice?: boolean;
  readonly despiteSilence: boolean;
  readonly osImage: readonly Bytes32[];
  /** The image that all members get. */
  readonly moveToOsImage?: Bytes32;
  /** Images to remove, even if apps may run on them. */
  readonly removeOsImage?: readonly Bytes32[];
  readonly composeHash: readonly Bytes32[];
  /** The gateway's domain; false if there is no gateway in front of the CVMs. */
  readonly gateway?: string | false;
  /** Whether anyone may read the containers' logs; absent: leave it as it was. */
  readonly publicLogs?: boolean;
  /** The balance to which each node's wallet is topped up, in wei. */
  readonly fund?: bigint;
  readonly jobBook: boolean;
  /** The account that gets the tokens for voting. */
  readonly governed?: Address;
  /** The multisig that controls a plain timelock. */
  readonly timelock?: Address;
  /** In seconds. */
  readonly timelockDelay?: number;
  /** Whether to run the CVMs on Phala Cloud. */
  readonly phala?: boolean;
  /** The VMMs of the hosts on which to run the CVMs. */
  readonly vmm?: readonly string[];
  /** The backup from which to recover the cluster. */
  readonly recover?: string;
};

/** For `--recover`. */
export type RecoveryOptions = DeployOptions & {
  /** The file with the backup's key. */
  readonly identity?: string;
  /** Confirms a recovery that might be a mistake, such as a second one from the same backup. */
  readonly recoveryNumber?: number;
};

/** For `--phala` and `--vmm`. */
export type ProvisionOptions = DeployOptions & {
  /** Whether `release` means the full image; absent: as before, or else the core. */
  readonly full?: boolean;
  /** Whether the loss of one machine may stop the cluster. */
  readonly shareMachines?: boolean;
  /** The variables of the members' files to clear. */
  readonly unset?: readonly string[];
  /** The root certificate of the members' quotes, as for `verify`. */
  readonly root?: string;
};

/** For `--rehearse`. */
export type RehearsalOptions = DeployOptions & {
  /** Whether a rehearsal also starts simulated machines. */
  readonly machines?: boolean;
};

/** For `--rehearse` with `--phala` or `--vmm`. */
export type ProviderRehearsalOptions = ProvisionOptions &
  RehearsalOptions & {
    /** How many machines the simulated Phala Cloud has. */
    readonly cloudMachines?: number;
    /** Whether it keeps running until it is stopped. */
    readonly keep?: boolean;
    /** A report whose replies take the place of the simulated Phala Cloud. */
    readonly replay?: string;
  };

/** Everything that the command line accepts, before a program is chosen. */
export type ParsedDeployOptions = RecoveryOptions & ProviderRehearsalOptions;
