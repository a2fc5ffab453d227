// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Certificates} from "./Certificates.sol";
import {Checkpoints} from "./Checkpoints.sol";
import {IMandates} from "./interfaces/IMandates.sol";
import {MandateReason} from "./interfaces/MembershipTypes.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";
import {TypedData} from "./libraries/TypedData.sol";

/// @title Changes of leader and of members
/// @notice A vote of no confidence by a quorum of the members replaces the leader.
abstract contract Mandates is Certificates, Checkpoints, IMandates {
    using SlotBitmap for uint256;

    bytes32 private constant NO_CONFIDENCE_TYPEHASH =
        keccak256("NoConfidence(uint64 mandate,address leader,uint8 successor,uint64 deadline)");
    bytes32 private constant REMOVAL_TYPEHASH =
        keccak256("Removal(uint64 mandate,address member,uint64 deadline)");

    /// @inheritdoc IMandates
    function castVote(uint64 mandate_, uint8 successor, bool noConfidence) external {
        _requireMandate(mandate_);
        uint8 slot = _requireVoter();
        uint256 voters = _voters[mandate_];
        if (!noConfidence) {
            require(voters.contains(slot), NotVoted(mandate_, slot));

            _voters[mandate_] = voters.excluding(slot);
            emit NoConfidenceWithdrawn(mandate_, slot);
            return;
        }
        require(!voters.contains(slot), AlreadyVoted(mandate_, slot));
        _requireSuccessor(successor);

        voters = voters.including(slot);
        _voters[mandate_] = voters;
        emit NoConfidenceCast(mandate_, slot, successor);

        // A member that voted and was revoked since no longer counts. The last vote names the
        // successor, because votes that had to agree might never end a mandate. Unlike signatures,
        // a vote names no leader's wallet: its member can withdraw it after a reorganisation.
        if ((voters & ~_revokedSlots).count() >= _quorum()) {
            _startMandate(successor, MandateReason.NoConfidence);
        }
    }

    /// @inheritdoc IMandates
    function submitNoConfidence(
        uint64 mandate_,
        uint8 successor,
        uint64 deadline,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external {
        _requireMandate(mandate_);
        _requireSuccessor(successor);
        // After a reorganisation another member may lead a mandate of the same number.
        address leader = _seats[_cluster.leader].wallet;
        bytes32 structHash =
            keccak256(abi.encode(NO_CONFIDENCE_TYPEHASH, mandate_, leader, successor, deadline));
        _requireCertificateInTime(structHash, deadline, signerBitmap, signatures);

        _startMandate(successor, MandateReason.NoConfidence);
    }

    /// @inheritdoc IMandates
    function handOver(uint64 mandate_, uint8 successor) external {
        _requireMandate(mandate_);
        // Even a revoked leader may hand over, because that only ends its power.
        _requireLeader();
        _requireSuccessor(successor);

        _startMandate(successor, MandateReason.HandOver);
    }

    /// @inheritdoc IMandates
    function admit(uint64 mandate_, uint8 slot, bytes32 bootKey) external {
        _requireMandate(mandate_);
        uint8 leader = _requireUnrevokedLeader();
        require(_pendingSlots.contains(slot) && _seats[slot].bootKey == bootKey, NotPending(slot));
        uint16 memberCount = _cluster.memberCount;
        uint16 maxMembers_ = _cluster.maxMembers;
        require(memberCount < maxMembers_, MaxMembersReached(maxMembers_));

        _pendingSlots = _pendingSlots.excluding(slot);
        _activeSlots = _activeSlots.including(slot);
        _cluster.memberCount = memberCount + 1;
        uint256 tokenId = _seats[slot].tokenId;
        emit MemberAdmitted(_startMandate(leader, MandateReason.Admit), slot, tokenId);
        emit MetadataUpdate(tokenId);
    }

    /// @inheritdoc IMandates
    function remove(uint64 mandate_, uint8 slot) external {
        _requireMandate(mandate_);
        uint8 leader = _requireUnrevokedLeader();
        if (_pendingSlots.contains(slot)) {
            _drop(slot);
            return;
        }
        require(_activeSlots.contains(slot), NotActive(slot));
        require(slot != leader, LeaderNotRemovable(slot));
        require(_seats[slot].departing || _revokedSlots.contains(slot), NotLeaving(slot));

        _activeSlots = _activeSlots.excluding(slot);
        _revokedSlots = _revokedSlots.excluding(slot);
        --_cluster.memberCount;
        // A permit must not excuse the next node that gets this slot.
        if (_cluster.hasPermit) _permit.absentSlots = _permit.absentSlots.excluding(slot);
        emit MemberRemoved(_startMandate(leader, MandateReason.Remove), slot, _freeSeat(slot));
    }

    /// @inheritdoc IMandates
    function submitRemoval(
        uint64 mandate_,
        uint8 slot,
        uint64 deadline,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external {
        _requireMandate(mandate_);
        require(_activeSlots.contains(slot), NotActive(slot));
        address member = _seats[slot].wallet;
        bytes32 structHash = keccak256(abi.encode(REMOVAL_TYPEHASH, mandate_, member, deadline));
        _requireCertificateInTime(structHash, deadline, signerBitmap, signatures);

        _depart(slot);
    }

    function _requireCertificateInTime(
        bytes32 structHash,
        uint64 deadline,
        uint256 signerBitmap,
        bytes calldata signatures
    ) private view {
        require(block.timestamp <= deadline, DeadlineExpired(deadline, block.timestamp));
        _requireCertificate(TypedData.digest(structHash), signerBitmap, signatures);
    }

    /// @dev Mandate 0 is always refused: it has no leader and no roster.
    function _requireMandate(uint64 mandate_) internal view {
        uint64 current = _cluster.mandate;
        require(current != 0, NotStarted());
        require(mandate_ == current, StaleMandate(mandate_, current));
    }

    function _requireVoter() internal view returns (uint8 slot) {
        slot = _requireRegistered(msg.sender);
        require(_activeSlots.contains(slot), NotActive(slot));
        require(!_revokedSlots.contains(slot), MemberRevoked(slot));
    }

    function _requireLeader() private view returns (uint8 leader) {
        leader = _cluster.leader;
        require(_seats[leader].wallet == msg.sender, NotLeader(msg.sender));
    }

    function _requireUnrevokedLeader() internal view returns (uint8 leader) {
        leader = _requireLeader();
        require(!_revokedSlots.contains(leader), MemberRevoked(leader));
    }

    function _requireSuccessor(uint8 successor) private view {
        require(successor != _cluster.leader, SuccessorIsLeader(successor));
        require(_activeSlots.contains(successor), NotActive(successor));
        require(!_revokedSlots.contains(successor), MemberRevoked(successor));
    }
}
