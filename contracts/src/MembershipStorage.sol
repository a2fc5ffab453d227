// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {EnumerableSet} from "@openzeppelin/contracts/utils/structs/EnumerableSet.sol";
import {PrivateGrant} from "./interfaces/IPrivateGrants.sol";
import {Recovery} from "./interfaces/IRecoveries.sol";
import {Anchor} from "./interfaces/MembershipTypes.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";

/// @title The state that the membership contract shares with `MembershipViews`
/// @dev This must be the first base of both contracts, so that both use the same storage slots.
abstract contract MembershipStorage {
    using SlotBitmap for uint256;

    /// @dev One storage slot: 8 + 8 + 2 + 2 + 2 + 1 + 1 + 5 + 1 + 1 + 1 bytes. Counts reach 256,
    /// so they need two bytes.
    struct Cluster {
        uint64 mandate;
        uint64 coldMandate;
        uint16 memberCount;
        uint16 genesisSize;
        uint16 maxMembers;
        uint8 leader;
        uint8 nextSlot;
        /// The time at which the allowance of cold starts is full again.
        uint40 coldStartsRefilledAt;
        /// False if `_permit.absentSlots` is used up or empty. It saves a cold start two slots.
        bool hasPermit;
        uint8 recoveryCount;
        /// A cold start sets this, and the next anchor clears it.
        bool mayChangeLog;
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

    /// @dev One storage slot.
    struct Token {
        address nodeWallet;
        /// The slot of the token's node plus 1, or 0 if no node is registered with it.
        uint16 seat;
        bool revoked;
        /// Grows with each registration and each new holder.
        uint64 generation;
    }

    /// @dev One storage slot. All fields but `seat` describe the wallet's current or last
    /// registration. The wallet counts as revoked if that token is.
    struct Wallet {
        uint64 tokenId;
        uint16 seat;
        uint8 slot;
        uint64 tokenGeneration;
    }

    /// @dev Like `Wallet`, for an instance.
    struct Instance {
        uint64 tokenId;
        uint16 seat;
    }

    /// @dev A permit for a cold start without some members.
    struct Permit {
        /// The active members among `wallets`.
        uint256 absentSlots;
        uint64 expiry;
        uint16 walletCount;
        /// Everyone whom the permit names. Neither a removal nor a cold start changes this list.
        /// It is not an array, so that replacing a long list costs no more than a short one.
        mapping(uint256 position => address) wallets;
    }

    /// @dev One storage slot: 20 + 4 + 4 bytes.
    struct App {
        address id;
        /// The KMS derives the app's keys for this epoch.
        uint32 epoch;
        /// Keys of earlier epochs are refused.
        uint32 oldestEpoch;
    }

    /// @dev The active members at the time of a recovery.
    struct FormerRoster {
        uint256 slots;
        uint256 revokedSlots;
        mapping(uint8 slot => address) wallets;
    }

    uint64 internal _lastTokenId;
    /// @dev These two repeat fields of the newest recovery, and are 0 if there is none.
    uint64 internal _lastVoidTokenId;
    uint64 internal _abandonedMandate;
    mapping(uint256 tokenId => Token) internal _tokens;
    mapping(uint256 tokenId => string) internal _nodeNames;
    mapping(address wallet => Wallet) internal _wallets;
    mapping(bytes20 instanceId => Instance) internal _instances;

    Cluster internal _cluster;
    /// @dev These two sets are disjoint. A slot in neither is free.
    uint256 internal _activeSlots;
    uint256 internal _pendingSlots;
    /// @dev A subset of the active slots.
    uint256 internal _revokedSlots;
    /// @dev A free slot may still have the record of a node from before a recovery.
    mapping(uint8 slot => Seat) internal _seats;
    /// @dev Grows by one with the genesis and with each cold start. A recovery starts a new list.
    mapping(uint256 recoveryCount => bytes32[]) internal _beginningsAfter;
    /// @dev Keyed by mandate, so that no vote can count in another one.
    mapping(uint64 mandate => uint256 bitmap) internal _voters;
    Anchor internal _anchor;
    Permit internal _permit;
    address internal _guardian;

    /// @dev How often the source of the members' shared secrets has changed.
    uint64 internal _kmsGeneration;
    App internal _app;
    /// @dev Oldest first. Never empty, and without zero or repeats.
    address[] internal _kmsRoots;

    EnumerableSet.Bytes32Set internal _composeHashes;
    EnumerableSet.Bytes32Set internal _deviceIds;
    EnumerableSet.Bytes32Set internal _osImages;
    bool internal _allowAnyDevice;
    bool internal _requireTcbUpToDate;
    bool internal _allowAnyTeeVariant;

    uint64 internal _creationBlock;

    /// @dev Only grows, and has no repeats.
    PrivateGrant[] internal _privateGrants;
    mapping(address appId => mapping(bytes32 composeHash => bool)) internal _isGrantRecorded;

    mapping(uint256 number => Recovery) internal _recoveries;
    mapping(uint256 number => FormerRoster) internal _formerRosters;

    /// @dev The beginnings that no recovery has abandoned.
    function _beginnings() internal view returns (bytes32[] storage) {
        return _beginningsAfter[_cluster.recoveryCount];
    }

    /// @dev The mandate alone does not show this, because it is 0 again after a recovery.
    function _hasEverStarted() internal view returns (bool) {
        return _cluster.mandate != 0 || _cluster.recoveryCount != 0;
    }

    /// @dev A registration reads the count anyway, so checking it first saves a storage slot.
    function _isVoid(uint256 tokenId) internal view returns (bool) {
        return tokenId != 0 && _cluster.recoveryCount != 0 && tokenId <= _lastVoidTokenId;
    }

    function _quorum() internal view returns (uint256) {
        // Unchecked: there are at most 256 members.
        unchecked {
            return _cluster.memberCount / 2 + 1;
        }
    }

    /// @dev Whether the node in this slot is an active member of a mandate.
    function _isSeated(uint8 slot) internal view returns (bool) {
        return _cluster.mandate != 0 && _activeSlots.contains(slot);
    }

    /// @dev Whether this wallet is an active member of a mandate.
    function _isMember(Wallet storage wallet) internal view returns (bool) {
        return wallet.seat != 0 && _isSeated(wallet.slot);
    }

    /// @dev The active members that a cold start may excuse now.
    function _permittedSlots() internal view returns (uint256) {
        return _cluster.hasPermit && block.timestamp < _permit.expiry ? _permit.absentSlots : 0;
    }

    /// @dev Searches from the newest beginning, which nearly always matches.
    function _isBeginning(bytes32 beginning) internal view returns (bool) {
        bytes32[] storage beginnings = _beginnings();
        for (uint256 i = beginnings.length; i != 0; --i) {
            if (beginnings[i - 1] == beginning) return true;
        }
        return false;
    }

    /// @return position The number of roots if `root` is not among them.
    function _findKmsRoot(address root) internal view returns (uint256 position) {
        for (; position < _kmsRoots.length; ++position) {
            if (_kmsRoots[position] == root) break;
        }
    }

    /// @dev The cast is safe: a seat is a slot plus 1.
    function _slotOf(uint16 seat) internal pure returns (uint8) {
        return uint8(seat - 1);
    }
}
