// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {ProposalTest} from "./support/ProposalTest.sol";

contract RecoveryByVoteTest is ProposalTest {
    function test_needsNoMemberAndCostsNoStake() public {
        startCluster(3);
        stakeAs(wallets(0), 5 ether);
        vm.prank(OWNER);
        Ownable2Step(address(nft)).transferOwnership(address(timelock));
        vm.prank(address(timelock));
        Ownable2Step(address(nft)).acceptOwnership();

        Proposal memory proposal = proposalOf(2, "all machines are lost");
        (proposal.targets[0], proposal.targets[1]) = (address(nft), address(nft));
        proposal.calls[0] = abi.encodeCall(nft.declareRecovery, (recoveryRequest(1)));
        proposal.calls[1] = abi.encodeCall(nft.mint, (wallets(3)));
        propose(ALICE, proposal);
        pass(proposal);
        skip(DELAY);
        execute(proposal);
        register(3, 4);
        assertMandate(2, 3);

        vm.startPrank(wallets(0));
        staking.unstake(5 ether);
        skip(staking.COOL_DOWN_SECONDS());
        staking.withdraw();
        assertEq(token.balanceOf(wallets(0)), 5 ether);
    }
}
