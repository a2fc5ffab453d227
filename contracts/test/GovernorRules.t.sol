// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {IGovernor} from "@openzeppelin/contracts/governance/IGovernor.sol";
import {ClusterGovernor} from "../src/ClusterGovernor.sol";
import {ProposalTest} from "./support/ProposalTest.sol";

/// @notice Votes change the rules of votes, and no slip in them ends all votes.
contract GovernorRulesTest is ProposalTest {
    /// Five days, in milliseconds.
    function test_refusesVotesThatLastLongerThanStakesWait() public {
        refuses(
            abi.encodeCall(governor.setVotingPeriod, (432_000_000)),
            abi.encodeWithSelector(
                ClusterGovernor.VoteTooLong.selector, 432_000_000 + 1 days, 7 days
            )
        );
        refuses(
            abi.encodeCall(governor.setVotingDelay, (2 days + 1)),
            abi.encodeWithSelector(ClusterGovernor.VoteTooLong.selector, 7 days + 1, 7 days)
        );
        refuses(
            abi.encodeCall(governor.setVotingDelay, (type(uint48).max)),
            abi.encodeWithSelector(
                ClusterGovernor.VoteTooLong.selector, uint256(type(uint48).max) + 5 days, 7 days
            )
        );
    }

    /// Seven days, given as 7.
    function test_refusesVotesTooShortToTakePartIn() public {
        uint32[2] memory periods = [uint32(7), 1 days - 1];
        for (uint256 i = 0; i < periods.length; ++i) {
            refuses(
                abi.encodeCall(governor.setVotingPeriod, (periods[i])),
                abi.encodeWithSelector(ClusterGovernor.VoteTooShort.selector, periods[i], 1 days)
            );
        }
    }

    function test_theExtensionIsAlwaysHalfOfThePeriod() public {
        execute(passed(abi.encodeCall(governor.setVotingPeriod, (1 days))));
        assertEq(governor.lateQuorumVoteExtension(), 12 hours);
        Proposal memory longer = toCall(
            address(governor), abi.encodeCall(governor.setVotingPeriod, (6 days)), "longer"
        );
        propose(ALICE, longer);
        pass(longer);
        skip(DELAY);
        execute(longer);
        assertEq(governor.lateQuorumVoteExtension(), 3 days);
    }

    function test_noVoteLetsAProposalPassInTheLastSecond() public {
        refuses(
            abi.encodeCall(governor.setLateQuorumVoteExtension, (2)),
            abi.encodeWithSelector(ClusterGovernor.ExtensionFollowsPeriod.selector)
        );
        Proposal memory slashing = toSlash(ALICE, "late");
        propose(BOB, slashing);
        skip(VOTING_DELAY + VOTING_PERIOD);
        vote(BOB, slashing, 1);
        skip(VOTING_PERIOD / 2);
        expectState(slashing, IGovernor.ProposalState.Active);
    }

    function test_refusesAQuorumThatNobodyOrHardlyAnybodyReaches() public {
        uint256[3] memory percents = [uint256(0), 51, 200];
        for (uint256 i = 0; i < percents.length; ++i) {
            refuses(
                abi.encodeCall(governor.updateQuorumNumerator, (percents[i])),
                abi.encodeWithSelector(
                    ClusterGovernor.QuorumOutOfBounds.selector, percents[i], 1, 50
                )
            );
        }
        execute(passed(abi.encodeCall(governor.updateQuorumNumerator, (50))));
    }

    function test_whoCouldDecideAloneCanAlwaysPropose() public {
        execute(passed(abi.encodeCall(governor.setProposalThreshold, (type(uint256).max))));
        assertEq(governor.proposalThreshold(), 200 ether);
        Proposal memory proposal = toCall(
            address(governor), abi.encodeCall(governor.setProposalThreshold, (1 ether)), "undone"
        );
        propose(ALICE, proposal);
        pass(proposal);
        skip(DELAY);
        execute(proposal);
        assertEq(governor.proposalThreshold(), 1 ether);
    }

    function test_noDelayOfTheTimelockOutlivesWhatItDelays() public {
        vm.prank(address(timelock));
        timelock.updateDelay(172_800_000);
        assertEq(timelock.getMinDelay(), 3 days);
        Proposal memory proposal =
            toCall(address(timelock), abi.encodeCall(timelock.updateDelay, (DELAY)), "undone");
        propose(ALICE, proposal);
        pass(proposal);
        skip(3 days);
        execute(proposal);
        assertEq(timelock.getMinDelay(), DELAY);
    }

    function refuses(bytes memory call, bytes memory reason) private {
        Proposal memory proposal = passed(call);
        vm.expectRevert(reason);
        execute(proposal);
    }

    /// @notice Votes that have carried a call of the governor, which can be executed now.
    function passed(bytes memory call) private returns (Proposal memory proposal) {
        proposal = toCall(address(governor), call, vm.toString(call));
        propose(ALICE, proposal);
        pass(proposal);
        skip(DELAY);
    }
}
