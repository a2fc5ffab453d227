// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IERC20Errors} from "@openzeppelin/contracts/interfaces/draft-IERC6093.sol";
import {IClusterStaking, Stake} from "../../src/optional/governance/IClusterStaking.sol";
import {GovernanceTest} from "./support/GovernanceTest.sol";

contract ClusterStakingTest is GovernanceTest {
    bytes32 private constant PERMIT_TYPEHASH = keccak256(
        "Permit(address owner,address spender,uint256 value,uint256 nonce,uint256 deadline)"
    );

    function test_refusesToDoNothing() public {
        bytes memory refusal = abi.encodeWithSelector(IClusterStaking.NoAmount.selector);
        vm.expectRevert(refusal);
        staking.stake(0);
        vm.expectRevert(refusal);
        staking.unstake(0);
        vm.expectRevert(refusal);
        staking.withdraw();
        vm.expectRevert(refusal);
        staking.payIn();
        vm.startPrank(address(timelock));
        vm.expectRevert(refusal);
        staking.slash(ALICE, 0);
    }

    function test_refusesToReleaseMoreThanIsStaked() public {
        vm.expectRevert(
            abi.encodeWithSelector(
                IClusterStaking.StakeTooSmall.selector, BOB, 200 ether + 1, 200 ether
            )
        );
        vm.prank(BOB);
        staking.unstake(200 ether + 1);
    }

    function test_refusesASlashingByWhoeverIsNotTheOwner() public {
        vm.expectRevert(abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, ALICE));
        vm.prank(ALICE);
        staking.slash(BOB, 1);
    }

    function test_aClaimWithoutARewardDoesNothing() public {
        vm.recordLogs();
        staking.claim(ALICE);
        vm.prank(ALICE);
        staking.claimTo(BOB);
        assertEq(vm.getRecordedLogs().length, 0);
    }

    /// They would gather, and all be earned by a single unit that somebody stakes.
    function test_whatIsPaidInWhileNobodyStakesIsTheOwners() public {
        unstakeAll();
        vm.expectEmit(address(staking));
        emit IClusterStaking.RewardsPassedOn(address(this), address(timelock), 3 ether);
        (bool sent,) = address(staking).call{value: 3 ether}("");
        assertTrue(sent);
        assertEq(address(timelock).balance, 3 ether);
        stakeAs(STRANGER, 1);
        assertEq(staking.rewardOf(STRANGER), 0);
    }

    function test_stakesByASignatureInOneCallWhoeverBroughtItBefore() public {
        for (uint256 i = 0; i < 2; ++i) {
            vm.prank(OWNER);
            // forge-lint: disable-next-line(erc20-unchecked-transfer)
            token.transfer(ALICE, 5 ether);
            uint256 deadline = vm.getBlockTimestamp();
            bytes32 permit = keccak256(
                abi.encode(PERMIT_TYPEHASH, ALICE, staking, 5 ether, token.nonces(ALICE), deadline)
            );
            bytes32 digest =
                keccak256(abi.encodePacked(bytes2(0x1901), token.DOMAIN_SEPARATOR(), permit));
            (uint8 v, bytes32 r, bytes32 s) = vm.sign(ALICE_KEY, digest);
            if (i == 1) token.permit(ALICE, address(staking), 5 ether, deadline, v, r, s);
            vm.prank(ALICE);
            staking.stakeWithPermit(5 ether, deadline, v, r, s);
        }
        assertEq(staking.stakeOf(ALICE).staked, 310 ether);
    }

    function test_refusesToStakeByAnothersSignature() public {
        vm.expectRevert(
            abi.encodeWithSelector(
                IERC20Errors.ERC20InsufficientAllowance.selector, address(staking), 0, 1
            )
        );
        vm.prank(ALICE);
        staking.stakeWithPermit(1, vm.getBlockTimestamp(), 27, bytes32(0), bytes32(0));
    }

    function test_givesStakesBackAfterTheCoolDown() public {
        vm.startPrank(ALICE);
        staking.unstake(100 ether);
        assertEq(staking.getVotes(ALICE), 200 ether);
        skip(20 days);
        // What waits already waits anew.
        staking.unstake(50 ether);
        uint256 readyAt = vm.getBlockTimestamp() + 56 days;
        assertStake(ALICE, Stake(150 ether, 150 ether, readyAt));
        skip(56 days - 1);
        vm.expectRevert(
            abi.encodeWithSelector(IClusterStaking.StillCooling.selector, ALICE, readyAt)
        );
        staking.withdraw();
        skip(1);
        staking.withdraw();
        assertEq(token.balanceOf(ALICE), 150 ether);
        assertStake(ALICE, Stake(150 ether, 0, readyAt));
    }

    function test_paysOutWhatHasCooledDownBeforeMoreDoes() public {
        vm.startPrank(ALICE);
        staking.unstake(100 ether);
        skip(56 days);
        vm.expectEmit(address(staking));
        emit IClusterStaking.Withdrawn(ALICE, 100 ether);
        staking.unstake(1 ether);
        assertEq(token.balanceOf(ALICE), 100 ether);
        assertStake(ALICE, Stake(199 ether, 1 ether, vm.getBlockTimestamp() + 56 days));
    }

    function test_votesFollowTheStakeToWhomItsAccountNamed() public {
        vm.prank(BOB);
        staking.delegate(ALICE);
        stakeAs(BOB, 1 ether);
        assertEq(staking.getVotes(ALICE), 501 ether);
        assertEq(staking.getVotes(BOB), 0);
        vm.prank(BOB);
        staking.unstake(101 ether);
        assertEq(staking.getVotes(ALICE), 400 ether);
    }

    function test_slashesWhatIsStakedThenWhatIsCooling() public {
        vm.prank(ALICE);
        staking.unstake(100 ether);
        uint256 readyAt = vm.getBlockTimestamp() + 56 days;
        vm.startPrank(address(timelock));
        staking.slash(ALICE, 50 ether);
        assertStake(ALICE, Stake(150 ether, 100 ether, readyAt));
        assertEq(staking.getVotes(ALICE), 150 ether);
        staking.slash(ALICE, 160 ether);
        assertStake(ALICE, Stake(0, 90 ether, readyAt));
        vm.expectEmit(address(staking));
        emit IClusterStaking.Slashed(ALICE, 0, 90 ether);
        staking.slash(ALICE, type(uint256).max);
        assertStake(ALICE, Stake(0, 0, readyAt));
        assertEq(token.totalSupply(), 700 ether);
        assertEq(staking.totalStaked(), 200 ether);
    }

    function test_sharesCoinsOverTwoWeeksByWhatIsStakedThen() public {
        staking.payIn{value: 10 ether}();
        assertEq(staking.rewardOf(ALICE), 0);
        skip(7 days);
        assertEq(staking.rewardOf(ALICE), 3 ether);
        stakeAs(STRANGER, 500 ether);
        // The five that are left are shared with these, in two weeks from now.
        (bool sent,) = address(staking).call{value: 5 ether}("");
        assertTrue(sent);
        skip(14 days);
        assertEq(staking.rewardOf(ALICE), 6 ether);
        assertEq(staking.rewardOf(BOB), 4 ether);
        assertEq(staking.rewardOf(STRANGER), 5 ether);
        skip(1 days);
        assertEq(staking.rewardOf(STRANGER), 5 ether);

        // Anyone may claim, but only the account is paid. It keeps its rewards when it is slashed.
        vm.prank(address(timelock));
        staking.slash(ALICE, type(uint256).max);
        vm.prank(BOB);
        staking.claim(ALICE);
        assertEq(ALICE.balance, 6 ether);
        assertEq(staking.rewardOf(ALICE), 0);
    }

    function test_anAccountCanHaveItsOwnRewardPaidElsewhere() public {
        staking.payIn{value: 10 ether}();
        skip(14 days);
        vm.etch(ALICE, hex"fe");
        vm.prank(STRANGER);
        staking.claimTo(ALICE);
        assertEq(staking.rewardOf(ALICE), 6 ether);
        vm.startPrank(ALICE);
        vm.expectRevert(IClusterStaking.NoReceiver.selector);
        staking.claimTo(address(0));
        staking.claimTo(BOB);
        assertEq(BOB.balance, 6 ether);
        assertEq(staking.rewardOf(ALICE), 0);
        assertEq(staking.rewardOf(BOB), 4 ether);
    }

    function test_whatTheLastStakerLeavesGoesToTheNext() public {
        staking.payIn{value: 14 ether}();
        skip(1 days);
        vm.prank(ALICE);
        staking.unstake(300 ether);
        vm.prank(BOB);
        staking.unstake(200 ether);
        skip(100 days);
        stakeAs(STRANGER, 1);
        skip(13 days);
        assertEq(staking.rewardOf(STRANGER), 13 ether);
    }

    /// Anyone may settle jobs: one by one, or all that are due while it has a stake.
    function test_whoStakesForOneTransactionEarnsNothing() public {
        stakeAs(STRANGER, 500 ether);
        staking.payIn{value: 10 ether}();
        vm.prank(STRANGER);
        staking.unstake(500 ether);
        skip(14 days);
        assertEq(staking.rewardOf(STRANGER), 0);
        assertEq(staking.rewardOf(ALICE), 6 ether);
    }

    function test_sharesNothingWhileNobodyStakes() public {
        staking.payIn{value: 10 ether}();
        skip(7 days);
        unstakeAll();
        skip(365 days);
        stakeAs(STRANGER, 1);
        assertEq(staking.rewardOf(STRANGER), 0);
        // One unit does not have all that is left, but what is due until others come.
        skip(7 days / 5);
        assertEq(staking.rewardOf(STRANGER), 1 ether);
        assertEq(staking.rewardOf(ALICE), 3 ether);
    }

    function test_tellsHowCoinsAreShared() public {
        uint256 start = vm.getBlockTimestamp();
        uint256 perSecond = uint256(10 ether * 1e36) / 14 days + 1;
        vm.expectEmit(address(staking));
        emit IClusterStaking.SharingChanged(0, perSecond, start, 14 days);
        vm.expectEmit(address(staking));
        emit IClusterStaking.RewardsPaidIn(address(this), 10 ether);
        staking.payIn{value: 10 ether}();

        skip(7 days);
        vm.expectEmit(address(staking));
        emit IClusterStaking.SharingChanged(0.01e36, perSecond, start + 7 days, 7 days);
        vm.prank(ALICE);
        staking.unstake(1);
    }

    function testFuzz_takesStakesInAnyOrder(uint96[3] memory amounts, uint96 coins) public {
        address[3] memory accounts = [STRANGER, GUARDIAN, ALICE];
        uint256 state = vm.snapshotState();
        uint256[3] memory rewards;
        for (uint256 round = 0; round < 2; ++round) {
            for (uint256 i = 0; i < 3; ++i) {
                uint256 at = round == 0 ? i : 2 - i;
                stakeAs(accounts[at], bound(amounts[at], 1, 100 ether));
            }
            staking.payIn{value: bound(coins, 1, type(uint96).max)}();
            skip(14 days);
            for (uint256 i = 0; i < 3; ++i) {
                if (round == 0) rewards[i] = staking.rewardOf(accounts[i]);
                else assertEq(staking.rewardOf(accounts[i]), rewards[i]);
            }
            if (round == 0) vm.revertToState(state);
        }
    }

    function unstakeAll() private {
        vm.prank(ALICE);
        staking.unstake(300 ether);
        vm.prank(BOB);
        staking.unstake(200 ether);
    }

    function assertStake(address account, Stake memory expected) private view {
        assertEq(abi.encode(staking.stakeOf(account)), abi.encode(expected));
    }
}
