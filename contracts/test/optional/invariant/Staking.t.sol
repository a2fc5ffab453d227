// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {StdAssertions} from "forge-std/StdAssertions.sol";
import {StdInvariant} from "forge-std/StdInvariant.sol";
import {ClusterStaking} from "../../../src/optional/governance/ClusterStaking.sol";
import {Stake} from "../../../src/optional/governance/IClusterStaking.sol";
import {StakingHandler} from "./StakingHandler.sol";

/// @notice What holds of stakes and rewards after any sequence of calls by anyone.
contract StakingInvariants is StdAssertions, StdInvariant {
    StakingHandler private handler;

    function setUp() public {
        handler = new StakingHandler();
        targetContract(address(handler));
    }

    function invariant_holdsAllStakesAndRewards() public view {
        for (uint256 i = 0; i < 2; ++i) {
            ClusterStaking staking = handler.stakings(i);
            (uint256 staked, uint256 cooling, uint256 rewards, uint256 votes) = sums(staking);
            assertEq(handler.TOKEN().balanceOf(address(staking)), staked + cooling);
            assertGe(address(staking).balance, rewards);
            assertEq(staking.totalStaked(), staked);
            assertEq(votes, staked);
        }
    }

    function invariant_itMakesNoDifferenceWhenWhoClaims() public view {
        for (uint256 a = 0; a < handler.ACCOUNTS(); ++a) {
            assertEq(earned(0, handler.accounts(a)), earned(1, handler.accounts(a)));
        }
    }

    function earned(uint256 i, address account) private view returns (uint256) {
        return handler.claimed(i, account) + handler.stakings(i).rewardOf(account);
    }

    function sums(ClusterStaking staking)
        private
        view
        returns (uint256 staked, uint256 cooling, uint256 rewards, uint256 votes)
    {
        for (uint256 a = 0; a < handler.ACCOUNTS(); ++a) {
            address account = handler.accounts(a);
            Stake memory its = staking.stakeOf(account);
            staked += its.staked;
            cooling += its.cooling;
            rewards += staking.rewardOf(account);
            votes += staking.getVotes(account);
        }
    }
}
