// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {StdAssertions} from "forge-std/StdAssertions.sol";
import {StdInvariant} from "forge-std/StdInvariant.sol";
import {IDstackMembershipNFT} from "../../src/interfaces/IDstackMembershipNFT.sol";
import {FormerMember, Recovery} from "../../src/interfaces/IRecoveries.sol";
import {
    ClusterView,
    Member,
    NodeStanding,
    NodeView
} from "../../src/interfaces/MembershipTypes.sol";
import {Handler} from "./Handler.sol";

/// @notice What holds after any sequence of calls by anyone.
contract MembershipInvariants is StdAssertions, StdInvariant {
    Handler private handler;
    IDstackMembershipNFT private nft;

    function setUp() public {
        handler = new Handler();
        nft = IDstackMembershipNFT(handler.contractUnderTest());
        targetContract(address(handler));
        bytes4[] memory setUpOnly = new bytes4[](1);
        setUpOnly[0] = handler.setUp.selector;
        excludeSelector(FuzzSelector({addr: address(handler), selectors: setUpOnly}));
    }

    /// @dev One test for all: forge makes the calls anew for each test, and they take the time.
    /// forge-config: default.invariant.runs = 64
    /// forge-config: deep.invariant.runs = 512
    function invariant_allHold() public view {
        ClusterView memory cluster = nft.cluster();
        Member[] memory members = cluster.members;
        Member[] memory pending = nft.pending();
        mandateNeverFalls();
        if (cluster.mandate == 0) nothingIsDecidedBeforeAGenesis(cluster, pending);
        else leaderIsAnActiveMember(cluster);
        revokedMemberNeverTakesOffice();
        rosterChangesOnlyWithTheMandate();
        lookupsAgreeWithTheRoster(members, pending);
        slotsAscendAndNoneIsBothActiveAndPending(members, pending);
        quorumIsAMajorityAndTheRosterIsBounded(members.length);
        nobodyVotesTwiceAndOnlyMembersDo(members);
        quorumOfVotesEndsTheMandate(members);
        beginningsOnlyGrowAndOnlyByColdStarts();
        nobodyDepartsButByItsOwnItsHoldersOrAQuorumsWord();
        noMemberIsRemovedThatIsNeitherDepartingNorRevoked();
        anchorsGrow();
        permitListsOnlyMembers(members);
        excusedFormerMembersOnceRegisteredAndAreNotActive(members);
        onlyTheOwnerAndTheGuardianGivePermits();
        tokenInUseStaysWithItsHolder();
        theOwnerCanAlwaysRecoverAndNobodyElseCan();
        abandonedClustersAreKeptAndNeverReturn(cluster);
        anchorBelongsToThePresentCluster(cluster);
    }

    function nothingIsDecidedBeforeAGenesis(ClusterView memory cluster, Member[] memory pending)
        private
        view
    {
        assertGt(nft.recoveries().length, 0);
        assertLt(cluster.members.length, cluster.genesisSize);
        assertEq(cluster.beginnings.length + cluster.coldMandate + pending.length, 0);
        assertEq(nft.coldStartPermit() + nft.excusedFormerMembers().length, 0);
    }

    function theOwnerCanAlwaysRecoverAndNobodyElseCan() private view {
        assertFalse(handler.recoveryIgnoredItsCaller());
    }

    function abandonedClustersAreKeptAndNeverReturn(ClusterView memory cluster) private view {
        assertFalse(handler.formerNodeActed());
        Recovery[] memory recoveries = nft.recoveries();
        for (uint64 i = 0; i < recoveries.length; ++i) {
            (bytes32[] memory beginnings, FormerMember[] memory members) =
                nft.abandonedCluster(i + 1);
            assertEq(keccak256(abi.encode(beginnings, members)), handler.abandonedHashes(i));
            if (cluster.mandate != 0) assertGt(cluster.coldMandate, recoveries[i].lastMandate);
            for (uint256 j = 0; j < beginnings.length; ++j) {
                assertFalse(hasBeginning(cluster, beginnings[j]));
            }
        }
    }

    function anchorBelongsToThePresentCluster(ClusterView memory cluster) private view {
        bytes32 beginning = nft.latestAnchor().beginning;
        assertTrue(beginning == 0 || hasBeginning(cluster, beginning));
    }

    function mandateNeverFalls() private view {
        assertFalse(handler.mandateFell());
        if (nft.mandate() != 0) assertEq(nft.mandate(), handler.lastMandate());
    }

    function leaderIsAnActiveMember(ClusterView memory cluster) private pure {
        bool found = false;
        for (uint256 i = 0; i < cluster.members.length; ++i) {
            found = found || cluster.members[i].slot == cluster.leader;
        }
        assertTrue(found);
    }

    function revokedMemberNeverTakesOffice() private view {
        assertFalse(handler.revokedMemberTookOffice());
    }

    function rosterChangesOnlyWithTheMandate() private view {
        assertFalse(handler.rosterChangedWithinMandate());
    }

    function lookupsAgreeWithTheRoster(Member[] memory members, Member[] memory pending)
        private
        view
    {
        NodeStanding seated = nft.mandate() == 0 ? NodeStanding.Genesis : NodeStanding.Active;
        for (uint256 i = 0; i < members.length; ++i) {
            assertLookups(members[i], members[i].revoked ? NodeStanding.Revoked : seated);
        }
        for (uint256 i = 0; i < pending.length; ++i) {
            assertLookups(pending[i], NodeStanding.Pending);
        }
    }

    function slotsAscendAndNoneIsBothActiveAndPending(
        Member[] memory members,
        Member[] memory pending
    ) private pure {
        uint256 taken = bitmapOf(members) ^ bitmapOf(pending);
        assertEq(taken, bitmapOf(members) | bitmapOf(pending));
    }

    function quorumIsAMajorityAndTheRosterIsBounded(uint256 memberCount) private view {
        assertEq(nft.quorum(), memberCount / 2 + 1);
        assertTrue(memberCount > 0 || nft.mandate() == 0);
        assertLe(memberCount, nft.maxMembers());
    }

    function nobodyVotesTwiceAndOnlyMembersDo(Member[] memory members) private view {
        uint64 mandate = nft.mandate();
        uint256 voters = nft.votersOf(mandate);
        assertEq(voters & ~bitmapOf(members), 0);
        assertEq(countOf(voters), handler.votesCast(mandate));
    }

    function quorumOfVotesEndsTheMandate(Member[] memory members) private view {
        uint256 voters = nft.votersOf(nft.mandate());
        uint256 votes = 0;
        for (uint256 i = 0; i < members.length; ++i) {
            if (!members[i].revoked && (voters >> members[i].slot) & 1 == 1) ++votes;
        }
        assertLt(votes, nft.quorum());
    }

    function beginningsOnlyGrowAndOnlyByColdStarts() private view {
        assertFalse(handler.beginningChanged());
        assertFalse(handler.beganWithoutColdStart());
    }

    function nobodyDepartsButByItsOwnItsHoldersOrAQuorumsWord() private view {
        assertFalse(handler.departedWithoutConsent());
    }

    function noMemberIsRemovedThatIsNeitherDepartingNorRevoked() private view {
        assertFalse(handler.removedWithoutLeaving());
    }

    function permitListsOnlyMembers(Member[] memory members) private view {
        assertEq(nft.coldStartPermit() & ~bitmapOf(members), 0);
    }

    function excusedFormerMembersOnceRegisteredAndAreNotActive(Member[] memory members)
        private
        view
    {
        address[] memory excused = nft.excusedFormerMembers();
        for (uint256 i = 0; i < excused.length; ++i) {
            assertNotEq(nft.nodeOf(excused[i]).tokenId, 0);
            for (uint256 j = 0; j < members.length; ++j) {
                assertNotEq(excused[i], members[j].wallet);
            }
        }
    }

    function onlyTheOwnerAndTheGuardianGivePermits() private view {
        assertFalse(handler.strangerGavePermit());
    }

    function anchorsGrow() private view {
        assertFalse(handler.anchorFell());
    }

    function tokenInUseStaysWithItsHolder() private view {
        assertFalse(handler.tokenMovedInUse());
    }

    function assertLookups(Member memory member, NodeStanding standing) private view {
        NodeView memory node = nft.nodeOf(member.wallet);
        assertEq(uint8(node.standing), uint8(standing));
        assertEq(node.slot, member.slot);
        assertEq(node.tokenId, member.tokenId);
        assertEq(nft.tokenFor(member.wallet), member.tokenId);
        assertEq(nft.isRevoked(member.tokenId), member.revoked);
        assertTrue(nft.locked(member.tokenId));
        assertFalse(nft.isVoid(member.tokenId));
    }

    function hasBeginning(ClusterView memory cluster, bytes32 beginning)
        private
        pure
        returns (bool)
    {
        for (uint256 i = 0; i < cluster.beginnings.length; ++i) {
            if (cluster.beginnings[i] == beginning) return true;
        }
        return false;
    }

    function bitmapOf(Member[] memory members) private pure returns (uint256 bitmap) {
        for (uint256 i = 0; i < members.length; ++i) {
            uint256 bit = uint256(1) << members[i].slot;
            assertGt(bit, bitmap, "not ascending");
            bitmap |= bit;
        }
    }

    function countOf(uint256 bitmap) private pure returns (uint256 count) {
        for (; bitmap != 0; bitmap >>= 1) {
            count += bitmap & 1;
        }
    }
}
