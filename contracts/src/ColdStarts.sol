// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";
import {IColdStarts} from "./interfaces/IColdStarts.sol";
import {MandateReason} from "./interfaces/MembershipTypes.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";
import {Mandates} from "./Mandates.sol";

/// @title Restarts of a cluster after a full outage
/// @notice The leader names the boots that continue the log. Members normally wait for each other,
/// and the owner or its guardian can permit them to go on without some.
abstract contract ColdStarts is Mandates, IColdStarts {
    using SlotBitmap for uint256;

    uint256 private constant PERMIT_SECONDS = 24 hours;
    /// @dev Each cold start adds a beginning, and nodes read all of them in one call. Without a
    /// limit, one leader could quickly make that call too expensive for every endpoint.
    uint256 private constant COLD_START_BURST = 256;
    uint256 private constant COLD_START_REFILL_SECONDS = 10 minutes;

    /// @inheritdoc IColdStarts
    function coldStart(uint64 mandate_, bytes32[] calldata bootKeys, bytes32 former) external {
        _coldStart(mandate_, bootKeys, former, 0);
    }

    /// @inheritdoc IColdStarts
    function coldStartWithPermit(uint64 mandate_, bytes32[] calldata bootKeys, bytes32 former)
        external
    {
        uint256 excused = _coldStart(mandate_, bootKeys, former, _permittedSlots());
        require(excused != 0, NobodyExcused());
    }

    /// @inheritdoc IColdStarts
    function permitColdStart(uint256 absentSlots) external {
        _beginPermit();
        for (uint256 slots = absentSlots; slots != 0; slots = slots.withoutLowest()) {
            uint8 slot = slots.lowest();
            require(_activeSlots.contains(slot), NotActive(slot));
            _addToPermit(_seats[slot].wallet);
        }
        _completePermit(absentSlots);
    }

    /// @inheritdoc IColdStarts
    function permitColdStartWithout(address[] calldata wallets) external {
        _beginPermit();
        require(wallets.length <= SLOT_COUNT, PermitTooLong(wallets.length, SLOT_COUNT));
        uint256 absentSlots = 0;
        for (uint256 i = 0; i < wallets.length; ++i) {
            address wallet = wallets[i];
            Wallet storage known = _wallets[wallet];
            require(known.tokenId != 0, NotRegistered(wallet));
            if (_isMember(known)) absentSlots = absentSlots.including(known.slot);
            _addToPermit(wallet);
        }
        _completePermit(absentSlots);
    }

    /// @inheritdoc IColdStarts
    function setGuardian(address newGuardian) external onlyOwner {
        _guardian = newGuardian;
        emit GuardianSet(newGuardian);
    }

    function _beginPermit() private {
        if (msg.sender != _guardian) _checkOwner();
        require(_cluster.mandate != 0, NotStarted());

        _permit.walletCount = 0;
    }

    function _addToPermit(address wallet) private {
        // Unchecked: a permit has at most 256 wallets.
        unchecked {
            _permit.wallets[_permit.walletCount++] = wallet;
        }
        emit AbsencePermitted(wallet);
    }

    function _completePermit(uint256 absentSlots) private {
        uint256 remaining = (_activeSlots & ~absentSlots).count();
        require(remaining >= _quorum(), PermitBelowQuorum(remaining, _quorum()));

        uint64 expiry = _permit.walletCount == 0 ? 0 : uint64(block.timestamp + PERMIT_SECONDS);
        _permit.absentSlots = absentSlots;
        _permit.expiry = expiry;
        _cluster.hasPermit = absentSlots != 0;
        emit ColdStartPermitted(absentSlots, expiry);
    }

    function _coldStart(
        uint64 mandate_,
        bytes32[] calldata bootKeys,
        bytes32 former,
        uint256 permittedSlots
    ) private returns (uint256 excused) {
        _requireMandate(mandate_);
        uint8 leader = _requireUnrevokedLeader();
        uint16 memberCount = _cluster.memberCount;
        require(bootKeys.length == memberCount, WrongBootKeyCount(bootKeys.length, memberCount));
        require(
            (former == 0 && _anchor.index == 0) || _isBeginning(former), UnknownBeginning(former)
        );

        excused = _replaceBootKeys(bootKeys, permittedSlots);
        require(_isBootKey(_seats[leader].bootKey), LeaderBootKeyMissing(leader));
        _spendAllowance();

        uint64 coldMandate = _startMandate(leader, MandateReason.ColdStart);
        _cluster.coldMandate = coldMandate;
        _cluster.hasPermit = false;
        _cluster.mayChangeLog = true;
        _begin(former, coldMandate, bootKeys);
        emit ColdStarted(coldMandate, bootKeys, former);
    }

    /// @dev The loop runs at most 256 times.
    function _replaceBootKeys(bytes32[] calldata bootKeys, uint256 permittedSlots)
        private
        returns (uint256 excused)
    {
        uint256 slots = _activeSlots;
        uint256 named = 0;
        for (uint256 i = 0; i < bootKeys.length; ++i) {
            uint8 slot = slots.lowest();
            slots = slots.withoutLowest();
            bytes32 bootKey = bootKeys[i];
            _seats[slot].bootKey = bootKey;
            if (bootKey == EXCUSED) {
                require(permittedSlots.contains(slot), AbsenceNotPermitted(slot));
                ++excused;
            } else if (bootKey != 0) {
                ++named;
            }
        }
        // The count only catches mistakes: a leader could repeat a key, or make some up.
        require(named >= _quorum(), BootKeysBelowQuorum(named, _quorum()));
    }

    /// @dev A token bucket, stored as the time at which it is full again.
    function _spendAllowance() private {
        uint256 refilledAt =
            Math.max(_cluster.coldStartsRefilledAt, block.timestamp) + COLD_START_REFILL_SECONDS;
        uint256 burstSeconds = COLD_START_BURST * COLD_START_REFILL_SECONDS;
        if (refilledAt > block.timestamp + burstSeconds) {
            revert TooManyColdStarts(refilledAt - burstSeconds);
        }
        // The cast is safe for 30,000 years.
        _cluster.coldStartsRefilledAt = uint40(refilledAt);
    }

    function _isBootKey(bytes32 bootKey) private pure returns (bool) {
        return bootKey != 0 && bootKey != EXCUSED;
    }
}
