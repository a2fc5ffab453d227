// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.27;

/// @notice Why a mandate began.
enum MandateReason {
    Genesis,
    NoConfidence,
    HandOver,
    Admit,
    Remove,
    ColdStart
}

/// @notice A wallet's standing. `Genesis`: registered for a genesis that is not complete yet.
/// `Pending`: registered later, and not admitted yet. `Left`: no longer registered. `Revoked` takes
/// precedence over all others.
enum NodeStanding {
    None,
    Genesis,
    Active,
    Pending,
    Left,
    Revoked
}

/// @notice A token's standing. `Unused`: no node is registered with it. `Pending`: its node waits
/// for the genesis, or to be admitted. `Revoked` takes precedence over all others. A void token is
/// `Unused`: see `isVoid`.
enum TokenStanding {
    Unused,
    Pending,
    Active,
    Departing,
    Revoked
}

/// @notice The constructor's settings. Name, symbol and `maxMembers` never change.
struct Configuration {
    /// ERC-721 name and symbol of the tokens.
    string name;
    string symbol;
    /// The account that may mint, revoke and keep the allow-lists.
    address owner;
    /// Address of the KMS root's secp256k1 key.
    address kmsRoot;
    /// How many registrations start mandate 1.
    uint16 genesisSize;
    /// The most members that may be active at once, at most 256.
    uint16 maxMembers;
}

/// @notice The data that a node registers with.
struct NodeRecord {
    /// dstack's instance id.
    bytes20 instanceId;
    /// Ed25519 public key of this boot.
    bytes32 bootKey;
    /// Hash of the quote that binds the boot key.
    bytes32 quoteHash;
    /// URL for clients, at most 256 bytes.
    string endpoint;
    /// `host:port` that members dial, at most 256 bytes.
    string peerEndpoint;
}

/// @notice dstack's proof that a key belongs to an app: the KMS signed the app key, the app key
/// signed the derived key. Public keys are uncompressed, 64 bytes, without the leading 04;
/// signatures are r, s, v with v 0 or 1, as the guest agent emits them.
struct KeyProof {
    bytes derivedPublicKey;
    bytes appPublicKey;
    bytes appSignature;
    bytes kmsSignature;
}

/// @notice A registered node as the views show it.
struct Member {
    uint8 slot;
    uint256 tokenId;
    address wallet;
    bytes20 instanceId;
    /// Zero for a member that the last cold start did not name, and all ones if it excused it.
    bytes32 bootKey;
    bytes32 quoteHash;
    bool revoked;
    bool departing;
    string endpoint;
    string peerEndpoint;
}

/// @notice The cluster at one block.
struct ClusterView {
    /// 0: registrations are being collected, for the first genesis or after a recovery.
    uint64 mandate;
    /// Slot of the leader; means nothing in mandate 0.
    uint8 leader;
    /// Mandate of the last cold start, 0 if there was none. The genesis after a recovery is one.
    uint64 coldMandate;
    uint16 genesisSize;
    /// The beginnings, oldest first: the genesis, then each cold start. A recovery empties them.
    bytes32[] beginnings;
    /// Active members, ascending by slot.
    Member[] members;
}

/// @notice A wallet's own standing.
struct NodeView {
    NodeStanding standing;
    /// Valid only for a registered node.
    uint8 slot;
    /// The token it is, or was last, registered with; 0 if none.
    uint256 tokenId;
}

/// @notice The facts in a token's metadata.
struct TokenView {
    /// The node's name as it was minted: up to 64 arbitrary bytes.
    string name;
    TokenStanding standing;
    /// Whether a node is registered with the token.
    bool locked;
    /// Valid only for a locked token.
    uint8 slot;
}

/// @notice The message that members sign once they have applied the log up to a checkpoint.
struct Checkpoint {
    /// Identifies the log: the contract's newest beginning. If that cold start had no result and
    /// the log began earlier, it is sha256(newest beginning, the log's own beginning).
    bytes32 beginning;
    /// Index of the last log entry covered: the size of the Merkle tree.
    uint64 index;
    /// RFC 9162 tree head over the entry hashes.
    bytes32 logRoot;
    bytes32 stateHash;
}

/// @notice The latest checkpoint that a quorum vouched for on-chain.
struct Anchor {
    bytes32 beginning;
    uint64 index;
    /// Block in which it was anchored.
    uint64 blockNumber;
    bytes32 logRoot;
    bytes32 stateHash;
}
