// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IERC721Errors} from "@openzeppelin/contracts/interfaces/draft-IERC6093.sol";
import {IERC5267} from "@openzeppelin/contracts/interfaces/IERC5267.sol";
import {CheckpointViews} from "./CheckpointViews.sol";
import {IERC5192} from "./interfaces/IERC5192.sol";
import {IMembershipViews} from "./interfaces/IMembershipViews.sol";
import {PrivateGrant} from "./interfaces/IPrivateGrants.sol";
import {FormerMember, IRecoveries, Recovery} from "./interfaces/IRecoveries.sol";
import {
    ClusterView,
    Member,
    NodeStanding,
    NodeView,
    TokenStanding,
    TokenView
} from "./interfaces/MembershipTypes.sol";
import {KmsViews} from "./KmsViews.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";
import {TypedData} from "./libraries/TypedData.sol";
import {RegistrationChecks} from "./RegistrationChecks.sol";

/// @title Read-only functions for which the membership contract has no room
/// @notice The membership contract creates this contract, and runs its code on its own storage
/// inside a static call. Called at its own address, it describes an empty cluster.
contract MembershipViews is KmsViews, RegistrationChecks, CheckpointViews, IMembershipViews {
    using SlotBitmap for uint256;

    /// @inheritdoc IMembershipViews
    function cluster() external view returns (ClusterView memory) {
        return ClusterView({
            mandate: _cluster.mandate,
            leader: _cluster.leader,
            coldMandate: _cluster.coldMandate,
            genesisSize: _cluster.genesisSize,
            beginnings: _beginnings(),
            members: _membersIn(_activeSlots)
        });
    }

    /// @inheritdoc IMembershipViews
    function pending() external view returns (Member[] memory) {
        return _membersIn(_pendingSlots);
    }

    /// @inheritdoc IMembershipViews
    function nodeOf(address wallet) external view returns (NodeView memory node) {
        Wallet storage known = _wallets[wallet];
        node.tokenId = known.tokenId;
        if (known.seat != 0) node.slot = known.slot;

        if (_tokens[known.tokenId].revoked) node.standing = NodeStanding.Revoked;
        else if (known.tokenId == 0) node.standing = NodeStanding.None;
        else if (known.seat == 0) node.standing = NodeStanding.Left;
        else if (_pendingSlots.contains(node.slot)) node.standing = NodeStanding.Pending;
        else if (_cluster.mandate == 0) node.standing = NodeStanding.Genesis;
        else node.standing = NodeStanding.Active;
    }

    /// @inheritdoc IMembershipViews
    function mandate() external view returns (uint64) {
        return _cluster.mandate;
    }

    /// @inheritdoc IMembershipViews
    function quorum() external view returns (uint256) {
        return _quorum();
    }

    /// @inheritdoc IMembershipViews
    function maxMembers() external view returns (uint256) {
        return _cluster.maxMembers;
    }

    /// @inheritdoc IMembershipViews
    function votersOf(uint64 mandate_) external view returns (uint256 bitmap) {
        return _voters[mandate_];
    }

    /// @inheritdoc IMembershipViews
    function coldStartPermit() external view returns (uint256 absentSlots) {
        return _permittedSlots();
    }

    /// @inheritdoc IMembershipViews
    function excusedFormerMembers() external view returns (address[] memory wallets) {
        if (block.timestamp >= _permit.expiry) return wallets;
        address[] memory former = new address[](_permit.walletCount);
        uint256 count = 0;
        for (uint256 i = 0; i < former.length; ++i) {
            address wallet = _permit.wallets[i];
            if (!_isMember(_wallets[wallet])) former[count++] = wallet;
        }
        wallets = new address[](count);
        for (uint256 i = 0; i < count; ++i) {
            wallets[i] = former[i];
        }
    }

    /// @inheritdoc IMembershipViews
    function guardian() external view returns (address) {
        return _guardian;
    }

    /// @inheritdoc IMembershipViews
    function privateGrants() external view returns (PrivateGrant[] memory) {
        return _privateGrants;
    }

    /// @inheritdoc IMembershipViews
    function isGrantRecorded(address app, bytes32 composeHash) external view returns (bool) {
        return _isGrantRecorded[app][composeHash];
    }

    /// @inheritdoc IMembershipViews
    function recoveries() external view returns (Recovery[] memory all) {
        all = new Recovery[](_cluster.recoveryCount);
        for (uint256 i = 0; i < all.length; ++i) {
            all[i] = _recoveries[i + 1];
        }
    }

    /// @inheritdoc IMembershipViews
    function abandonedCluster(uint64 number)
        external
        view
        returns (bytes32[] memory beginnings, FormerMember[] memory members)
    {
        require(
            number != 0 && number <= _cluster.recoveryCount, IRecoveries.UnknownRecovery(number)
        );
        beginnings = _beginningsAfter[uint256(number) - 1];
        FormerRoster storage former = _formerRosters[number];
        uint256 slots = former.slots;
        members = new FormerMember[](slots.count());
        for (uint256 i = 0; i < members.length; ++i) {
            uint8 slot = slots.lowest();
            slots = slots.withoutLowest();
            members[i] =
                FormerMember(slot, former.wallets[slot], former.revokedSlots.contains(slot));
        }
    }

    /// @inheritdoc IMembershipViews
    function creationBlock() external view returns (uint64) {
        return _creationBlock;
    }

    /// @inheritdoc IMembershipViews
    function tokenOf(uint256 tokenId) external view returns (TokenView memory token) {
        Token storage stored = _requireToken(tokenId);
        token.name = _nodeNames[tokenId];
        token.locked = stored.seat != 0;
        if (token.locked) token.slot = _slotOf(stored.seat);

        if (stored.revoked) token.standing = TokenStanding.Revoked;
        else if (!token.locked) token.standing = TokenStanding.Unused;
        else if (!_isSeated(token.slot)) token.standing = TokenStanding.Pending;
        else if (_seats[token.slot].departing) token.standing = TokenStanding.Departing;
        else token.standing = TokenStanding.Active;
    }

    /// @inheritdoc IMembershipViews
    function tokenFor(address wallet) external view returns (uint256 tokenId) {
        Wallet storage known = _wallets[wallet];
        tokenId = known.tokenId;
        if (_isVoid(tokenId)) return 0;
        if (known.seat != 0 || _serves(tokenId, wallet)) return tokenId;
        tokenId = _lastTokenId;
        while (tokenId != 0 && !_serves(tokenId, wallet)) --tokenId;
    }

    /// @inheritdoc IERC5192
    function locked(uint256 tokenId) external view returns (bool) {
        return _requireToken(tokenId).seat != 0;
    }

    /// @inheritdoc IMembershipViews
    function isRevoked(uint256 tokenId) external view returns (bool) {
        return _tokens[tokenId].revoked;
    }

    /// @inheritdoc IMembershipViews
    function isVoid(uint256 tokenId) external view returns (bool) {
        return _isVoid(tokenId);
    }

    /// @inheritdoc IMembershipViews
    function totalMinted() external view returns (uint256) {
        return _lastTokenId;
    }

    /// @inheritdoc IMembershipViews
    function totalSupply() external view returns (uint256) {
        return _lastTokenId;
    }

    /// @inheritdoc IMembershipViews
    function currentLeader() external view returns (address) {
        return _cluster.mandate == 0 ? address(0) : _seats[_cluster.leader].wallet;
    }

    /// @inheritdoc IMembershipViews
    function totalActiveNodes() external view returns (uint256) {
        return _cluster.memberCount;
    }

    /// @inheritdoc IMembershipViews
    function requiredVotes() external view returns (uint256) {
        return _quorum();
    }

    /// @inheritdoc IMembershipViews
    function getActiveInstances() external view returns (bytes32[] memory instanceIds) {
        uint256 slots = _activeSlots;
        instanceIds = new bytes32[](_cluster.memberCount);
        for (uint256 i = 0; i < instanceIds.length; ++i) {
            instanceIds[i] = _seats[slots.lowest()].instanceId;
            slots = slots.withoutLowest();
        }
    }

    /// @inheritdoc IERC5267
    function eip712Domain()
        external
        view
        returns (
            bytes1 fields,
            string memory name,
            string memory version,
            uint256 chainId,
            address verifyingContract,
            bytes32 salt,
            uint256[] memory extensions
        )
    {
        // One bit for each field that is used: all but the salt.
        return (
            0x0f,
            TypedData.NAME,
            TypedData.VERSION,
            block.chainid,
            address(this),
            0,
            new uint256[](0)
        );
    }

    function _serves(uint256 tokenId, address wallet) private view returns (bool) {
        Token storage token = _tokens[tokenId];
        if (tokenId <= _lastVoidTokenId || token.revoked || token.seat != 0) return false;
        return nodeWalletOf(tokenId) == wallet;
    }

    /// @dev Ids are counted from 1, and tokens cannot be burnt.
    function _requireToken(uint256 tokenId) private view returns (Token storage) {
        require(
            tokenId != 0 && tokenId <= _lastTokenId, IERC721Errors.ERC721NonexistentToken(tokenId)
        );
        return _tokens[tokenId];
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
