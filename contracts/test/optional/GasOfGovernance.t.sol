// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {GovernanceTest} from "./support/GovernanceTest.sol";

/// @notice What it costs to take part, measured as by `GasTest`.
contract GasOfGovernanceTest is GovernanceTest {
    uint256 private id;

    function setUp() public override {
        super.setUp();
        staking.payIn{value: 1 ether}();
        vm.prank(OWNER);
        token.approve(address(staking), 1 ether);
        id = propose("known");
        skip(VOTING_DELAY + 1);
    }

    function test_stake() public {
        vm.prank(OWNER);
        staking.stake(1 ether);
        vm.snapshotGasLastCall("gas", "stake, the first time");
    }

    function test_unstake() public {
        vm.prank(ALICE);
        staking.unstake(1 ether);
        skip(staking.COOL_DOWN_SECONDS() - 1 days);
        staking.payIn{value: 1 ether}();
        skip(1 days);
        vm.prank(ALICE);
        staking.unstake(1 ether);
        vm.snapshotGasLastCall("gas", "unstake, with what has cooled down");
    }

    function test_claimStakingReward() public {
        staking.claim(ALICE);
        vm.snapshotGasLastCall("gas", "claim a reward for a stake");
    }

    function test_propose() public {
        propose("shop");
        vm.snapshotGasLastCall("gas", "propose one action");
    }

    /// The vote is late, and so extends the voting period.
    function test_castVoteOnProposal() public {
        skip(VOTING_PERIOD - 1);
        vm.prank(ALICE);
        governor.castVote(id, 1);
        vm.snapshotGasLastCall("gas", "vote on a proposal");
    }

    function propose(string memory why) private returns (uint256) {
        bytes[] memory calls = new bytes[](1);
        vm.prank(ALICE);
        return governor.propose(new address[](1), new uint256[](1), calls, why);
    }
}
