// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {TimelockController} from "@openzeppelin/contracts/governance/TimelockController.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

/// @title Executes passed proposals after a delay
/// @notice OpenZeppelin's timelock with a maximum delay, so that a mistaken value cannot make every
/// proposal expire before it is ready.
///
/// WHO MAY: the governor may schedule, cancel and execute. After its creation the timelock is its
/// own only administrator.
contract ClusterTimelock is TimelockController {
    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;
    /// @notice Maximum delay. `updateDelay` accepts a longer one, but this one then applies.
    uint256 public constant DELAY_MAX = 3 days;

    constructor(uint256 delay, address admin)
        TimelockController(delay, new address[](0), new address[](0), admin)
    {}

    /// @notice Seconds from a proposal's queueing to its execution.
    function getMinDelay() public view override returns (uint256) {
        return Math.min(super.getMinDelay(), DELAY_MAX);
    }
}
