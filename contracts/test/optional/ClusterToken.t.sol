// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ClusterToken} from "../../src/optional/governance/ClusterToken.sol";
import {GovernanceTest} from "./support/GovernanceTest.sol";

contract ClusterTokenTest is GovernanceTest {
    /// The token would show votes that the governor does not count.
    function test_refusesToDelegate() public {
        vm.expectRevert(ClusterToken.DelegateInStakingContract.selector);
        vm.prank(OWNER);
        token.delegate(STRANGER);

        uint256 expiry = vm.getBlockTimestamp();
        bytes32 typeHash = keccak256("Delegation(address delegatee,uint256 nonce,uint256 expiry)");
        bytes32 delegation = keccak256(abi.encode(typeHash, STRANGER, 0, expiry));
        (uint8 v, bytes32 r, bytes32 s) =
            vm.sign(ALICE_KEY, digestFor("Cluster", address(token), delegation));
        vm.expectRevert(ClusterToken.DelegateInStakingContract.selector);
        token.delegateBySig(STRANGER, 0, expiry, v, r, s);
    }

    function test_isAllowedBySignature() public {
        vm.prank(OWNER);
        // forge-lint: disable-next-line(erc20-unchecked-transfer)
        token.transfer(ALICE, 5);
        uint256 deadline = vm.getBlockTimestamp();
        bytes32 typeHash = keccak256(
            "Permit(address owner,address spender,uint256 value,uint256 nonce,uint256 deadline)"
        );
        bytes32 permit = keccak256(
            abi.encode(typeHash, ALICE, address(staking), 5, token.nonces(ALICE), deadline)
        );
        (uint8 v, bytes32 r, bytes32 s) =
            vm.sign(ALICE_KEY, digestFor("Cluster", address(token), permit));
        token.permit(ALICE, address(staking), 5, deadline, v, r, s);
        vm.prank(ALICE);
        staking.stake(5);
        assertEq(token.balanceOf(ALICE), 0);
    }

    function test_knowsHowMuchThereWas() public {
        uint256 before = vm.getBlockTimestamp();
        skip(1);
        vm.prank(OWNER);
        token.burn(100 ether);
        skip(1);
        assertEq(token.getPastTotalSupply(before), 1000 ether);
        assertEq(token.getPastTotalSupply(before + 1), 900 ether);
    }

    function test_countsInSecondsAsStakesDo() public view {
        assertEq(token.CLOCK_MODE(), "mode=timestamp");
        assertEq(staking.CLOCK_MODE(), token.CLOCK_MODE());
        assertEq(governor.CLOCK_MODE(), token.CLOCK_MODE());
    }
}
