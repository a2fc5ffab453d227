// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ClusterGovernor, GovernorTerms} from "./ClusterGovernor.sol";
import {ClusterParams} from "./ClusterParams.sol";
import {ClusterStaking} from "./ClusterStaking.sol";
import {ClusterTimelock} from "./ClusterTimelock.sol";
import {ClusterToken} from "./ClusterToken.sol";
import {NamedParameter} from "./IClusterParams.sol";

/// @title Creates a cluster's governance contracts, and lists their addresses
/// @notice One transaction creates them all, so no account ever has power over the timelock.
///
/// SAFETY ASSUMES that the token is a `ClusterToken`. LIVENESS ASSUMES nothing.
///
/// WHO MAY: anyone may read it. After its creation it can do nothing.
contract ClusterGovernance {
    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;

    ClusterToken public immutable TOKEN;
    ClusterTimelock public immutable TIMELOCK;
    ClusterStaking public immutable STAKING;
    ClusterGovernor public immutable GOVERNOR;
    ClusterParams public immutable PARAMS;

    /// @param delay seconds between the queueing of a proposal and its execution
    constructor(
        ClusterToken token,
        uint256 delay,
        GovernorTerms memory terms,
        NamedParameter[] memory parameters
    ) {
        TOKEN = token;
        TIMELOCK = new ClusterTimelock(delay, address(this));
        STAKING = new ClusterStaking(token, address(TIMELOCK));
        GOVERNOR = new ClusterGovernor(STAKING, TIMELOCK, terms);
        PARAMS = new ClusterParams(address(TIMELOCK), parameters);

        TIMELOCK.grantRole(TIMELOCK.PROPOSER_ROLE(), address(GOVERNOR));
        TIMELOCK.grantRole(TIMELOCK.CANCELLER_ROLE(), address(GOVERNOR));
        // Anyone may execute, but only through the governor, which refuses expired proposals.
        TIMELOCK.grantRole(TIMELOCK.EXECUTOR_ROLE(), address(GOVERNOR));
        TIMELOCK.renounceRole(TIMELOCK.DEFAULT_ADMIN_ROLE(), address(this));
    }
}
