// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @notice An account's tokens in the contract, in the token's smallest unit.
struct Stake {
    /// These tokens vote and earn rewards.
    uint256 staked;
    /// Unstaked tokens. They neither vote nor earn, and can still be slashed.
    uint256 cooling;
    /// When the cooling tokens can be withdrawn, in seconds since the Unix epoch.
    uint256 readyAt;
}

/// @title Staking of the cluster's voting token
interface IClusterStaking {
    event Staked(address indexed account, uint256 amount);
    event Unstaked(address indexed account, uint256 amount, uint256 readyAt);
    event Withdrawn(address indexed account, uint256 amount);
    /// @notice These amounts of staked and of cooling tokens were burnt.
    event Slashed(address indexed account, uint256 staked, uint256 cooling);
    /// @notice Coins were paid in. Stakes share them over the next 14 days.
    event RewardsPaidIn(address indexed from, uint256 amount);
    /// @notice The new rate at which rewards are shared. It is emitted before each change of the
    /// total stake or of the rewards. A part is 10^-36 wei.
    /// @param earnedPerUnit parts that each staked unit has earned since the last such event
    /// @param perSecond parts that all stakes share in each second
    /// @param since now, in seconds since the Unix epoch
    /// @param time how many seconds the rate applies. Seconds in which nobody stakes do not count
    event SharingChanged(uint256 earnedPerUnit, uint256 perSecond, uint256 since, uint256 time);
    /// @notice Nobody had staked: the coins went to the contract's owner.
    event RewardsPassedOn(address indexed from, address indexed owner, uint256 amount);
    event RewardClaimed(address indexed account, uint256 amount);

    error NoAmount();
    /// @notice The account has staked less than this amount.
    error StakeTooSmall(address account, uint256 amount, uint256 staked);
    error StillCooling(address account, uint256 readyAt);
    /// @notice The owner cannot be changed or removed.
    error OwnerIsFixed();
    error NoReceiver();

    /// @notice Stakes tokens that the caller has approved. A caller without a delegate becomes its
    /// own.
    function stake(uint256 amount) external;

    /// @notice Like `stake`, with an EIP-2612 permit instead of an earlier approval.
    function stakeWithPermit(uint256 amount, uint256 deadline, uint8 v, bytes32 r, bytes32 s)
        external;

    /// @notice Ends the votes and rewards of an amount at once. It can be withdrawn after the
    /// cool-down. Tokens that have cooled down are paid out first. The cool-down starts again for
    /// the others.
    function unstake(uint256 amount) external;

    /// @notice Pays out the caller's tokens that have cooled down.
    function withdraw() external;

    /// @notice Burns an account's staked tokens, then its cooling ones. Only the owner may call it.
    /// @param amount may exceed what the account has, so that it cannot escape by withdrawing a
    /// little. If it has nothing, nothing happens
    function slash(address account, uint256 amount) external;

    /// @notice Shares coins among the stakes of the next 14 days. A plain transfer does the same.
    /// While nobody stakes, the owner gets the coins.
    function payIn() external payable;

    /// @notice Pays an account its rewards, if it has any. Anyone may call it.
    function claim(address account) external;

    /// @notice Pays the caller's rewards to another address, for callers that cannot receive coins.
    function claimTo(address receiver) external;

    function stakeOf(address account) external view returns (Stake memory);

    /// @notice What `claim` would pay, in wei.
    function rewardOf(address account) external view returns (uint256);

    function totalStaked() external view returns (uint256);
}
