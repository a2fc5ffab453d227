// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IRoster} from "./interfaces/IRoster.sol";
import {Configuration, MandateReason} from "./interfaces/MembershipTypes.sol";
import {NodeAccess} from "./NodeAccess.sol";

/// @title The roster's sizes, mandates and beginnings
abstract contract RosterState is NodeAccess, IRoster {
    uint256 internal constant SLOT_COUNT = 256;
    /// @dev Stands for the boot key of a member that the owner excused from a cold start.
    bytes32 internal constant EXCUSED = bytes32(type(uint256).max);

    constructor(Configuration memory configuration) {
        _setSizes(configuration.genesisSize, configuration.maxMembers);
        _creationBlock = uint64(block.number);
    }

    function _setSizes(uint16 genesisSize, uint16 maxMembers_) internal {
        require(
            genesisSize != 0 && genesisSize <= maxMembers_ && maxMembers_ <= SLOT_COUNT,
            InvalidSizes(genesisSize, maxMembers_)
        );

        _cluster.genesisSize = genesisSize;
        _cluster.maxMembers = maxMembers_;
        emit SizesSet(genesisSize, maxMembers_);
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
    function _begin(bytes32 former, uint64 mandate_, bytes32[] memory bootKeys) internal {
        // encodePacked: replicas hash the same bytes. All parts but the last have fixed lengths.
        _beginnings().push(sha256(abi.encodePacked(former, mandate_, bootKeys)));
    }

    function _requireRegistered(address wallet) internal view returns (uint8 slot) {
        Wallet storage known = _wallets[wallet];
        require(known.seat != 0, NotRegistered(wallet));
        return known.slot;
    }
}
