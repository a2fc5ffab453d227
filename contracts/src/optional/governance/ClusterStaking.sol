// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {Votes} from "@openzeppelin/contracts/governance/utils/Votes.sol";
import {Address} from "@openzeppelin/contracts/utils/Address.sol";
import {EIP712} from "@openzeppelin/contracts/utils/cryptography/EIP712.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";
import {Time} from "@openzeppelin/contracts/utils/types/Time.sol";
import {ClusterToken} from "./ClusterToken.sol";
import {IClusterStaking, Stake} from "./IClusterStaking.sol";

/// @title Staked tokens, which vote, earn rewards and can be slashed
///
/// SAFETY ASSUMES that the owner slashes only after a vote, as a timelock does; that less than
/// 2^112 wei is ever paid in; and that three proposals take less time than the cool-down. These
/// three are a harmful one, the dismissal of a guardian that cancels slashings, and a slashing.
///
/// LIVENESS ASSUMES nothing: only a slashing can keep an account from withdrawing its stake.
///
/// WHO MAY: the owner may slash. Anyone may stake, pay in rewards, and have an account's rewards
/// paid to it. Nobody can move another account's stake, or change the owner.
contract ClusterStaking is Ownable2Step, Votes, IClusterStaking {
    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;
    /// @notice Under the slowest rules the three proposals take 51.5 days: three extended votes of
    /// 10.5 days, 14 days until the first is executed, and a timelock of 3 for the others.
    uint256 public constant COOL_DOWN_SECONDS = 56 days;
    /// @notice The time over which a payment is shared. If it were shared at once, somebody could
    /// stake, settle all pending fees in the same transaction, and get most of them.
    uint256 public constant SHARING_SECONDS = 14 days;
    /// @dev Rewards are counted in this many parts per wei, so that rounding does not depend on
    /// when accounts claim.
    uint256 private constant PARTS = 1e36;

    struct Earnings {
        /// In parts of a wei.
        uint256 parts;
        /// The value of `_perUnitNow()` when `parts` was last updated.
        uint256 countedPerUnit;
    }

    ClusterToken public immutable TOKEN;

    /// @inheritdoc IClusterStaking
    uint256 public totalStaked;
    /// @dev Accumulated reward per staked unit at `_since`, in parts of a wei.
    uint256 private _perUnit;
    /// @dev From `_since` on, all stakes share `_perSecond` parts a second, for `_timeLeft`
    /// seconds.
    uint256 private _perSecond;
    uint256 private _timeLeft;
    uint256 private _since;
    mapping(address account => Stake) private _stakes;
    mapping(address account => Earnings) private _earnings;

    constructor(ClusterToken token, address owner) Ownable(owner) EIP712("ClusterStaking", "1") {
        TOKEN = token;
    }

    receive() external payable {
        payIn();
    }

    /// @inheritdoc IClusterStaking
    function stake(uint256 amount) public {
        _requireSome(amount);

        _share(0);
        _count(msg.sender);
        _stakes[msg.sender].staked += amount;
        totalStaked += amount;
        _moveDelegateVotes(address(0), delegates(msg.sender), amount);
        if (delegates(msg.sender) == address(0)) _delegate(msg.sender, msg.sender);
        emit Staked(msg.sender, amount);

        // The token is a `ClusterToken`: it reverts on failure, and makes no calls.
        // forge-lint: disable-next-line(erc20-unchecked-transfer)
        TOKEN.transferFrom(msg.sender, address(this), amount);
    }

    /// @inheritdoc IClusterStaking
    function stakeWithPermit(uint256 amount, uint256 deadline, uint8 v, bytes32 r, bytes32 s)
        external
    {
        // Somebody else may have submitted the permit first. Then the allowance is there already.
        // If it is not, `stake` reverts.
        try TOKEN.permit(msg.sender, address(this), amount, deadline, v, r, s) {} catch {}
        stake(amount);
    }

    /// @inheritdoc IClusterStaking
    function unstake(uint256 amount) external {
        Stake storage its = _stakes[msg.sender];
        _requireSome(amount);
        require(amount <= its.staked, StakeTooSmall(msg.sender, amount, its.staked));
        // Otherwise tokens that have cooled down would be locked again.
        if (its.cooling > 0 && block.timestamp >= its.readyAt) withdraw();

        _reduce(msg.sender, amount);
        its.cooling += amount;
        its.readyAt = block.timestamp + COOL_DOWN_SECONDS;
        emit Unstaked(msg.sender, amount, its.readyAt);
    }

    /// @inheritdoc IClusterStaking
    function withdraw() public {
        Stake storage its = _stakes[msg.sender];
        uint256 amount = its.cooling;
        _requireSome(amount);
        require(block.timestamp >= its.readyAt, StillCooling(msg.sender, its.readyAt));

        its.cooling = 0;
        emit Withdrawn(msg.sender, amount);

        // forge-lint: disable-next-line(erc20-unchecked-transfer)
        TOKEN.transfer(msg.sender, amount);
    }

    /// @inheritdoc IClusterStaking
    function slash(address account, uint256 amount) external onlyOwner {
        _requireSome(amount);
        // Only a vote slashes. Even two conflicting checkpoints do not show who is to blame: a
        // leader with a broken enclave can send an honest member one log, and another one after
        // that member restarts without its disk. So one operator could have another's stake burnt.
        // A guilty operator would lose nothing, as it can stake from an unrelated account.
        Stake storage its = _stakes[account];
        uint256 fromStaked = Math.min(amount, its.staked);
        uint256 fromCooling = Math.min(amount - fromStaked, its.cooling);
        // A revert would let one account that withdraws void a proposal that slashes several.
        if (fromStaked + fromCooling == 0) return;

        _reduce(account, fromStaked);
        its.cooling -= fromCooling;
        emit Slashed(account, fromStaked, fromCooling);

        // The tokens are burnt, because a recipient would have a reason to vote for slashing.
        TOKEN.burn(fromStaked + fromCooling);
    }

    /// @inheritdoc IClusterStaking
    function payIn() public payable {
        _requireSome(msg.value);
        if (totalStaked == 0) {
            _passOn();
            return;
        }

        _share(msg.value);
        emit RewardsPaidIn(msg.sender, msg.value);
    }

    /// @inheritdoc IClusterStaking
    function claim(address account) external {
        _claim(account, account);
    }

    /// @inheritdoc IClusterStaking
    function claimTo(address receiver) external {
        require(receiver != address(0), NoReceiver());
        _claim(msg.sender, receiver);
    }

    /// @notice Always reverts. A new owner could slash without a vote.
    function transferOwnership(address) public pure override {
        revert OwnerIsFixed();
    }

    /// @notice Always reverts. Without an owner, the voters for that could never be slashed.
    function renounceOwnership() public pure override {
        revert OwnerIsFixed();
    }

    /// @inheritdoc IClusterStaking
    function stakeOf(address account) external view returns (Stake memory) {
        return _stakes[account];
    }

    /// @inheritdoc IClusterStaking
    function rewardOf(address account) public view returns (uint256) {
        return _partsOf(account) / PARTS;
    }

    /// @notice The token's total supply. A quorum based on stakes would be zero while nobody
    /// stakes.
    function getPastTotalSupply(uint256 timepoint) public view override returns (uint256) {
        return TOKEN.getPastTotalSupply(timepoint);
    }

    /// @notice Counts seconds, like the token's clock.
    function clock() public view override returns (uint48) {
        return Time.timestamp();
    }

    // forge-lint: disable-next-line(mixed-case-function)
    function CLOCK_MODE() public pure override returns (string memory) {
        return "mode=timestamp";
    }

    /// @dev If coins piled up here, the first account to stake a single unit would get them all.
    function _passOn() private {
        address to = owner();
        emit RewardsPassedOn(msg.sender, to, msg.value);

        Address.sendValue(payable(to), msg.value);
    }

    function _claim(address account, address receiver) private {
        uint256 amount = rewardOf(account);
        // Anyone may claim for an account, so a revert would let anyone void the account's own call.
        if (amount == 0) return;

        _count(account);
        _earnings[account].parts -= amount * PARTS;
        emit RewardClaimed(account, amount);

        Address.sendValue(payable(receiver), amount);
    }

    function _requireSome(uint256 amount) private pure {
        require(amount > 0, NoAmount());
    }

    function _reduce(address account, uint256 amount) private {
        _share(0);
        _count(account);
        _stakes[account].staked -= amount;
        totalStaked -= amount;
        _moveDelegateVotes(delegates(account), address(0), amount);
    }

    /// @dev Updates the reward per unit. Call it before `totalStaked` changes.
    /// @param coins a new payment. It is added to the rest of earlier ones, and the sharing period
    /// starts again
    function _share(uint256 coins) private {
        if (_timeLeft + coins == 0) return;
        uint256 perUnit = _perUnitNow();
        // The sharing period is paused while nobody stakes.
        if (totalStaked > 0) _timeLeft -= _timePassed();
        if (coins > 0) {
            // Rounded up, so that no account is a wei short. The excess stays below one wei for
            // 10^29 payments.
            _perSecond = (_perSecond * _timeLeft + coins * PARTS) / SHARING_SECONDS + 1;
            _timeLeft = SHARING_SECONDS;
        }
        emit SharingChanged(perUnit - _perUnit, _perSecond, block.timestamp, _timeLeft);
        (_perUnit, _since) = (perUnit, block.timestamp);
    }

    function _timePassed() private view returns (uint256) {
        return Math.min(block.timestamp - _since, _timeLeft);
    }

    function _perUnitNow() private view returns (uint256) {
        return _perUnit + (totalStaked == 0 ? 0 : _perSecond * _timePassed() / totalStaked);
    }

    /// @dev Updates an account's earnings. Call it before its stake changes.
    function _count(address account) private {
        Earnings storage its = _earnings[account];
        its.parts = _partsOf(account);
        its.countedPerUnit = _perUnitNow();
    }

    function _partsOf(address account) private view returns (uint256) {
        Earnings storage its = _earnings[account];
        return its.parts + _stakes[account].staked * (_perUnitNow() - its.countedPerUnit);
    }

    function _getVotingUnits(address account) internal view override returns (uint256) {
        return _stakes[account].staked;
    }
}
