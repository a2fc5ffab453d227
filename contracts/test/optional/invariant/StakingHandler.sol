// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {CommonBase} from "forge-std/Base.sol";
import {StdUtils} from "forge-std/StdUtils.sol";
import {ClusterStaking} from "../../../src/optional/governance/ClusterStaking.sol";
import {ClusterToken} from "../../../src/optional/governance/ClusterToken.sol";

/// @notice Drives two staking contracts through the same random calls. In the second one everybody claims after
/// each of them. No action reverts: what the contracts refuse is forgotten.
contract StakingHandler is CommonBase, StdUtils {
    uint256 public constant ACCOUNTS = 4;

    ClusterToken public immutable TOKEN =
        new ClusterToken("Cluster", "CLU", address(this), type(uint128).max);
    ClusterStaking[2] public stakings;
    address[ACCOUNTS] public accounts;
    mapping(address account => uint256)[2] public claimed;

    constructor() {
        for (uint256 i = 0; i < 2; ++i) {
            stakings[i] = new ClusterStaking(TOKEN, address(this));
        }
        for (uint256 i = 0; i < ACCOUNTS; ++i) {
            accounts[i] = vm.addr(i + 1);
            // forge-lint: disable-next-line(erc20-unchecked-transfer)
            TOKEN.transfer(accounts[i], type(uint96).max);
            vm.startPrank(accounts[i]);
            TOKEN.approve(address(stakings[0]), type(uint256).max);
            TOKEN.approve(address(stakings[1]), type(uint256).max);
            vm.stopPrank();
        }
    }

    function doStake(uint256 who, uint256 amount) external {
        // Few units as well as many, so that shares are uneven.
        amount = amount % 2 == 0 ? bound(amount, 0, 10) : bound(amount, 0, 1e24);
        attempt(accounts[who % ACCOUNTS], 0, abi.encodeCall(ClusterStaking.stake, (amount)));
    }

    function doUnstake(uint256 who, uint256 amount) external {
        address account = accounts[who % ACCOUNTS];
        amount = bound(amount, 0, stakings[0].stakeOf(account).staked + 1);
        attempt(account, 0, abi.encodeCall(ClusterStaking.unstake, (amount)));
    }

    function doWithdraw(uint256 who) external {
        attempt(accounts[who % ACCOUNTS], 0, abi.encodeCall(ClusterStaking.withdraw, ()));
    }

    function doSlash(uint256 who, uint256 amount) external {
        amount = bound(amount, 0, 1e24);
        bytes memory call =
            abi.encodeCall(ClusterStaking.slash, (accounts[who % ACCOUNTS], amount));
        attempt(address(this), 0, call);
    }

    function doDelegate(uint256 who, uint256 to) external {
        bytes memory call = abi.encodeWithSignature("delegate(address)", accounts[to % ACCOUNTS]);
        attempt(accounts[who % ACCOUNTS], 0, call);
    }

    function doPayIn(uint256 coins) external {
        coins = bound(coins, 0, 100 ether);
        vm.deal(address(this), 2 * coins);
        attempt(address(this), coins, abi.encodeCall(ClusterStaking.payIn, ()));
    }

    function doClaim(uint256 who) external {
        claim(0, accounts[who % ACCOUNTS]);
    }

    function doWait(uint256 time) external {
        vm.warp(vm.getBlockTimestamp() + bound(time, 1, 10 days));
    }

    function attempt(address caller, uint256 value, bytes memory call) private {
        for (uint256 i = 0; i < 2; ++i) {
            vm.prank(caller);
            (bool done,) = address(stakings[i]).call{value: value}(call);
            // What was refused left no trace to look for.
            if (!done) return;
        }
        for (uint256 i = 0; i < ACCOUNTS; ++i) {
            claim(1, accounts[i]);
        }
    }

    function claim(uint256 i, address account) private {
        uint256 before = account.balance;
        (bool done,) = address(stakings[i]).call(abi.encodeCall(ClusterStaking.claim, (account)));
        if (done) claimed[i][account] += account.balance - before;
    }
}
