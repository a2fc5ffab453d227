/** What an audit finds out about a cluster: whom its users still have to trust. `verify --json` prints these types. */
import type { Address, Bytes32 } from "../../deploymentState/deployment.ts";

/** A fact that could not be found out, with the reason. */
export type Unknown = { readonly unknown: string };

export type Audit = {
  /** null for the local cluster, whose quotes are simulated. */
  readonly facts: Facts | null;
  /** The facts in words, as rows of a topic and a text. */
  readonly summary: readonly (readonly [Topic, string])[];
  readonly warnings: readonly Warning[];
};

export type Topic =
  | "simulator"
  | "members"
  | "contract"
  | "release"
  | "source"
  | "services"
  | "compose hash"
  | "OS image"
  | "machines"
  | "KMS root"
  | "owner"
  | "rollback"
  | "guardian"
  | "RPC"
  | "public routes"
  | "sites"
  | "chain grace"
  | "apps' OS"
  | "permissions"
  | "private grants"
  | "values"
  | "backups"
  | "anchor";

export type Warning = {
  readonly topic: Topic;
  readonly found: string;
  readonly remedy: string;
  /** Set if a host or a stranger can read or lose data. Such a cluster fails verification, even without `--strict`. */
  readonly isFatal?: boolean;
};

export type Facts = {
  readonly members: readonly MeasuredMember[];
  /** The names of the members without a usable quote. */
  readonly otherMembers: readonly string[];
  /** One for each compose hash that a member runs. */
  readonly files: readonly MeasuredFile[];
  /** What the members report about the store. null if the measured files decide it, or no member responds. */
  readonly arePermissionsOn: boolean | null;
  readonly contract: ContractFacts | Unknown;
  readonly anchor: { readonly index: number; readonly ageMs: number } | Unknown | null;
};

/** A member, as its quote describes it. */
export type MeasuredMember = {
  readonly name: string;
  readonly endpoint: string;
  readonly composeHash: Bytes32;
  /** null if the machine did not measure its OS image. */
  readonly osImageHash: Bytes32 | null;
  readonly deviceId: Bytes32;
  readonly kmsRoot: string;
};

export type MeasuredFile = {
  readonly composeHash: Bytes32;
  /** The names of the members that run it. */
  readonly members: readonly string[];
  readonly content: FileFacts | Unknown;
  /** Set if none of these members has served it. */
  readonly isWithheld?: true;
};

export type FileFacts = {
  readonly release: ReleaseMatch | Unknown;
  /** The CA key of the only KMS from which it takes keys; absent if it pins none. */
  readonly kmsCaKey?: string;
  /** The services beside the node. */
  readonly services: readonly { readonly name: string; readonly image: string }[];
  readonly settings: Settings;
};

export type ReleaseMatch = {
  readonly version: string;
  /** The name of the project, if the release was made in a service's folder. */
  readonly service?: string;
  readonly gitCommit: string;
  /** The command that rebuilds it; null if `release` did not build its image. */
  readonly reproduce: string | null;
  /** The fields of app-compose.json that differ from the release; none if the file matches it. */
  readonly changedFields: readonly string[];
};

/** The settings that decide whom the nodes trust. None contains a password or an API key. */
export type Settings = {
  /** If true, permissions are on, and cannot be turned off. */
  readonly hasRootPassword: boolean;
  readonly hasClientAuthority: boolean;
  /** The routes that anyone may call, also through the gateway's TLS. */
  readonly publicRoutes: readonly string[];
  readonly sites: readonly string[];
  readonly hasPublicLogs: boolean;
  readonly backupRecipients: readonly string[];
  readonly hasAnchors: boolean;
  readonly rpcHosts: readonly string[];
  readonly rpcQuorum: number;
  /** How long a member serves apps without the chain, and so how long its host can hide a revocation from it. */
  readonly chainGraceMs: number;
  /** Whether an app is refused unless the hardware has measured the same OS as for a member. */
  readonly refusesAppOsMismatch: boolean;
  /** The variables whose values weaken the cluster's guarantees. */
  readonly weakValues: Readonly<Record<string, string>>;
};

export type ContractFacts = {
  readonly owner: Controller;
  readonly pendingOwner: Controller | null;
  /** Set if the owner can declare a recovery, as it can from revision 3 of the contract on. */
  readonly canRecover?: true;
  /** How the hosts of all members can replace an anchor. It is absent from revision 4 of the contract on. */
  readonly anchorGap?: "race" | "any-fork";
  readonly guardian: Address | null;
  readonly allowsAnyDevice: boolean;
  /** The length of the contract's list of OS images. With 0, any image is allowed. */
  readonly osImageCount: number;
  /** The listed images that a member runs, that are known production images, or that the caller trusts. */
  readonly knownOsImages: readonly Bytes32[];
  /** The remaining listed images. A contract before revision 3 cannot list them, so only the known weak ones are found. */
  readonly otherOsImages: readonly Bytes32[];
  /** dstack's KMS contract, with its present CA key if it publishes one. */
  readonly kms: { readonly address: Address; readonly caKey?: string } | Unknown;
  readonly kmsRoots: readonly KmsRoot[];
  /** The allowed compose hashes that were found. */
  readonly composeHashes: readonly Bytes32[];
  /** False if the contract cannot list them. */
  readonly hasAllComposeHashes: boolean;
};

export type Controller =
  /** `nobody` is the zero address. */
  | { readonly kind: "nobody" | "account" | "contract"; readonly address: Address }
  | {
      readonly kind: "timelock";
      readonly address: Address;
      /** As the contract itself reports it. */
      readonly delaySeconds: number;
      /** Set if it has the code that `deploy --timelock` creates. Other code is not checked. */
      readonly hasKnownCode?: true;
    };

export type KmsRoot = {
  readonly address: Address;
  /** What the KMS contract says about this root. */
  readonly standing: "current" | "earlier" | "announced" | "foreign" | "unknown";
};
