// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Governor} from "@openzeppelin/contracts/governance/Governor.sol";
import {TimelockController} from "@openzeppelin/contracts/governance/TimelockController.sol";
import {
    GovernorCountingSimple
} from "@openzeppelin/contracts/governance/extensions/GovernorCountingSimple.sol";
import {
    GovernorProposalGuardian
} from "@openzeppelin/contracts/governance/extensions/GovernorProposalGuardian.sol";
import {
    GovernorSettings
} from "@openzeppelin/contracts/governance/extensions/GovernorSettings.sol";
import {
    GovernorTimelockControl
} from "@openzeppelin/contracts/governance/extensions/GovernorTimelockControl.sol";
import {GovernorVotes} from "@openzeppelin/contracts/governance/extensions/GovernorVotes.sol";
import {
    GovernorVotesQuorumFraction
} from "@openzeppelin/contracts/governance/extensions/GovernorVotesQuorumFraction.sol";
import {IVotes} from "@openzeppelin/contracts/governance/utils/IVotes.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

/// @notice A governor's initial settings. Proposals can change all of them.
struct GovernorTerms {
    /// Seconds from a proposal to the start of its vote. Stakes count as of that start.
    uint48 votingDelay;
    /// In seconds.
    uint32 votingPeriod;
    /// Votes that a proposer needs.
    uint256 proposalThreshold;
    /// The percentage of all tokens that must vote for a proposal or abstain.
    uint256 quorumPercent;
    /// May cancel proposals, and nothing else. Zero: there is no guardian.
    address guardian;
}

/// @title Decides proposals by vote, and executes them through a timelock
///
/// SAFETY ASSUMES that nobody has enough votes to pass a harmful proposal against all other voters;
/// that the timelock takes operations only from this contract and has no administrator; and that
/// its delay gives users time to leave the contracts that it owns. That delay is too short to
/// withdraw a stake. Stakes are protected otherwise: a proposal succeeds only if it was passing
/// throughout the last half period of its vote, so its opponents always have that long to respond.
///
/// LIVENESS ASSUMES that a quorum votes. No setting can prevent later votes. A guardian whose key
/// was stolen can cancel every proposal except the one that dismisses it.
///
/// WHO MAY: accounts with enough votes may propose, and accounts with any votes may vote. Anyone
/// may queue a passed proposal, and execute it until 14 days after its vote. The guardian may
/// cancel a proposal until it is executed.
contract ClusterGovernor is
    GovernorSettings,
    GovernorCountingSimple,
    GovernorVotesQuorumFraction,
    GovernorTimelockControl,
    GovernorProposalGuardian
{
    /// @notice Passed proposals expire this many seconds after their vote.
    event ExpirySet(uint256 expiry);
    /// @notice The proposal started to pass in the second half of its vote, which now ends later.
    event ProposalExtended(uint256 indexed proposalId, uint64 extendedDeadline);
    /// @notice The voting period changed, and with it the extension of later proposals' votes.
    event LateQuorumVoteExtensionSet(uint64 oldVoteExtension, uint64 newVoteExtension);

    /// @notice The guardian cannot cancel its own dismissal.
    error GuardianCannotKeepOffice(address guardian);
    /// @notice Voting delay and voting period together are too long: a stake could be withdrawn
    /// before a vote slashes it.
    error VoteTooLong(uint256 length, uint256 most);
    /// @notice The voting period is so short that voters could miss it.
    error VoteTooShort(uint256 period, uint256 least);
    /// @notice The extension of a late vote is always half of the voting period.
    error ExtensionFollowsPeriod();
    /// @notice The quorum is zero, or so high that it may never be reached.
    error QuorumOutOfBounds(uint256 percent, uint256 least, uint256 most);
    /// @notice A proposal that raises the quorum needs as many votes in favour as the new quorum.
    error QuorumAboveSupport(uint256 newQuorum, uint256 votesInFavour);
    /// @notice The vote would make a failing proposal pass after its regular period has ended.
    error TooLateToPass(uint256 regularDeadline);
    /// @notice The proposal would expire before the timelock's delay ends.
    error TooLateToQueue(uint256 readyAt, uint256 expiresAt);
    /// @notice The timelock cannot be replaced.
    error TimelockIsFixed();

    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;
    /// @notice Counts changes of the governance contracts that programs for this version can
    /// ignore. Revision 0 has no such function.
    uint256 public constant REVISION = 1;
    /// @notice Maximum of voting delay and voting period together, in seconds.
    uint256 public constant VOTE_MAX = 7 days;
    /// @notice How long after its vote a proposal can still be executed, in seconds.
    uint256 public constant EXPIRY = 14 days;
    /// @dev In percent of all tokens.
    uint256 private constant QUORUM_MIN = 1;
    uint256 private constant QUORUM_MAX = 50;

    /// @notice Minimum voting period, in seconds: one day, or the initial period if that is less.
    uint256 public immutable PERIOD_MIN;

    mapping(uint256 proposalId => uint256) private _extendedDeadlines;

    constructor(IVotes votes, TimelockController timelock_, GovernorTerms memory terms)
        Governor("ClusterGovernor")
        GovernorSettings(terms.votingDelay, terms.votingPeriod, terms.proposalThreshold)
        GovernorVotes(votes)
        GovernorVotesQuorumFraction(terms.quorumPercent)
        GovernorTimelockControl(timelock_)
    {
        PERIOD_MIN = Math.min(terms.votingPeriod, 1 days);
        _setProposalGuardian(terms.guardian);
        // The expiry never changes. Members read only events, and learn it from this one.
        emit ExpirySet(EXPIRY);
    }

    /// @notice Cancels a proposal that is not executed yet. Only the guardian may call it. If
    /// proposers could, they could block another's proposal by sending the same text first and
    /// cancelling it.
    function cancel(
        address[] memory targets,
        uint256[] memory values,
        bytes[] memory calldatas,
        bytes32 descriptionHash
    ) public override returns (uint256) {
        require(
            msg.sender != proposalGuardian() || !_onlyNamesGuardian(targets, calldatas),
            GuardianCannotKeepOffice(msg.sender)
        );
        return super.cancel(targets, values, calldatas, descriptionHash);
    }

    /// @notice Always reverts. A short extension would let a proposal pass in the last second.
    function setLateQuorumVoteExtension(uint48) external pure {
        revert ExtensionFollowsPeriod();
    }

    /// @notice Always reverts. With a timelock in which this contract has no roles, no proposal
    /// could be queued again. To replace the governance, transfer what the timelock owns.
    function updateTimelock(TimelockController) public pure override {
        revert TimelockIsFixed();
    }

    /// @notice Seconds by which the vote on a new proposal can be extended.
    function lateQuorumVoteExtension() external view returns (uint256) {
        return votingPeriod() / 2;
    }

    /// @notice The last second of a proposal's vote, including any extension.
    function proposalDeadline(uint256 proposalId) public view override returns (uint256) {
        return Math.max(super.proposalDeadline(proposalId), _extendedDeadlines[proposalId]);
    }

    /// @notice As in `IGovernor`, except that passed proposals expire.
    function state(uint256 proposalId)
        public
        view
        override(Governor, GovernorTimelockControl)
        returns (ProposalState current)
    {
        current = super.state(proposalId);
        bool isCarried = current == ProposalState.Succeeded || current == ProposalState.Queued;
        if (isCarried && clock() > proposalDeadline(proposalId) + EXPIRY) {
            return ProposalState.Expired;
        }
    }

    /// @notice Votes that a proposer needs, at most the quorum.
    function proposalThreshold()
        public
        view
        override(Governor, GovernorSettings)
        returns (uint256)
    {
        return Math.min(super.proposalThreshold(), quorum(clock() - 1));
    }

    function _setVotingDelay(uint48 newVotingDelay) internal override {
        _requireShortVote(newVotingDelay + votingPeriod());
        super._setVotingDelay(newVotingDelay);
    }

    /// @dev A parent's constructor calls this too, while `PERIOD_MIN` is still zero.
    function _setVotingPeriod(uint32 newVotingPeriod) internal override {
        require(newVotingPeriod >= PERIOD_MIN, VoteTooShort(newVotingPeriod, PERIOD_MIN));
        _requireShortVote(votingDelay() + newVotingPeriod);
        emit LateQuorumVoteExtensionSet(uint64(votingPeriod() / 2), newVotingPeriod / 2);
        super._setVotingPeriod(newVotingPeriod);
    }

    function _updateQuorumNumerator(uint256 percent) internal override {
        require(
            percent >= QUORUM_MIN && percent <= QUORUM_MAX,
            QuorumOutOfBounds(percent, QUORUM_MIN, QUORUM_MAX)
        );
        super._updateQuorumNumerator(percent);
    }

    function _castVote(
        uint256 proposalId,
        address account,
        uint8 support,
        string memory reason,
        bytes memory params
    ) internal override returns (uint256 weight) {
        bool wasPassing = _isPassing(proposalId);
        weight = super._castVote(proposalId, account, support, reason, params);
        if (!wasPassing && _isPassing(proposalId)) _leaveTimeToRespond(proposalId);
    }

    function _queueOperations(
        uint256 proposalId,
        address[] memory targets,
        uint256[] memory values,
        bytes[] memory calldatas,
        bytes32 descriptionHash
    ) internal override(Governor, GovernorTimelockControl) returns (uint48 readyAt) {
        readyAt = super._queueOperations(proposalId, targets, values, calldatas, descriptionHash);
        uint256 expiresAt = proposalDeadline(proposalId) + EXPIRY;
        require(readyAt <= expiresAt, TooLateToQueue(readyAt, expiresAt));
    }

    /// @dev The quorum can rise only as far as the votes for that proposal reach. Otherwise a
    /// minority that wins one vote could put the quorum out of the majority's reach, and so escape
    /// slashing. A limit per step would not help, because a proposal can take many steps.
    function _executeOperations(
        uint256 proposalId,
        address[] memory targets,
        uint256[] memory values,
        bytes[] memory calldatas,
        bytes32 descriptionHash
    ) internal override(Governor, GovernorTimelockControl) {
        uint256 oldPercent = quorumNumerator();
        super._executeOperations(proposalId, targets, values, calldatas, descriptionHash);
        uint256 newPercent = quorumNumerator();
        if (newPercent <= oldPercent) return;

        uint256 supply = token().getPastTotalSupply(proposalSnapshot(proposalId));
        uint256 newQuorum = Math.mulDiv(supply, newPercent, quorumDenominator());
        (, uint256 votesInFavour,) = proposalVotes(proposalId);
        require(votesInFavour >= newQuorum, QuorumAboveSupport(newQuorum, votesInFavour));
    }

    function _validateCancel(uint256, address caller)
        internal
        view
        override(Governor, GovernorProposalGuardian)
        returns (bool)
    {
        return caller == proposalGuardian();
    }

    // Solidity requires these overrides. The order of inheritance decides which parent runs.

    function proposalNeedsQueuing(uint256 proposalId)
        public
        view
        override(Governor, GovernorTimelockControl)
        returns (bool)
    {
        return super.proposalNeedsQueuing(proposalId);
    }

    function _cancel(
        address[] memory targets,
        uint256[] memory values,
        bytes[] memory calldatas,
        bytes32 descriptionHash
    ) internal override(Governor, GovernorTimelockControl) returns (uint256) {
        return super._cancel(targets, values, calldatas, descriptionHash);
    }

    function _executor()
        internal
        view
        override(Governor, GovernorTimelockControl)
        returns (address)
    {
        return super._executor();
    }

    /// @dev Call this when a proposal starts to pass. In the second half of the regular period,
    /// that adds half a period to the vote. During the extension it is refused, because a vote
    /// that could be extended again would outlast the cool-down of stakes.
    ///
    /// OpenZeppelin's `GovernorPreventLateQuorum` is not enough: a few wei can trigger its one
    /// extension and make the proposal fail again, and one more wei then wins in the last second.
    function _leaveTimeToRespond(uint256 proposalId) private {
        uint256 regularDeadline = super.proposalDeadline(proposalId);
        require(clock() <= regularDeadline, TooLateToPass(regularDeadline));
        uint256 halfPeriod = (regularDeadline - proposalSnapshot(proposalId)) / 2;
        if (clock() + halfPeriod <= regularDeadline || _extendedDeadlines[proposalId] != 0) {
            return;
        }

        uint256 extendedDeadline = regularDeadline + halfPeriod;
        _extendedDeadlines[proposalId] = extendedDeadline;
        emit ProposalExtended(proposalId, uint64(extendedDeadline));
    }

    /// @dev The votes come first, because the quorum cannot be read before the vote begins.
    function _isPassing(uint256 proposalId) private view returns (bool) {
        return _voteSucceeded(proposalId) && _quorumReached(proposalId);
    }

    function _requireShortVote(uint256 length) private pure {
        require(length <= VOTE_MAX, VoteTooLong(length, VOTE_MAX));
    }

    /// @dev A proposal with further actions can be cancelled, because they could be harmful.
    function _onlyNamesGuardian(address[] memory targets, bytes[] memory calldatas)
        private
        view
        returns (bool)
    {
        return targets.length == 1 && targets[0] == address(this)
            && bytes4(calldatas[0]) == this.setProposalGuardian.selector;
    }
}
