/** The reports of a node about itself, the other members and its health. */
import type { Election } from "../../consensus/message.ts";
import type { BootKey, MemberId } from "../../consensus/state/ids.ts";
import type { LastBackup } from "../../stateMachine/backup/lastBackup.ts";
import type { PeerTraffic } from "../ports.ts";
import type { Deadline } from "../report/deadlines.ts";
import type { Outage } from "../report/dependencies.ts";
import type { OsMismatch } from "../report/osMismatch.ts";

export type Role = "leader" | "follower" | "recovering" | "pending" | "unregistered";

/** null means not known yet, unless stated otherwise. */
export type NodeStatus = {
  readonly node: {
    /** The name of its token, such as "node2". null while the contract does not list this node. */
    readonly name: string | null;
    /** Decimal. null while the contract does not list this node. */
    readonly tokenId: string | null;
    readonly slot: number | null;
    /** null until the guest agent has responded. */
    readonly wallet: MemberId | null;
    readonly instanceId: string | null;
    /** The app epoch of the wallet. It is absent until the contract has been read. */
    readonly appEpoch?: number;
    readonly bootKey: BootKey;
    /** Also null until the guest agent has responded, if the endpoint contains one of the node's ids. */
    readonly endpoint: string | null;
    readonly version: string;
  };
  readonly role: Role;
  /** The term of the serving leader, or else the newest term that this node has promised; 0 if there is none. */
  readonly term: number | null;
  /** The contract's mandate, as this node reads it; 0 if there is none yet. */
  readonly mandate: number | null;
  /** The serving leader. `mandate` is the one in which it leads. */
  readonly leader: {
    readonly name: string;
    readonly slot: number;
    readonly wallet: MemberId;
    readonly endpoint: string;
    readonly mandate: number;
    /** false while the leader serves on the members' votes alone, and the contract does not name it yet. */
    readonly recorded: boolean;
  } | null;
  /** Present while the contract has not recorded the leader. */
  readonly unrecorded?: Unrecorded;
  /** Present while this node's log shows members as suspended. */
  readonly suspended?: readonly SuspendedMember[];
  /** Present at a leader that commits writes on its own machine alone, although the cluster has another. */
  readonly writesOnOneMachine?: true;
  /** The contract's newest recovery, with the revision and the time of its backup. */
  readonly recovery?: {
    readonly number: number;
    /** Whether this member has the recovered state. Until then it serves no client. */
    readonly isComplete: boolean;
    readonly revision: number;
    readonly backupTimeMs: number;
  };
  readonly members: number | null;
  readonly quorum: number | null;
  readonly lastIndex: number | null;
  /**
   * Known only once this boot has rejoined: a previous boot may have known of more committed entries than are on the
   * disk.
   */
  readonly commitIndex: number | null;
  readonly appliedIndex: number | null;
  /**
   * How many entries this node lacks, compared with the highest commit index that other members last reported; null if
   * no member has reported.
   */
  readonly lagEntries: number | null;
  /** The newest checkpoint that a quorum signed, as far as this node knows. */
  readonly checkpoint: { readonly index: number; readonly beginning: string } | null;
  /** The newest checkpoint in the contract. */
  readonly anchor: { readonly index: number } | null;
  readonly chain: {
    readonly id: number | null;
    readonly contract: string | null;
    readonly block: number | null;
    readonly ageMs: number | null;
    /** Set while the node runs on the view that it had stored, because it has not reached the chain since it started. */
    readonly stored?: true;
    /** RPC endpoints, such as "rpc 2 (host:port)", that differed from a quorum at the last read. */
    readonly disagreeing: readonly string[];
    /** `CHAIN_GRACE_MS`; absent until the member has started. */
    readonly graceMs?: number;
    /** Why the last read failed, if it did. */
    readonly problem?: string;
  };
  /**
   * The root certificate that this node checks quotes against. With any root other than Intel's, quotes are simulated.
   */
  readonly attestationRoot: "intel" | "other" | null;
  readonly backup: {
    /** The last complete backup. */
    readonly last: LastBackup | null;
    /** The newest backup, if it is incomplete. */
    readonly incomplete: LastBackup | null;
    /** What this member could not delete after the last scheduled backup; null if nothing. */
    readonly pruneFailure: string | null;
    /** The cron expression of scheduled backups; null if there are none. */
    readonly schedule: string | null;
    /** Why this member's last scheduled attempt failed; null if it did not. */
    readonly failure: string | null;
  };
  readonly uptimeMs: number;
  /** The external dependencies that are unreachable, if there are any. */
  readonly away?: readonly Outage[];
  /** The grace periods that are running out, if there are any. */
  readonly deadlines?: readonly Deadline[];
  /** The apps whose measured OS matched no member's at a sign-in here in the last hour, if there are any. */
  readonly osMismatches?: readonly OsMismatch[];
  /** The variables for which the store has a value of its own; absent until the node has rejoined. */
  readonly overridden?: readonly string[];
  /** The number of values that this disk lacks and that no member has supplied, if there are any. */
  readonly missingValues?: number;
  /** The reason why the node waits, if it does. */
  readonly waitingFor?: string;
  /** Why this node's transactions fail or wait, or soon will for lack of funds. */
  readonly transactions?: string;
  /** Why the other members would not accept this boot's proof, if so. */
  readonly attestation?: string;
};

export type Unrecorded = {
  /** In ISO 8601, by this node's clock. */
  readonly since: string;
  readonly reason: string;
  /** The certificates that lead from the contract's mandate to the leader's, oldest first. */
  readonly elections: readonly Election[];
};

/** A member that was silent, and counts towards no quorum until it has rejoined. */
export type SuspendedMember = {
  readonly name: string;
  readonly wallet: MemberId;
  readonly endpoint: string;
  /** One sentence for the operator, with the remedy. */
  readonly message: string;
};

export type MemberStatus = {
  /** The name of its token, such as "node2"; "token-2" if the token has no usable name. */
  readonly name: string;
  readonly slot: number;
  readonly tokenId: string;
  readonly wallet: MemberId;
  readonly instanceId: string;
  readonly endpoint: string;
  /** The boot that currently represents the member. It is taken from the log if the log names one. */
  readonly bootKey: BootKey;
  /** null if the member has not reported a role yet. */
  readonly role: Role | null;
  /** null if this node has not heard from the member since it started. */
  readonly lastHeardMs: number | null;
  readonly lagEntries: number | null;
  /** This node's own verdict on that boot. "unverified" means that it never presented a proof here. */
  readonly attestation: "verified" | "refused" | "unverified" | "self";
  /** The reasons for the verdict, if there is one. */
  readonly attested?: Attested | { readonly reason: string; readonly agoMs: number };
};

/** From the verified quote. Hex is lower-case without 0x, 32 bytes each. */
export type Attested = {
  readonly composeHash: string;
  /** null if the machine did not measure it. */
  readonly osImageHash: string | null;
  /** SHA-256 of the platform's PPID. */
  readonly deviceId: string;
  /** Intel's status for the platform's security updates. */
  readonly tcbStatus: string;
  /** Time since it was last verified. */
  readonly agoMs: number;
};

/** The state of this node's channel to another member. See `PeerTraffic`. */
export type PeerLink = Pick<MemberStatus, "name" | "wallet"> &
  Pick<PeerTraffic, "connected" | "roundTripMs" | "lastHeardMs">;

export type PeerStatus = Pick<MemberStatus, "name" | "slot" | "wallet" | "endpoint"> & PeerTraffic;

export type Health =
  | { readonly ok: true }
  /** `isReady` is set if the node serves requests all the same. */
  | {
      readonly ok: false;
      readonly reason: string;
      readonly condition?: HealthCondition;
      readonly waitingFor?: string;
      readonly isReady?: true;
    };

/** Why a node is unhealthy, for programs. */
export type HealthCondition =
  | "starting"
  | "snapshot"
  | "stopping"
  | "disk"
  | "rollback"
  | "notMember"
  | "noLeader"
  | "recovering"
  | "restoring"
  | "chain"
  | "daemon";

/** The identifiers and the term that go into the header of etcd's responses. */
export type NodePosition = {
  readonly contract: string | null;
  readonly wallet: MemberId | null;
  readonly term: number | null;
};
