// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {IGovernor} from "@openzeppelin/contracts/governance/IGovernor.sol";
import {ClusterGovernor} from "../../src/optional/governance/ClusterGovernor.sol";
import {ProposalTest} from "./support/ProposalTest.sol";

/// @notice How long votes go on, and what was carried holds.
contract GovernorVotesTest is ProposalTest {
    bytes32 private constant HASH = keccak256("a release");

    function test_aProposalOutlivesWhoeverSendsItsTextFirst() public {
        Proposal memory proposal = toCall(
            address(params), abi.encodeCall(params.set, ("SUSPECT_AFTER_MS", 2000)), "slower"
        );
        uint256 id = propose(BOB, proposal);
        vm.expectRevert(abi.encodeWithSelector(IGovernor.GovernorUnableToCancel.selector, id, BOB));
        cancel(BOB, proposal);
        expectState(proposal, IGovernor.ProposalState.Pending);
    }

    function test_aVoteThatIsDecidedInItsLastSecondLeavesTimeToAnswer() public {
        Proposal memory proposal = toSlash(ALICE, "cleaning");
        propose(BOB, proposal);
        skip(VOTING_DELAY + VOTING_PERIOD);
        vote(BOB, proposal, 1);
        skip(VOTING_PERIOD / 2);
        vote(ALICE, proposal, 0);
        skip(1);
        expectState(proposal, IGovernor.ProposalState.Defeated);
    }

    /// A quorum of abstentions is there early. What decides comes in the last second.
    function test_abstentionsDoNotUseUpTheTimeToAnswer() public {
        stakeAs(STRANGER, 1 ether);
        skip(1);
        Proposal memory proposal = toSlash(ALICE, "cleaning");
        propose(BOB, proposal);
        skip(VOTING_DELAY + 1);
        vote(BOB, proposal, 2);
        skip(VOTING_PERIOD - 1);
        vote(STRANGER, proposal, 1);
        skip(1);
        expectState(proposal, IGovernor.ProposalState.Active);
        vote(ALICE, proposal, 0);
        skip(VOTING_PERIOD / 2);
        expectState(proposal, IGovernor.ProposalState.Defeated);
    }

    /// The proposal passes and fails again within one block, so nobody sees it pass. One more wei
    /// then decides it as late as the contract allows.
    function testFuzz_aFewWeiDoNotUseUpTheTimeToRespond(uint256 feintAt) public {
        (Proposal memory proposal, uint256 regularDeadline) = proposeAndFeint(feintAt);
        vm.warp(regularDeadline);
        vote(vm.addr(3), proposal, 1);
        skip(VOTING_PERIOD / 2);
        vote(ALICE, proposal, 0);
        skip(1);
        expectState(proposal, IGovernor.ProposalState.Defeated);
    }

    function test_aFailingProposalCannotPassDuringTheExtension() public {
        (Proposal memory proposal, uint256 regularDeadline) = proposeAndFeint(VOTING_PERIOD);
        uint256 id = idOf(proposal);
        skip(1);
        vm.expectRevert(
            abi.encodeWithSelector(ClusterGovernor.TooLateToPass.selector, regularDeadline)
        );
        vm.prank(vm.addr(3));
        governor.castVote(id, 1);
    }

    function test_aVoteIsExtendedOnlyIfItStartsToPassInItsSecondHalf() public {
        Proposal memory early = toSlash(GUARDIAN, "early");
        Proposal memory late = toSlash(GUARDIAN, "late");
        uint256 regularDeadline = governor.proposalDeadline(propose(BOB, early));
        uint256 lateId = propose(BOB, late);
        skip(VOTING_DELAY + VOTING_PERIOD / 2);
        vote(BOB, early, 1);
        skip(1);
        vote(ALICE, early, 1);
        assertEq(governor.proposalDeadline(idOf(early)), regularDeadline);

        vm.expectEmit(address(governor));
        emit ClusterGovernor.ProposalExtended(lateId, uint64(regularDeadline + VOTING_PERIOD / 2));
        vm.prank(BOB);
        governor.castVote(lateId, 1);
        assertEq(governor.proposalDeadline(lateId), regularDeadline + VOTING_PERIOD / 2);
    }

    function test_aProposalCanBeQueuedOnlyIfItWillBeReadyBeforeItExpires() public {
        Proposal memory inTime = toSlash(GUARDIAN, "in time");
        Proposal memory tooLate = toSlash(GUARDIAN, "too late");
        uint256 expiresAt = governor.proposalDeadline(propose(ALICE, inTime)) + 14 days;
        propose(ALICE, tooLate);
        skip(VOTING_DELAY + 1);
        vote(ALICE, inTime, 1);
        vote(ALICE, tooLate, 1);
        vm.warp(expiresAt - DELAY);
        queue(inTime);

        skip(1);
        vm.expectRevert(
            abi.encodeWithSelector(
                ClusterGovernor.TooLateToQueue.selector, expiresAt + 1, expiresAt
            )
        );
        queue(tooLate);
        vm.warp(expiresAt);
        execute(inTime);
    }

    function test_aVoteIsExtendedOnce() public {
        Proposal memory proposal = toSlash(GUARDIAN, "cleaning");
        propose(BOB, proposal);
        skip(VOTING_DELAY + VOTING_PERIOD);
        vote(BOB, proposal, 1);
        uint256 end = governor.proposalDeadline(idOf(proposal));
        skip(VOTING_PERIOD / 2);
        vote(ALICE, proposal, 1);
        assertEq(governor.proposalDeadline(idOf(proposal)), end);
        assertEq(end, vm.getBlockTimestamp());
    }

    /// It was carried, and found to be bad before anybody queued it.
    function test_whatWasCarriedAndLeftAloneExpires() public {
        vm.prank(OWNER);
        Ownable2Step(address(nft)).transferOwnership(address(timelock));
        Proposal memory proposal = proposalOf(2, "the next release");
        (proposal.targets[0], proposal.calls[0]) =
        (address(nft), abi.encodeCall(Ownable2Step.acceptOwnership, ()));
        (proposal.targets[1], proposal.calls[1]) =
        (address(nft), abi.encodeCall(nft.addComposeHash, (HASH)));
        propose(ALICE, proposal);
        skip(VOTING_DELAY + 1);
        vote(ALICE, proposal, 1);
        skip(VOTING_PERIOD + 14 days - 1);
        expectState(proposal, IGovernor.ProposalState.Succeeded);
        skip(1);
        expectState(proposal, IGovernor.ProposalState.Expired);
        vm.expectPartialRevert(IGovernor.GovernorUnexpectedProposalState.selector);
        queue(proposal);
    }

    /// Nor can anybody go past the governor, which alone knows that it has.
    function test_whatWasQueuedAndLeftAloneExpires() public {
        Proposal memory proposal = toCall(
            address(params), abi.encodeCall(params.set, ("SUSPECT_AFTER_MS", 2000)), "slower"
        );
        propose(ALICE, proposal);
        pass(proposal);
        skip(14 days);
        expectState(proposal, IGovernor.ProposalState.Expired);
        vm.expectPartialRevert(IGovernor.GovernorUnexpectedProposalState.selector);
        execute(proposal);
        bytes32 salt = bytes32(bytes20(address(governor))) ^ hashOf(proposal);
        vm.expectRevert();
        timelock.executeBatch(proposal.targets, proposal.values, proposal.calls, 0, salt);
        assertEq(params.valueOf("SUSPECT_AFTER_MS"), 1000);
    }

    /// @notice BOB abstains with a quorum. Of three accounts with one wei each, the first votes for
    /// the proposal and the second against it.
    /// @param feintAt seconds after the start of the vote
    function proposeAndFeint(uint256 feintAt)
        private
        returns (Proposal memory proposal, uint256 regularDeadline)
    {
        for (uint256 key = 1; key <= 3; ++key) {
            stakeAs(vm.addr(key), 1);
        }
        proposal = toSlash(ALICE, "cleaning");
        regularDeadline = governor.proposalDeadline(propose(BOB, proposal));
        skip(VOTING_DELAY + bound(feintAt, 1, VOTING_PERIOD));
        vote(BOB, proposal, 2);
        vote(vm.addr(1), proposal, 1);
        vote(vm.addr(2), proposal, 0);
    }
}
