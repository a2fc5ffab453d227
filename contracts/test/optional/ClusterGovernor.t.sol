// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {IGovernor} from "@openzeppelin/contracts/governance/IGovernor.sol";
import {TimelockController} from "@openzeppelin/contracts/governance/TimelockController.sol";
import {ClusterGovernor} from "../../src/optional/governance/ClusterGovernor.sol";
import {GovernanceTest} from "./support/GovernanceTest.sol";

contract ClusterGovernorTest is GovernanceTest {
    bytes32 private constant HASH = keccak256("the next release");

    struct Proposal {
        address[] targets;
        uint256[] values;
        bytes[] calls;
        string why;
    }

    function test_changesWhatTheClusterAllowsAndFollowsByAVoteAndADelay() public {
        vm.prank(OWNER);
        Ownable2Step(address(nft)).transferOwnership(address(timelock));
        Proposal memory its = proposalOf(3, "the next release");
        // The timelock accepts by the same vote: so the contract goes to nobody who cannot act.
        (its.targets[0], its.calls[0]) =
        (address(nft), abi.encodeCall(Ownable2Step.acceptOwnership, ()));
        (its.targets[1], its.calls[1]) = (address(nft), abi.encodeCall(nft.addComposeHash, (HASH)));
        (its.targets[2], its.calls[2]) =
        (address(params), abi.encodeCall(params.set, ("SUSPECT_AFTER_MS", 2000)));
        uint256 id = propose(its);
        expectState(id, IGovernor.ProposalState.Pending);

        skip(VOTING_DELAY + 1);
        signVote(id);
        skip(VOTING_PERIOD);
        queue(its);
        skip(DELAY - 1);
        vm.expectPartialRevert(TimelockController.TimelockUnexpectedOperationState.selector);
        execute(its);
        assertFalse(nft.allowedComposeHashes(HASH));

        skip(1);
        execute(its);
        assertTrue(nft.allowedComposeHashes(HASH));
        assertEq(params.valueOf("SUSPECT_AFTER_MS"), 2000);
        vm.expectRevert(abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, OWNER));
        vm.prank(OWNER);
        nft.removeComposeHash(HASH);
    }

    function test_countsStakesAsTheyWereWhenTheVoteBegan() public {
        Proposal memory its = toSet(2000);
        uint256 id = propose(its);
        vm.prank(BOB);
        staking.unstake(200 ether);
        skip(VOTING_DELAY + 1);
        stakeAs(STRANGER, 400 ether);

        vm.prank(STRANGER);
        assertEq(governor.castVote(id, 0), 0);
        vm.prank(BOB);
        assertEq(governor.castVote(id, 0), 0);
        vm.startPrank(ALICE);
        staking.unstake(300 ether);
        assertEq(governor.castVote(id, 1), 300 ether);
    }

    function test_needsAQuorumOfAllTokensNotOfWhatIsStaked() public {
        vm.prank(ALICE);
        staking.unstake(101 ether);
        vm.prank(BOB);
        staking.unstake(200 ether);
        uint256 id = propose(toSet(2000));
        skip(VOTING_DELAY + 1);
        vm.prank(ALICE);
        governor.castVote(id, 1);
        assertEq(governor.quorum(governor.proposalSnapshot(id)), 200 ether);
        skip(VOTING_PERIOD);
        expectState(id, IGovernor.ProposalState.Defeated);
    }

    function test_refusesProposalsOfWhoHasTooFewVotes() public {
        Proposal memory its = toSet(2000);
        vm.expectRevert(
            abi.encodeWithSelector(
                IGovernor.GovernorInsufficientProposerVotes.selector, STRANGER, 0, 10 ether
            )
        );
        vm.prank(STRANGER);
        governor.propose(its.targets, its.values, its.calls, its.why);
    }

    function test_aGuardianCancelsWhatWasCarriedAndNothingElse() public {
        Proposal memory its = toSet(2000);
        uint256 id = carry(its);
        vm.startPrank(STRANGER);
        expectCannotCancel(id, STRANGER);
        cancel(its);
        vm.startPrank(GUARDIAN);
        cancel(its);
        expectState(id, IGovernor.ProposalState.Canceled);
        skip(DELAY);
        vm.expectPartialRevert(IGovernor.GovernorUnexpectedProposalState.selector);
        execute(its);

        bytes memory refusal =
            abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, GUARDIAN);
        vm.expectRevert(refusal);
        params.set("SUSPECT_AFTER_MS", 2000);
        vm.expectRevert(refusal);
        staking.slash(ALICE, 1);
        vm.expectPartialRevert(IGovernor.GovernorOnlyExecutor.selector);
        governor.setProposalGuardian(STRANGER);
        bytes32[4] memory roles = [
            timelock.DEFAULT_ADMIN_ROLE(),
            timelock.PROPOSER_ROLE(),
            timelock.CANCELLER_ROLE(),
            timelock.EXECUTOR_ROLE()
        ];
        for (uint256 i = 0; i < roles.length; ++i) {
            assertFalse(timelock.hasRole(roles[i], GUARDIAN));
        }
    }

    function test_nobodyButTheVotesHasPowerOverTheTimelock() public view {
        assertFalse(timelock.hasRole(timelock.DEFAULT_ADMIN_ROLE(), address(governance)));
        assertFalse(timelock.hasRole(timelock.DEFAULT_ADMIN_ROLE(), address(timelock)));
        assertFalse(timelock.hasRole(timelock.PROPOSER_ROLE(), address(governance)));
        assertTrue(timelock.hasRole(timelock.PROPOSER_ROLE(), address(governor)));
        assertTrue(timelock.hasRole(timelock.EXECUTOR_ROLE(), address(governor)));
        assertFalse(timelock.hasRole(timelock.EXECUTOR_ROLE(), address(0)));
        assertEq(staking.owner(), address(timelock));
        assertEq(params.owner(), address(timelock));
    }

    function test_aGuardianCannotKeepItselfInOffice() public {
        Proposal memory its = toName(STRANGER, 1);
        uint256 id = carry(its);
        vm.expectRevert(
            abi.encodeWithSelector(ClusterGovernor.GuardianCannotKeepOffice.selector, GUARDIAN)
        );
        vm.prank(GUARDIAN);
        cancel(its);
        skip(DELAY);
        execute(its);
        expectState(id, IGovernor.ProposalState.Executed);

        its = toSet(2000);
        id = carry(its);
        vm.prank(GUARDIAN);
        expectCannotCancel(id, GUARDIAN);
        cancel(its);
        vm.prank(STRANGER);
        cancel(its);
        expectState(id, IGovernor.ProposalState.Canceled);
    }

    function test_aGuardianCancelsWhatHidesBehindItsDismissal() public {
        Proposal memory its = toName(address(0), 2);
        (its.targets[1], its.calls[1]) =
        (address(params), abi.encodeCall(params.set, ("SUSPECT_AFTER_MS", 2000)));
        uint256 id = carry(its);
        vm.prank(GUARDIAN);
        cancel(its);
        expectState(id, IGovernor.ProposalState.Canceled);

        // These proposals call another contract, or another function of the governor.
        its = toSet(2000);
        id = carry(its);
        vm.prank(GUARDIAN);
        cancel(its);
        its = toSet(2000);
        (its.targets[0], its.calls[0]) =
        (address(governor), abi.encodeCall(governor.setVotingPeriod, (1)));
        id = carry(its);
        vm.prank(GUARDIAN);
        cancel(its);
        expectState(id, IGovernor.ProposalState.Canceled);
    }

    function test_slashesByAVoteWhoIsOnTheWayOut() public {
        Proposal memory its = proposalOf(1, "bob sold his votes");
        (its.targets[0], its.calls[0]) =
        (address(staking), abi.encodeCall(staking.slash, (BOB, 150 ether)));
        propose(its);
        vm.prank(BOB);
        staking.unstake(200 ether);
        skip(VOTING_DELAY + 1);
        signVote(idOf(its));
        skip(VOTING_PERIOD);
        queue(its);
        skip(DELAY);
        execute(its);
        assertEq(staking.stakeOf(BOB).cooling, 50 ether);
        assertEq(token.totalSupply(), 850 ether);
    }

    function test_slashesAGuardianWhoCancelledItBeforeItIsGone() public {
        stakeAs(GUARDIAN, 100 ether);
        Proposal memory slashing = proposalOf(1, "the guardian sold its votes");
        (slashing.targets[0], slashing.calls[0]) =
        (address(staking), abi.encodeCall(staking.slash, (GUARDIAN, 100 ether)));
        propose(slashing);
        vm.prank(GUARDIAN);
        staking.unstake(100 ether);
        skip(VOTING_DELAY + VOTING_PERIOD + DELAY);
        vm.prank(GUARDIAN);
        cancel(slashing);

        Proposal memory dismissal = toName(address(0), 1);
        slashing.why = "the guardian sold its votes, and cancelled this";
        uint256[2] memory ids = [propose(dismissal), propose(slashing)];
        skip(VOTING_DELAY + 1);
        vm.startPrank(ALICE);
        governor.castVote(ids[0], 1);
        governor.castVote(ids[1], 1);
        vm.stopPrank();
        skip(VOTING_PERIOD);
        queue(dismissal);
        queue(slashing);
        skip(DELAY);
        execute(dismissal);
        execute(slashing);
        assertEq(staking.stakeOf(GUARDIAN).cooling, 0);
        assertGt(staking.stakeOf(GUARDIAN).readyAt, vm.getBlockTimestamp());
    }

    function toSet(uint64 value) private view returns (Proposal memory its) {
        // Each time another one: what was cancelled cannot be proposed again.
        its = proposalOf(1, vm.toString(vm.getBlockTimestamp()));
        (its.targets[0], its.calls[0]) =
        (address(params), abi.encodeCall(params.set, ("SUSPECT_AFTER_MS", value)));
    }

    function toName(address guardian, uint256 actions) private view returns (Proposal memory its) {
        its = proposalOf(actions, "another guardian");
        (its.targets[0], its.calls[0]) =
        (address(governor), abi.encodeCall(governor.setProposalGuardian, (guardian)));
    }

    function proposalOf(uint256 actions, string memory why)
        private
        pure
        returns (Proposal memory)
    {
        return Proposal(new address[](actions), new uint256[](actions), new bytes[](actions), why);
    }

    /// @notice Up to the timelock's delay.
    function carry(Proposal memory its) private returns (uint256 id) {
        id = propose(its);
        skip(VOTING_DELAY + 1);
        vm.prank(ALICE);
        governor.castVote(id, 1);
        skip(VOTING_PERIOD);
        queue(its);
    }

    function propose(Proposal memory its) private returns (uint256) {
        vm.prank(ALICE);
        return governor.propose(its.targets, its.values, its.calls, its.why);
    }

    /// @notice Alice's, brought by a stranger.
    function signVote(uint256 id) private {
        bytes32 ballot = keccak256(
            abi.encode(governor.BALLOT_TYPEHASH(), id, 1, ALICE, governor.nonces(ALICE))
        );
        (uint8 v, bytes32 r, bytes32 s) =
            vm.sign(ALICE_KEY, digestFor("ClusterGovernor", address(governor), ballot));
        vm.prank(STRANGER);
        governor.castVoteBySig(id, 1, ALICE, abi.encodePacked(r, s, v));
    }

    function queue(Proposal memory its) private {
        governor.queue(its.targets, its.values, its.calls, keccak256(bytes(its.why)));
    }

    function execute(Proposal memory its) private {
        governor.execute(its.targets, its.values, its.calls, keccak256(bytes(its.why)));
    }

    function cancel(Proposal memory its) private {
        governor.cancel(its.targets, its.values, its.calls, keccak256(bytes(its.why)));
    }

    function idOf(Proposal memory its) private view returns (uint256) {
        return
            governor.getProposalId(its.targets, its.values, its.calls, keccak256(bytes(its.why)));
    }

    function expectState(uint256 id, IGovernor.ProposalState state) private view {
        assertEq(uint8(governor.state(id)), uint8(state));
    }

    function expectCannotCancel(uint256 id, address caller) private {
        vm.expectRevert(
            abi.encodeWithSelector(IGovernor.GovernorUnableToCancel.selector, id, caller)
        );
    }
}
