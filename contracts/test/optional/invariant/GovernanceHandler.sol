// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IGovernor} from "@openzeppelin/contracts/governance/IGovernor.sol";
import {Stake} from "../../../src/optional/governance/IClusterStaking.sol";
import {ProposalTest} from "../support/ProposalTest.sol";

/// @notice Drives votes, stakes and the rules of both through random calls. Half of all tokens stay with OWNER, who takes
/// part in nothing. No action reverts: what the contracts refuse is forgotten.
contract GovernanceHandler is ProposalTest {
    uint256 private constant ACCOUNTS = 4;

    address[ACCOUNTS] private _accounts;
    Proposal[] private _proposals;
    mapping(address account => uint256) private _slashed;
    /// What an account voted for a proposal with, and had lost to slashings by then.
    mapping(uint256 id => mapping(address account => uint256)) private _weight;
    mapping(uint256 id => mapping(address account => uint256)) private _slashedBefore;
    /// Somebody who voted for what was executed was out of reach by then.
    bool public escaped;
    uint256 public executed;

    constructor() {
        setUp();
        _accounts = [ALICE, BOB, GUARDIAN, STRANGER];
        vm.startPrank(ALICE);
        staking.unstake(50 ether);
        vm.stopPrank();
    }

    /// @param kind of change; all but the first two are of the rules by which it is decided
    function doPropose(uint256 who, uint256 kind, uint256 value) public {
        bytes memory call;
        address target = address(governor);
        kind %= 9;
        if (kind == 0) {
            (target, call) =
            (address(params), abi.encodeCall(params.set, ("SUSPECT_AFTER_MS", 2000)));
        } else if (kind == 1) {
            address account = _accounts[value % ACCOUNTS];
            (target, call) = (address(staking), abi.encodeCall(staking.slash, (account, 10 ether)));
        } else if (kind == 2) {
            call = abi.encodeCall(governor.setProposalGuardian, (_accounts[value % ACCOUNTS]));
        } else if (kind == 3) {
            call = abi.encodeCall(governor.setVotingPeriod, (uint32(bound(value, 0, 8 days))));
        } else if (kind == 4) {
            call = abi.encodeCall(governor.setVotingDelay, (uint48(bound(value, 0, 8 days))));
        } else if (kind == 5) {
            call = abi.encodeCall(governor.updateQuorumNumerator, (bound(value, 0, 101)));
        } else if (kind == 6) {
            call = abi.encodeCall(governor.setProposalThreshold, (bound(value, 0, 2000 ether)));
        } else if (kind == 7) {
            uint48 extension = uint48(bound(value, 0, 8 days));
            call = abi.encodeCall(governor.setLateQuorumVoteExtension, (extension));
        } else {
            target = address(timelock);
            call = abi.encodeCall(timelock.updateDelay, (bound(value, 0, 30 days)));
        }
        Proposal memory proposal = toCall(target, call, vm.toString(_proposals.length));
        bytes memory proposing = abi.encodeCall(
            governor.propose, (proposal.targets, proposal.values, proposal.calls, proposal.why)
        );
        if (attempt(_accounts[who % ACCOUNTS], address(governor), proposing)) {
            _proposals.push(proposal);
        }
    }

    /// @param side mostly for it
    function doVote(uint256 who, uint256 which, uint8 side) public {
        if (_proposals.length == 0) return;
        address voter = _accounts[who % ACCOUNTS];
        uint256 id = idOf(_proposals[which % _proposals.length]);
        side = side % 5 > 2 ? 1 : side % 5;
        if (!attempt(voter, address(governor), abi.encodeCall(governor.castVote, (id, side)))) {
            return;
        }
        if (side != 1) return;
        uint256 start = governor.proposalSnapshot(id);
        _weight[id][voter] = governor.getVotes(voter, start);
        _slashedBefore[id][voter] = _slashed[voter];
    }

    /// @notice Does what is next for a proposal, at a time at which it can be done.
    /// @param late how much of that time has passed: who hurries nobody escapes
    function doCarry(uint256 which, uint256 late) public {
        if (_proposals.length == 0) return;
        Proposal memory proposal = _proposals[which % _proposals.length];
        uint256 id = idOf(proposal);
        IGovernor.ProposalState state = governor.state(id);
        uint256 end = governor.proposalDeadline(id);
        if (state == IGovernor.ProposalState.Pending) {
            waitUntil(governor.proposalSnapshot(id) + 1);
        } else if (state == IGovernor.ProposalState.Active) {
            waitUntil(bound(late, vm.getBlockTimestamp(), end + 1));
        } else if (state == IGovernor.ProposalState.Succeeded) {
            uint256 lastToQueue = end + governor.EXPIRY() - timelock.getMinDelay();
            if (vm.getBlockTimestamp() > lastToQueue) return;
            waitUntil(bound(late, end + 1, lastToQueue));
            this.queueing(proposal);
        } else if (state == IGovernor.ProposalState.Queued) {
            waitUntil(bound(late, governor.proposalEta(id), end + governor.EXPIRY()));
            try this.executing(proposal) {
                ++executed;
                judge(id);
            } catch {}
        }
    }

    /// @notice All that a proposal goes through, without anybody in its way.
    function doDecide(uint256 kind, uint256 value, uint256 late) external {
        uint256 which = _proposals.length;
        doPropose(0, kind, value);
        if (_proposals.length == which) return;
        doCarry(which, late);
        doVote(0, which, 1);
        doVote(1, which, 1);
        // An account that votes for harm unstakes in the same minute.
        if (late % 4 == 0) doUnstake(1, type(uint256).max);
        doCarry(which, type(uint256).max);
        doCarry(which, late);
        doCarry(which, late);
    }

    function doCancel(uint256 who, uint256 which) external {
        if (_proposals.length == 0) return;
        Proposal memory proposal = _proposals[which % _proposals.length];
        bytes memory cancelling = abi.encodeCall(
            governor.cancel, (proposal.targets, proposal.values, proposal.calls, hashOf(proposal))
        );
        attempt(_accounts[who % ACCOUNTS], address(governor), cancelling);
    }

    function doStake(uint256 who, uint256 amount) external {
        address account = _accounts[who % ACCOUNTS];
        amount = bound(amount, 0, token.balanceOf(account));
        vm.prank(account);
        token.approve(address(staking), amount);
        attempt(account, address(staking), abi.encodeCall(staking.stake, (amount)));
    }

    function doUnstake(uint256 who, uint256 amount) public {
        address account = _accounts[who % ACCOUNTS];
        amount = bound(amount, 0, staking.stakeOf(account).staked);
        attempt(account, address(staking), abi.encodeCall(staking.unstake, (amount)));
    }

    function doWithdraw(uint256 who) external {
        attempt(_accounts[who % ACCOUNTS], address(staking), abi.encodeCall(staking.withdraw, ()));
    }

    function doWait(uint256 time) external {
        skip(bound(time, 1, 10 days));
    }

    /// @notice OWNER stakes its half, and dismisses the guardian: the one proposal that nobody can cancel.
    /// @return within how many seconds
    function changeTheRules() external returns (uint256) {
        uint256 start = vm.getBlockTimestamp();
        uint256 stake = token.balanceOf(OWNER);
        vm.startPrank(OWNER);
        token.approve(address(staking), stake);
        staking.stake(stake);
        vm.stopPrank();
        skip(1);
        Proposal memory proposal = toDismissGuardian();
        uint256 id = propose(OWNER, proposal);
        waitUntil(governor.proposalSnapshot(id) + 1);
        vote(OWNER, proposal, 1);
        waitUntil(governor.proposalDeadline(id) + 1);
        queue(proposal);
        waitUntil(governor.proposalEta(id));
        execute(proposal);
        return vm.getBlockTimestamp() - start;
    }

    function queueing(Proposal memory proposal) external {
        queue(proposal);
    }

    function executing(Proposal memory proposal) external {
        uint256[ACCOUNTS] memory before;
        for (uint256 i = 0; i < ACCOUNTS; ++i) {
            before[i] = inReach(_accounts[i]);
        }
        execute(proposal);
        for (uint256 i = 0; i < ACCOUNTS; ++i) {
            _slashed[_accounts[i]] += before[i] - inReach(_accounts[i]);
        }
    }

    /// @dev Each account that voted for the proposal must still have that much to lose after two more
    /// votes in a row, begun now.
    function judge(uint256 id) private {
        uint256 one = governor.votingDelay() + governor.votingPeriod()
            + governor.lateQuorumVoteExtension() + timelock.getMinDelay();
        uint256 next = vm.getBlockTimestamp() + 2 * one;
        for (uint256 i = 0; i < ACCOUNTS; ++i) {
            address voter = _accounts[i];
            uint256 lost = _slashed[voter] - _slashedBefore[id][voter];
            Stake memory stake = staking.stakeOf(voter);
            uint256 left = stake.staked + (stake.readyAt > next ? stake.cooling : 0);
            if (left + lost < _weight[id][voter]) escaped = true;
        }
    }

    function inReach(address account) private view returns (uint256) {
        Stake memory stake = staking.stakeOf(account);
        return stake.staked + stake.cooling;
    }

    function waitUntil(uint256 time) private {
        if (time > vm.getBlockTimestamp()) vm.warp(time);
    }

    function attempt(address caller, address to, bytes memory call) private returns (bool done) {
        vm.prank(caller);
        (done,) = to.call(call);
    }
}
