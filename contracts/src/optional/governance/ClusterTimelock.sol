// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {TimelockController} from "@openzeppelin/contracts/governance/TimelockController.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

/// @title Executes passed proposals after a delay
/// @notice OpenZeppelin's timelock with a maximum delay, so that a mistaken value cannot make every
/// proposal expire before it is ready.
///
/// WHO MAY: the governor may schedule, cancel and execute. Once its creator has granted these roles
/// and resigned, nobody can change them. So no proposal can end votes, or let an account act
/// without one.
contract ClusterTimelock is TimelockController {
    /// @notice Only the administrator's role can be renounced.
    error RolesAreFixed();

    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;
    /// @notice Maximum delay. `updateDelay` accepts a longer one, but this one then applies.
    uint256 public constant DELAY_MAX = 3 days;

    constructor(uint256 delay, address admin)
        TimelockController(delay, new address[](0), new address[](0), admin)
    {
        _revokeRole(DEFAULT_ADMIN_ROLE, address(this));
    }

    /// @notice Only for the administrator. A proposal could make the governor call this, by `relay`.
    function renounceRole(bytes32 role, address callerConfirmation) public override {
        require(role == DEFAULT_ADMIN_ROLE, RolesAreFixed());
        super.renounceRole(role, callerConfirmation);
    }

    /// @notice Seconds from a proposal's queueing to its execution.
    function getMinDelay() public view override returns (uint256) {
        return Math.min(super.getMinDelay(), DELAY_MAX);
    }
}
