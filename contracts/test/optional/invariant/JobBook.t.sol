// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {StdAssertions} from "forge-std/StdAssertions.sol";
import {StdInvariant} from "forge-std/StdInvariant.sol";
import {JobHandler} from "./JobHandler.sol";

/// @notice What holds of the money after any sequence of calls by anyone.
contract JobBookInvariants is StdAssertions, StdInvariant {
    JobHandler private handler;

    function setUp() public {
        handler = new JobHandler();
        targetContract(address(handler));
        bytes4[] memory setUpOnly = new bytes4[](1);
        setUpOnly[0] = handler.setUp.selector;
        excludeSelector(FuzzSelector({addr: address(handler), selectors: setUpOnly}));
    }

    function invariant_escrowAndCreditsAreWhatCameInAndDidNotGoOut() public view {
        for (uint256 i = 0; i < 4; ++i) {
            address currency = handler.currencies(i);
            uint256 left = handler.deposited(currency) - handler.paidOut(currency);
            assertEq(handler.owed(currency), left);
        }
    }

    function invariant_rewardsMoveByProofOrAfterTheirTime() public view {
        assertFalse(handler.settledWithoutProof());
        assertFalse(handler.expiredEarly());
    }

    function invariant_workersGetWhatTheyWerePromised() public view {
        assertFalse(handler.underpaid());
    }

    function invariant_nobodyGetsInWhileMoneyMoves() public view {
        assertEq(handler.greedy().successes(), 0);
    }
}
