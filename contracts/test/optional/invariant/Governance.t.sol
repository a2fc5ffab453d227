// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {StdAssertions} from "forge-std/StdAssertions.sol";
import {StdInvariant} from "forge-std/StdInvariant.sol";
import {CommonBase} from "forge-std/Base.sol";
import {GovernanceHandler} from "./GovernanceHandler.sol";

/// @notice What holds of votes and stakes after any sequence of proposals, votes and slashings, whatever rules were voted.
contract GovernanceInvariants is CommonBase, StdAssertions, StdInvariant {
    GovernanceHandler private handler;

    function setUp() public {
        handler = new GovernanceHandler();
        targetContract(address(handler));
        bytes4[] memory others = new bytes4[](4);
        others[0] = handler.setUp.selector;
        others[1] = handler.changeTheRules.selector;
        others[2] = handler.queueing.selector;
        others[3] = handler.executing.selector;
        excludeSelector(FuzzSelector({addr: address(handler), selectors: others}));
    }

    function invariant_whoVotedForWhatWasExecutedCanStillBeSlashed() public view {
        assertFalse(handler.escaped());
    }

    function invariant_votesCanAlwaysChangeTheRules() public {
        uint256 before = vm.snapshotState();
        assertLt(handler.changeTheRules(), 11 days);
        vm.revertToStateAndDelete(before);
    }
}
