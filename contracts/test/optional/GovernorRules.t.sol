// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IAccessControl} from "@openzeppelin/contracts/access/IAccessControl.sol";
import {IGovernor} from "@openzeppelin/contracts/governance/IGovernor.sol";
import {ClusterGovernor} from "../../src/optional/governance/ClusterGovernor.sol";
import {ClusterTimelock} from "../../src/optional/governance/ClusterTimelock.sol";
import {IClusterStaking} from "../../src/optional/governance/IClusterStaking.sol";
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
    }

    /// ALICE has 30 % of all tokens. If she could raise the quorum further, and then unstake, even
    /// a larger stake could not slash her.
    function test_theQuorumRisesOnlyAsFarAsTheVotesForThatReach() public {
        refuses(
            abi.encodeCall(governor.updateQuorumNumerator, (31)),
            abi.encodeWithSelector(
                ClusterGovernor.QuorumAboveSupport.selector, 310 ether, 300 ether
            )
        );
        execute(passed(abi.encodeCall(governor.updateQuorumNumerator, (30))));
        assertEq(governor.quorumNumerator(), 30);
    }

    function test_abstentionsDoNotHelpToRaiseTheQuorum() public {
        bytes memory call = abi.encodeCall(governor.updateQuorumNumerator, (50));
        Proposal[2] memory proposals = [
            toCall(address(governor), call, "abstains"), toCall(address(governor), call, "agrees")
        ];
        propose(ALICE, proposals[0]);
        propose(ALICE, proposals[1]);
        skip(VOTING_DELAY + 1);
        vote(ALICE, proposals[0], 1);
        vote(BOB, proposals[0], 2);
        vote(ALICE, proposals[1], 1);
        vote(BOB, proposals[1], 1);
        skip(VOTING_PERIOD);
        queue(proposals[0]);
        queue(proposals[1]);
        skip(DELAY);

        vm.expectPartialRevert(ClusterGovernor.QuorumAboveSupport.selector);
        execute(proposals[0]);
        execute(proposals[1]);
        assertEq(governor.quorumNumerator(), 50);
    }

    function test_theTimelockCannotBeReplaced() public {
        address next = vm.deployCode("ClusterTimelock.sol", abi.encode(DELAY, address(0)));
        refuses(
            abi.encodeCall(governor.updateTimelock, (ClusterTimelock(payable(next)))),
            abi.encodeWithSelector(ClusterGovernor.TimelockIsFixed.selector)
        );
    }

    /// Without an owner nobody could be slashed. Another owner could slash without a vote.
    function test_theOwnerOfTheStakingContractCannotBeChanged() public {
        bytes memory reason = abi.encodeWithSelector(IClusterStaking.OwnerIsFixed.selector);
        refuses(address(staking), abi.encodeCall(staking.renounceOwnership, ()), reason);
        refuses(address(staking), abi.encodeCall(staking.transferOwnership, (BOB)), reason);
    }

    function test_theRolesInTheTimelockCannotBeChanged() public {
        bytes32 role = timelock.PROPOSER_ROLE();
        bytes memory reason = abi.encodeWithSelector(
            IAccessControl.AccessControlUnauthorizedAccount.selector, timelock, bytes32(0)
        );
        refuses(address(timelock), abi.encodeCall(timelock.grantRole, (role, BOB)), reason);
        refuses(
            address(timelock),
            abi.encodeCall(timelock.revokeRole, (role, address(governor))),
            reason
        );
        bytes memory renouncing = abi.encodeCall(timelock.renounceRole, (role, address(governor)));
        refuses(
            abi.encodeCall(governor.relay, (address(timelock), 0, renouncing)),
            abi.encodeWithSelector(ClusterTimelock.RolesAreFixed.selector)
        );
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
        refuses(address(governor), call, reason);
    }

    function refuses(address target, bytes memory call, bytes memory reason) private {
        Proposal memory proposal = passed(target, call);
        vm.expectRevert(reason);
        execute(proposal);
    }

    /// @notice Votes that have carried a call of the governor, which can be executed now.
    function passed(bytes memory call) private returns (Proposal memory) {
        return passed(address(governor), call);
    }

    function passed(address target, bytes memory call) private returns (Proposal memory proposal) {
        proposal = toCall(target, call, vm.toString(call));
        propose(ALICE, proposal);
        pass(proposal);
        skip(DELAY);
    }
}
