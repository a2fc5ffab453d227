// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IGovernor} from "@openzeppelin/contracts/governance/IGovernor.sol";
import {GovernanceTest} from "./GovernanceTest.sol";

/// @notice A governed cluster, and what proposals go through.
abstract contract ProposalTest is GovernanceTest {
    struct Proposal {
        address[] targets;
        uint256[] values;
        bytes[] calls;
        string why;
    }

    function proposalOf(uint256 actions, string memory why)
        internal
        pure
        returns (Proposal memory)
    {
        return Proposal(new address[](actions), new uint256[](actions), new bytes[](actions), why);
    }

    /// @notice A proposal with one action.
    function toCall(address target, bytes memory call, string memory why)
        internal
        pure
        returns (Proposal memory proposal)
    {
        proposal = proposalOf(1, why);
        (proposal.targets[0], proposal.calls[0]) = (target, call);
    }

    function toSlash(address account, string memory why) internal view returns (Proposal memory) {
        return
            toCall(
                address(staking), abi.encodeCall(staking.slash, (account, type(uint256).max)), why
            );
    }

    function toDismissGuardian() internal view returns (Proposal memory) {
        return toCall(
            address(governor), abi.encodeCall(governor.setProposalGuardian, (address(0))), "leave"
        );
    }

    function propose(address proposer, Proposal memory proposal) internal returns (uint256) {
        vm.prank(proposer);
        return governor.propose(proposal.targets, proposal.values, proposal.calls, proposal.why);
    }

    /// @param side 0: against, 1: for, 2: abstain
    function vote(address voter, Proposal memory proposal, uint8 side) internal {
        uint256 id = idOf(proposal);
        vm.prank(voter);
        governor.castVote(id, side);
    }

    /// @notice From the proposal to the timelock, by ALICE's votes.
    function pass(Proposal memory proposal) internal {
        skip(VOTING_DELAY + 1);
        vote(ALICE, proposal, 1);
        skip(VOTING_PERIOD);
        queue(proposal);
    }

    function queue(Proposal memory proposal) internal {
        governor.queue(proposal.targets, proposal.values, proposal.calls, hashOf(proposal));
    }

    function execute(Proposal memory proposal) internal {
        governor.execute(proposal.targets, proposal.values, proposal.calls, hashOf(proposal));
    }

    function cancel(address account, Proposal memory proposal) internal {
        vm.prank(account);
        governor.cancel(proposal.targets, proposal.values, proposal.calls, hashOf(proposal));
    }

    function idOf(Proposal memory proposal) internal view returns (uint256) {
        return governor.getProposalId(
            proposal.targets, proposal.values, proposal.calls, hashOf(proposal)
        );
    }

    function hashOf(Proposal memory proposal) internal pure returns (bytes32) {
        return keccak256(bytes(proposal.why));
    }

    function expectState(Proposal memory proposal, IGovernor.ProposalState expected)
        internal
        view
    {
        assertEq(uint8(governor.state(idOf(proposal))), uint8(expected));
    }
}
