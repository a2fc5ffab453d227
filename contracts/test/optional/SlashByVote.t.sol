// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ProposalTest} from "./support/ProposalTest.sol";

/// @notice No stake is gone before the votes that can burn it have ended.
contract SlashByVoteTest is ProposalTest {
    /// It is in office until its dismissal is executed, and so cancels the second slashing as well.
    function test_aGuardianIsSlashedThoughItCancelsAllThatItCan() public {
        stakeAs(GUARDIAN, 100 ether);
        Proposal memory slashing = toSlash(GUARDIAN, "first");
        propose(ALICE, slashing);
        vm.prank(GUARDIAN);
        staking.unstake(100 ether);
        pass(slashing);
        skip(DELAY - 1);
        cancel(GUARDIAN, slashing);

        Proposal memory dismissal = toDismissGuardian();
        slashing.why = "second";
        propose(ALICE, dismissal);
        propose(ALICE, slashing);
        skip(VOTING_DELAY + 1);
        vote(ALICE, dismissal, 1);
        vote(ALICE, slashing, 1);
        skip(VOTING_PERIOD);
        queue(dismissal);
        queue(slashing);
        cancel(GUARDIAN, slashing);
        skip(DELAY);
        execute(dismissal);

        slashing.why = "third";
        propose(ALICE, slashing);
        pass(slashing);
        skip(DELAY);
        execute(slashing);
        assertEq(staking.stakeOf(GUARDIAN).cooling, 0);
        assertEq(token.balanceOf(GUARDIAN), 0);
    }

    /// The harm passes in the last second and is executed on the last day. Only then does ALICE act.
    function test_whoVotedForHarmIsSlashedThoughTheGuardianHelps() public {
        Proposal memory harm = toCall(
            address(params), abi.encodeCall(params.set, ("SUSPECT_AFTER_MS", 60_000)), "harm"
        );
        propose(BOB, harm);
        skip(VOTING_DELAY + 1);
        vm.prank(BOB);
        staking.unstake(200 ether);
        skip(VOTING_PERIOD - 1);
        vote(BOB, harm, 1);
        skip(VOTING_PERIOD / 2 + 1);
        queue(harm);
        skip(governor.EXPIRY() - 1);
        execute(harm);

        Proposal memory dismissal = toDismissGuardian();
        Proposal memory slashing = toSlash(BOB, "first");
        propose(ALICE, dismissal);
        propose(ALICE, slashing);
        cancel(GUARDIAN, slashing);
        pass(dismissal);
        skip(DELAY);
        execute(dismissal);
        slashing.why = "second";
        propose(ALICE, slashing);
        pass(slashing);
        skip(DELAY);
        assertLt(vm.getBlockTimestamp(), staking.stakeOf(BOB).readyAt);
        execute(slashing);
        assertEq(staking.stakeOf(BOB).cooling, 0);
        assertEq(token.balanceOf(BOB), 0);
    }

    /// Three extended votes: the harm, executed on its last day, the guardian's dismissal, and the slashing.
    function test_theSlowestRulesLeaveTimeToSlash() public view {
        uint256 longestVote = governor.VOTE_MAX() + governor.VOTE_MAX() / 2;
        uint256 slowest = 3 * longestVote + governor.EXPIRY() + 2 * timelock.DELAY_MAX();
        assertLt(slowest, staking.COOL_DOWN_SECONDS());
        assertLt(timelock.DELAY_MAX(), governor.EXPIRY());
    }

    function test_anAccountThatWithdrawsSavesNoOther() public {
        stakeAs(STRANGER, 1);
        vm.prank(STRANGER);
        staking.unstake(1);
        skip(staking.COOL_DOWN_SECONDS());
        Proposal memory both = proposalOf(2, "both");
        (both.targets[0], both.calls[0]) = (address(staking), toSlash(STRANGER, "").calls[0]);
        (both.targets[1], both.calls[1]) = (address(staking), toSlash(BOB, "").calls[0]);
        propose(ALICE, both);
        pass(both);
        skip(DELAY);
        vm.prank(STRANGER);
        staking.withdraw();
        execute(both);
        assertEq(staking.stakeOf(BOB).staked, 0);
        assertEq(token.balanceOf(STRANGER), 1);
    }

    function test_burntTokensStillCountInAVoteThatHadBegun() public {
        Proposal memory slashing = toSlash(BOB, "slash");
        propose(ALICE, slashing);
        pass(slashing);
        Proposal memory revenge = toSlash(ALICE, "revenge");
        uint256 id = propose(BOB, revenge);
        skip(DELAY);
        execute(slashing);
        assertEq(staking.stakeOf(BOB).staked, 0);
        vote(BOB, revenge, 1);
        (, uint256 inFavour,) = governor.proposalVotes(id);
        assertEq(inFavour, 200 ether);
    }
}
