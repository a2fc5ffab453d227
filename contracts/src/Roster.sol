// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IERC5192} from "./interfaces/IERC5192.sol";
import {IRegistrationChecks} from "./interfaces/IRegistrationChecks.sol";
import {IRoster} from "./interfaces/IRoster.sol";
import {KeyProof, NodeRecord, MandateReason} from "./interfaces/MembershipTypes.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";
import {RegistrationPolicy} from "./RegistrationPolicy.sol";

/// @title NFT registration, departure and revocation of nodes
/// @notice Before a genesis every registered node is an active member; later ones wait as pending.
/// The set of active members never changes within a mandate.
abstract contract Roster is RegistrationPolicy {
    using SlotBitmap for uint256;

    /// @inheritdoc IRoster
    function register(uint256 tokenId, NodeRecord calldata record, KeyProof calldata proof)
        external
    {
        _requireBootKey(record.bootKey);
        _checks().requireRegistrable(msg.sender, tokenId, record, proof);

        uint8 slot = _takeSeat(tokenId, record);
        emit NodeRegistered(_cluster.mandate, slot, tokenId, msg.sender, record);
        emit IERC5192.Locked(tokenId);
        emit MetadataUpdate(tokenId);

        _join(slot);
    }

    /// @inheritdoc IRoster
    function update(string calldata endpoint) external {
        uint8 slot = _requireRegistered(msg.sender);
        _checks().requireEndpoint(endpoint);

        _seats[slot].endpoint = endpoint;
        emit EndpointUpdated(_cluster.mandate, slot, endpoint);
    }

    /// @inheritdoc IRoster
    function updatePeerEndpoint(string calldata peerEndpoint) external {
        uint8 slot = _requireRegistered(msg.sender);
        _checks().requirePeerEndpoint(peerEndpoint);

        _seats[slot].peerEndpoint = peerEndpoint;
        emit PeerEndpointUpdated(_cluster.mandate, slot, peerEndpoint);
    }

    /// @inheritdoc IRoster
    function reregister(bytes32 bootKey, bytes32 quoteHash) external {
        uint8 slot = _requireRegistered(msg.sender);
        require(!_isSeated(slot), AlreadyActive(slot));
        _requireBootKey(bootKey);

        _seats[slot].bootKey = bootKey;
        _seats[slot].quoteHash = quoteHash;
        emit NodeReregistered(_cluster.mandate, slot, bootKey, quoteHash);
    }

    /// @inheritdoc IRoster
    function announceBoot(bytes32 bootKey, bytes32 quoteHash) external {
        uint8 slot = _requireRegistered(msg.sender);
        _requireBootKey(bootKey);

        emit BootAnnounced(_cluster.mandate, slot, msg.sender, bootKey, quoteHash);
    }

    /// @inheritdoc IRoster
    function leave() external {
        _depart(_requireRegistered(msg.sender));
    }

    /// @inheritdoc IRoster
    function retire(uint256 tokenId) external {
        require(_requireOwned(tokenId) == msg.sender, NotTokenHolder(tokenId, msg.sender));
        uint16 seat = _tokens[tokenId].seat;
        require(seat != 0, TokenNotInUse(tokenId));

        _depart(_slotOf(seat));
    }

    /// @inheritdoc IRoster
    function revoke(uint256 tokenId) external onlyOwner {
        _requireOwned(tokenId);
        require(!_tokens[tokenId].revoked, TokenRevoked(tokenId));

        _revoke(tokenId);
    }

    /// @dev Frees the slot and its token, wallet and instance. Revocations stay.
    function _freeSeat(uint8 slot) internal returns (uint256 tokenId) {
        tokenId = _release(_seats[slot]);
        delete _seats[slot];
        emit MetadataUpdate(tokenId);
    }

    /// @dev Frees the seat's token, wallet and instance, but does not erase its record.
    function _release(Seat storage seat) internal returns (uint256 tokenId) {
        tokenId = seat.tokenId;
        delete _tokens[tokenId].seat;
        delete _wallets[seat.wallet].seat;
        delete _instances[seat.instanceId].seat;
        emit IERC5192.Unlocked(tokenId);
    }

    function _revoke(uint256 tokenId) internal {
        Token storage token = _tokens[tokenId];
        token.revoked = true;
        emit MetadataUpdate(tokenId);
        if (token.seat == 0) {
            emit NodeRevoked(_cluster.mandate, tokenId, address(0));
            return;
        }

        uint8 slot = _slotOf(token.seat);
        emit NodeRevoked(_cluster.mandate, tokenId, _seats[slot].wallet);

        if (_isSeated(slot)) _revokedSlots = _revokedSlots.including(slot);
        else _drop(slot);
    }

    function _depart(uint8 slot) internal {
        if (!_isSeated(slot)) {
            _drop(slot);
            return;
        }
        Seat storage seat = _seats[slot];
        require(!seat.departing, AlreadyDeparting(slot));

        seat.departing = true;
        emit NodeDeparting(_cluster.mandate, slot, seat.tokenId);
        emit MetadataUpdate(seat.tokenId);
    }

    /// @dev Removes a node that is in no roster: a pending one, or any node before a genesis.
    function _drop(uint8 slot) internal {
        if (_cluster.mandate == 0) {
            _activeSlots = _activeSlots.excluding(slot);
            --_cluster.memberCount;
        } else {
            _pendingSlots = _pendingSlots.excluding(slot);
        }
        emit NodeDropped(_cluster.mandate, slot, _freeSeat(slot));
    }

    function _takeSeat(uint256 tokenId, NodeRecord calldata record) private returns (uint8 slot) {
        uint256 taken = _activeSlots | _pendingSlots;
        require(taken != type(uint256).max, NoFreeSlot());
        // Search from the last slot given, so that a slot in a log does not soon mean another node.
        slot = taken.firstFree(_cluster.nextSlot);
        // Unchecked: after slot 255 comes slot 0.
        unchecked {
            _cluster.nextSlot = slot + 1;
        }

        Seat storage taken_ = _seats[slot];
        taken_.wallet = msg.sender;
        // Casts of token ids are safe: ids are counted in a uint64.
        taken_.tokenId = uint64(tokenId);
        taken_.departing = false;
        taken_.bootKey = record.bootKey;
        taken_.quoteHash = record.quoteHash;
        taken_.instanceId = record.instanceId;
        taken_.endpoint = record.endpoint;
        taken_.peerEndpoint = record.peerEndpoint;
        uint16 seat = uint16(slot) + 1;
        Token storage token = _tokens[tokenId];
        token.seat = seat;
        _wallets[msg.sender] = Wallet(uint64(tokenId), seat, slot, ++token.generation);
        _instances[record.instanceId] = Instance(uint64(tokenId), seat);
    }

    function _join(uint8 slot) private {
        if (_cluster.mandate != 0) {
            _pendingSlots = _pendingSlots.including(slot);
            return;
        }

        _activeSlots = _activeSlots.including(slot);
        if (++_cluster.memberCount == _cluster.genesisSize) _startGenesis();
    }

    function _startGenesis() private {
        uint256 slots = _activeSlots;
        // No mandate's number is used twice, so no vote or signature outlives a recovery.
        _cluster.mandate = _abandonedMandate;
        uint64 first = _startMandate(slots.lowest(), MandateReason.Genesis);
        // Members treat a later genesis as a cold start that follows the empty log.
        if (first != 1) _cluster.coldMandate = first;
        bytes32[] memory bootKeys = new bytes32[](_cluster.memberCount);
        for (uint256 i = 0; i < bootKeys.length; ++i) {
            bootKeys[i] = _seats[slots.lowest()].bootKey;
            slots = slots.withoutLowest();
        }
        _begin(0, first, bootKeys);
        emit BatchMetadataUpdate(1, _lastTokenId);
    }

    function _requireBootKey(bytes32 bootKey) private pure {
        require(bootKey != 0, ZeroBootKey());
        require(bootKey != EXCUSED, ReservedBootKey());
    }

    /// @dev The fallback function serves these checks.
    function _checks() private view returns (IRegistrationChecks) {
        return IRegistrationChecks(address(this));
    }
}
