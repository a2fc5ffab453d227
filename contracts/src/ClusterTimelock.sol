// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {TimelockController} from "@openzeppelin/contracts/governance/TimelockController.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

/// @title Does what votes decided, after a delay
/// @notice OpenZeppelin's timelock, except that no slip can make its delay longer than a proposal lives.
///
/// WHO MAY: the governor schedule, cancel and execute. Once it is created, nobody administers it but itself.
contract ClusterTimelock is TimelockController {
    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;
    /// @notice `updateDelay` takes more, and this long is waited all the same.
    uint256 public constant DELAY_MAX = 3 days;

    constructor(uint256 delay, address admin)
        TimelockController(delay, new address[](0), new address[](0), admin)
    {}

    /// @notice Seconds from a proposal's queueing to its execution.
    function getMinDelay() public view override returns (uint256) {
        return Math.min(super.getMinDelay(), DELAY_MAX);
    }
}
