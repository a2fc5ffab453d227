// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {KeyProof, NodeRecord, MandateReason} from "./MembershipTypes.sol";

/// @title Registration, departure and revocation of nodes
interface IRoster {
    /// @notice The contract was deployed with these sizes, or a recovery set `genesisSize`.
    event SizesSet(uint16 genesisSize, uint16 maxMembers);
    /// @notice A mandate began. This is the event that nodes follow.
    event MandateStarted(uint64 indexed mandate, uint8 indexed leader, MandateReason reason);
    /// @notice A node registered: as a genesis member in mandate 0, else as a pending one.
    event NodeRegistered(
        uint64 indexed mandate,
        uint8 indexed slot,
        uint256 indexed tokenId,
        address wallet,
        NodeRecord record
    );
    /// @notice A node that is not active yet registered a new boot.
    event NodeReregistered(
        uint64 indexed mandate, uint8 indexed slot, bytes32 bootKey, bytes32 quoteHash
    );
    /// @notice A node restarted. The event only makes that public.
    event BootAnnounced(
        uint64 indexed mandate,
        uint8 indexed slot,
        address indexed wallet,
        bytes32 bootKey,
        bytes32 quoteHash
    );
    /// @notice The node's URL for clients changed.
    event EndpointUpdated(uint64 indexed mandate, uint8 indexed slot, string endpoint);
    /// @notice The node's address for members changed.
    event PeerEndpointUpdated(uint64 indexed mandate, uint8 indexed slot, string peerEndpoint);
    /// @notice An active member was marked for removal, by itself, its token's holder or a quorum.
    event NodeDeparting(uint64 indexed mandate, uint8 indexed slot, uint256 indexed tokenId);
    /// @notice A node that was not active yet is no longer registered.
    event NodeDropped(uint64 indexed mandate, uint8 indexed slot, uint256 indexed tokenId);
    /// @notice The token is revoked for good. So are the wallet and the instance that last
    /// registered with it. `wallet` is the one that is registered now, or zero.
    event NodeRevoked(uint64 indexed mandate, uint256 indexed tokenId, address indexed wallet);

    /// @notice The wallet is not registered.
    error NotRegistered(address wallet);
    /// @notice The token is for another wallet's node.
    error NotNodeWallet(uint256 tokenId, address caller, address expected);
    /// @notice The wallet is registered already.
    error WalletInUse(address wallet);
    /// @notice The token that the wallet was last registered with is revoked.
    error WalletRevoked(address wallet);
    /// @notice The wallet was registered before a recovery. The node needs a new disk.
    error WalletAbandoned(address wallet);
    /// @notice The instance id must not be zero.
    error ZeroInstanceId();
    /// @notice The boot key, an Ed25519 public key, must not be zero.
    error ZeroBootKey();
    /// @notice The boot key with all bits set is reserved for excused members.
    error ReservedBootKey();
    /// @notice All 256 slots are taken by active and pending nodes.
    error NoFreeSlot();
    /// @notice Only a cold start changes an active member's boot key.
    error AlreadyActive(uint8 slot);
    /// @notice The member is already marked for removal.
    error AlreadyDeparting(uint8 slot);
    /// @notice No node is registered with the token.
    error TokenNotInUse(uint256 tokenId);
    /// @notice Needed: 1 <= genesisSize <= maxMembers <= 256.
    error InvalidSizes(uint256 genesisSize, uint256 maxMembers);

    /// @notice Registers the caller's node with a token that names the caller, and makes it a
    /// genesis member or a pending one. The registration that completes the genesis starts mandate
    /// 1.
    /// @param proof shows that the app's key, signed by the KMS root, signed the caller's key for
    /// the purpose `cluster-node:` + the record's instance id
    function register(uint256 tokenId, NodeRecord calldata record, KeyProof calldata proof)
        external;

    /// @notice Sets the URL at which clients reach the caller's node, which must be registered.
    function update(string calldata endpoint) external;

    /// @notice Sets the address at which members reach the caller's node, which must be registered.
    function updatePeerEndpoint(string calldata peerEndpoint) external;

    /// @notice Replaces the caller's boot key after a restart. Only pending nodes, and genesis
    /// members before a genesis, may call it: no log names their boot keys yet.
    function reregister(bytes32 bootKey, bytes32 quoteHash) external;

    /// @notice Announces a restart of the caller's node, which must be registered.
    function announceBoot(bytes32 bootKey, bytes32 quoteHash) external;

    /// @notice Asks for the caller's node to be removed. A node that is not active goes at once, an
    /// active one when the leader removes it.
    function leave() external;

    /// @notice Like `leave`, for a node that can no longer call it. Only the token's holder may
    /// call this.
    function retire(uint256 tokenId) external;

    /// @notice Revokes a token and its node for good. Only the owner may call it. A node that is
    /// not active is dropped at once. An active member stays in the roster until the leader removes
    /// it, so mandate, leader and quorum do not change. But it cannot vote, certify or become
    /// leader, and as the leader it can only hand over. If a revoked leader stays silent and no
    /// quorum of live, unrevoked members is left, the cluster stops for good.
    function revoke(uint256 tokenId) external;
}
