// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IPrivateGrants, PrivateGrant} from "./interfaces/IPrivateGrants.sol";
import {Mandates} from "./Mandates.sol";

/// @title The record of the workloads that members have served private state
/// @notice `Workloads` forgets a grant when it is removed, few endpoints search old events, and a
/// cold start can roll back what the members store. So the leader records each grant of the role
/// `private` here before any member honours it. Nobody can remove an entry.
abstract contract PrivateGrants is Mandates, IPrivateGrants {
    /// @inheritdoc IPrivateGrants
    function recordPrivateGrant(address appId, bytes32 composeHash) external {
        // Not only the leader: the members may follow one that is not recorded here yet.
        _requireVoter();
        mapping(bytes32 => bool) storage isRecorded = _isGrantRecorded[appId];
        require(!isRecorded[composeHash], GrantAlreadyRecorded(appId, composeHash));

        isRecorded[composeHash] = true;
        PrivateGrant storage grant = _privateGrants.push();
        grant.appId = appId;
        grant.blockNumber = uint64(block.number);
        grant.composeHash = composeHash;
        emit PrivateGrantRecorded(appId, composeHash);
    }
}
