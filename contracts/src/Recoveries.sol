// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IMandates} from "./interfaces/IMandates.sol";
import {IRecoveries, Recovery, RecoveryRequest} from "./interfaces/IRecoveries.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";
import {Roster} from "./Roster.sol";

/// @title Recoveries of a cluster that has lost its machines
/// @notice The owner ends all memberships, and names the one backup that new members may restore.
/// @dev No member may be able to make a declaration too expensive for a transaction. So it touches
/// neither endpoints nor beginnings, and does not check that the backup's log is one of this
/// contract. The new members accept only a backup that the app has endorsed.
abstract contract Recoveries is Roster, IRecoveries {
    using SlotBitmap for uint256;

    uint256 private constant RECOVERIES_MAX = 64;
    uint256 private constant REQUEST_SECONDS = 30 days;

    /// @inheritdoc IRecoveries
    function declareRecovery(RecoveryRequest calldata request) external onlyOwner {
        uint8 number = _requireDeclarable(request);
        uint64 lastMandate = _cluster.mandate == 0 ? _abandonedMandate : _cluster.mandate;
        uint64 lastTokenId = _lastTokenId;

        Recovery storage recovery = _recoveries[number];
        recovery.request = request;
        recovery.abandonedAnchor = _anchor;
        recovery.lastMandate = lastMandate;
        recovery.lastTokenId = lastTokenId;
        recovery.blockNumber = uint64(block.number);
        recovery.timestamp = uint64(block.timestamp);

        _abandonRoster(_formerRosters[number]);
        _abandonedMandate = lastMandate;
        _lastVoidTokenId = lastTokenId;
        delete _anchor;
        _permit.expiry = 0;
        _cluster.mandate = 0;
        _cluster.coldMandate = 0;
        _cluster.memberCount = 0;
        _cluster.leader = 0;
        _cluster.coldStartsRefilledAt = 0;
        _cluster.hasPermit = false;
        _cluster.recoveryCount = number;
        _setSizes(request.genesisSize, _cluster.maxMembers);
        emit RecoveryDeclared(number, request.checkpoint.stateHash, lastMandate, lastTokenId);
        emit BatchMetadataUpdate(1, lastTokenId);
    }

    /// @dev The loop runs at most 256 times.
    function _abandonRoster(FormerRoster storage former) private {
        uint256 seated = _cluster.mandate == 0 ? 0 : _activeSlots;
        former.slots = seated;
        former.revokedSlots = _revokedSlots;
        for (uint256 left = _activeSlots | _pendingSlots; left != 0; left = left.withoutLowest()) {
            uint8 slot = left.lowest();
            Seat storage seat = _seats[slot];
            if (seated.contains(slot)) former.wallets[slot] = seat.wallet;
            _release(seat);
        }
        _activeSlots = 0;
        _pendingSlots = 0;
        _revokedSlots = 0;
    }

    function _requireDeclarable(RecoveryRequest calldata request)
        private
        view
        returns (uint8 number)
    {
        require(_hasEverStarted(), IMandates.NotStarted());
        (uint64 requested, uint64 expiry) = (request.number, request.expiry);
        // Unchecked: the count is at most 64, and the first comparison rules out an underflow.
        unchecked {
            number = _cluster.recoveryCount + 1;
            require(requested == number, WrongRecoveryNumber(requested, number));
            require(number <= RECOVERIES_MAX, TooManyRecoveries(RECOVERIES_MAX));
            require(
                block.timestamp <= expiry && expiry - block.timestamp <= REQUEST_SECONDS,
                RecoveryOutOfTime(expiry, block.timestamp)
            );
        }
    }
}
