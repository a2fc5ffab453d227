// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {IRoster} from "./interfaces/IRoster.sol";
import {
    ClusterView,
    Configuration,
    Member,
    NodeStanding,
    NodeView,
    MandateReason
} from "./interfaces/MembershipTypes.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";
import {NodeAccess} from "./NodeAccess.sol";

/// @title The roster's storage and views
abstract contract RosterState is NodeAccess, IRoster {
    using SlotBitmap for uint256;

    /// @dev One storage slot: 8 + 8 + 2 + 2 + 2 + 1 + 1 bytes. Counts reach 256, so they need two
    /// bytes.
    struct Cluster {
        uint64 mandate;
        uint64 coldMandate;
        uint16 memberCount;
        uint16 genesisSize;
        uint16 maxMembers;
        uint8 leader;
        uint8 nextSlot;
    }

    /// @dev A registered node. The first slot: 20 + 8 + 1 bytes.
    struct Seat {
        address wallet;
        uint64 tokenId;
        bool departing;
        bytes32 bootKey;
        bytes32 quoteHash;
        bytes20 instanceId;
        string endpoint;
        string peerEndpoint;
    }

    uint256 internal constant SLOT_COUNT = 256;

    Cluster internal _cluster;
    /// @dev These two sets are disjoint. A slot in neither is free.
    uint256 internal _activeSlots;
    uint256 internal _pendingSlots;
    /// @dev A subset of the active slots.
    uint256 internal _revokedSlots;
    mapping(uint8 slot => Seat) internal _seats;
    /// @dev Grows by one with the genesis and with each cold start.
    bytes32[] internal _beginnings;

    constructor(Configuration memory configuration) {
        uint16 genesisSize = configuration.genesisSize;
        uint16 maxMembers_ = configuration.maxMembers;
        require(
            genesisSize != 0 && genesisSize <= maxMembers_ && maxMembers_ <= SLOT_COUNT,
            InvalidSizes(genesisSize, maxMembers_)
        );

        _cluster.genesisSize = genesisSize;
        _cluster.maxMembers = maxMembers_;
        emit SizesSet(genesisSize, maxMembers_);
    }

    /// @inheritdoc IRoster
    function cluster() external view returns (ClusterView memory) {
        Cluster memory current = _cluster;
        return ClusterView({
            mandate: current.mandate,
            leader: current.leader,
            coldMandate: current.coldMandate,
            genesisSize: current.genesisSize,
            beginnings: _beginnings,
            members: _membersIn(_activeSlots)
        });
    }

    /// @inheritdoc IRoster
    function pending() external view returns (Member[] memory) {
        return _membersIn(_pendingSlots);
    }

    /// @inheritdoc IRoster
    function nodeOf(address wallet) external view returns (NodeView memory node) {
        Wallet storage known = _wallets[wallet];
        node.tokenId = known.tokenId;
        if (known.seat != 0) node.slot = _slotOf(known.seat);

        if (_tokens[known.tokenId].revoked) node.standing = NodeStanding.Revoked;
        else if (known.tokenId == 0) node.standing = NodeStanding.None;
        else if (known.seat == 0) node.standing = NodeStanding.Left;
        else if (_pendingSlots.contains(node.slot)) node.standing = NodeStanding.Pending;
        else if (_cluster.mandate == 0) node.standing = NodeStanding.Genesis;
        else node.standing = NodeStanding.Active;
    }

    /// @inheritdoc IRoster
    function mandate() external view returns (uint64) {
        return _cluster.mandate;
    }

    /// @inheritdoc IRoster
    function maxMembers() external view returns (uint256) {
        return _cluster.maxMembers;
    }

    /// @inheritdoc IRoster
    function quorum() public view returns (uint256) {
        return _cluster.memberCount / 2 + 1;
    }

    /// @dev Every mandate starts here.
    function _startMandate(uint8 leader, MandateReason reason) internal returns (uint64 started) {
        // Unchecked: there will never be 2^64 mandates.
        unchecked {
            started = _cluster.mandate + 1;
        }
        _cluster.mandate = started;
        _cluster.leader = leader;
        emit MandateStarted(started, leader, reason);
    }

    /// @dev Records a beginning: the hash of the former one, the mandate and the roster's boot
    /// keys. The mandate tells apart two cold starts with the same boots.
    function _begin(bytes32 former, uint64 mandate_) internal {
        uint256 slots = _activeSlots;
        bytes32[] memory bootKeys = new bytes32[](_cluster.memberCount);
        for (uint256 i = 0; i < bootKeys.length; ++i) {
            bootKeys[i] = _seats[slots.lowest()].bootKey;
            slots = slots.withoutLowest();
        }
        // encodePacked: replicas hash the same bytes. All parts but the last have fixed lengths.
        _beginnings.push(sha256(abi.encodePacked(former, mandate_, bootKeys)));
    }

    function _requireRegistered(address wallet) internal view returns (uint8 slot) {
        uint16 seat = _wallets[wallet].seat;
        require(seat != 0, NotRegistered(wallet));
        return _slotOf(seat);
    }

    /// @dev The cast is safe: a seat is a slot plus 1.
    function _slotOf(uint16 seat) internal pure returns (uint8) {
        return uint8(seat - 1);
    }

    /// @dev Whether the node in this slot is an active member of a mandate.
    function _isSeated(uint8 slot) internal view returns (bool) {
        return _cluster.mandate != 0 && _activeSlots.contains(slot);
    }

    function _membersIn(uint256 slots) private view returns (Member[] memory members) {
        members = new Member[](slots.count());
        for (uint256 i = 0; i < members.length; ++i) {
            uint8 slot = slots.lowest();
            slots = slots.withoutLowest();
            Seat storage seat = _seats[slot];
            members[i] = Member({
                slot: slot,
                tokenId: seat.tokenId,
                wallet: seat.wallet,
                instanceId: seat.instanceId,
                bootKey: seat.bootKey,
                quoteHash: seat.quoteHash,
                revoked: _revokedSlots.contains(slot),
                departing: seat.departing,
                endpoint: seat.endpoint,
                peerEndpoint: seat.peerEndpoint
            });
        }
    }
}
