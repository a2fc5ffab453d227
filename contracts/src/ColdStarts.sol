// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";
import {IColdStarts} from "./interfaces/IColdStarts.sol";
import {MandateReason} from "./interfaces/MembershipTypes.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";
import {Mandates} from "./Mandates.sol";

/// @title Restarts of a cluster after a full outage
/// @notice The leader names the boots that continue the log. Members normally wait for each other,
/// and the owner can permit them to go on without some.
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
    function permitColdStart(uint256 absentSlots) external onlyOwner {
        require(_cluster.mandate != 0, NotStarted());
        uint256 strangers = absentSlots & ~_activeSlots;
        require(strangers == 0, NotActive(strangers.lowest()));
        uint256 remaining = (_activeSlots & ~absentSlots).count();
        require(remaining >= _quorum(), PermitBelowQuorum(remaining, _quorum()));

        uint64 expiry = absentSlots == 0 ? 0 : uint64(block.timestamp + PERMIT_SECONDS);
        _permit = Permit(absentSlots, expiry);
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
