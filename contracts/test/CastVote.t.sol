// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IMandates} from "../src/interfaces/IMandates.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {NodeStanding, MandateReason} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract CastVoteTest is ClusterTest {
    function setUp() public override {
        super.setUp();
        startCluster(5);
    }

    function test_refusesBeforeMandateOne() public {
        nft = deploy(configuration(3, 256));
        mintAndRegister(0);
        vm.prank(wallets(0));
        vm.expectRevert(IMandates.NotStarted.selector);
        nft.castVote(0, 1, true);
    }

    function testFuzz_refusesEveryOtherMandate(uint64 mandate) public {
        vm.assume(mandate != 1);
        vm.prank(wallets(1));
        vm.expectRevert(abi.encodeWithSelector(IMandates.StaleMandate.selector, mandate, 1));
        nft.castVote(mandate, 2, true);
    }

    function test_refusesANonMember() public {
        vm.prank(STRANGER);
        vm.expectRevert(abi.encodeWithSelector(IRoster.NotRegistered.selector, STRANGER));
        nft.castVote(1, 2, true);
    }

    function test_refusesAPendingNode() public {
        mintAndRegister(5);
        vm.prank(wallets(5));
        vm.expectRevert(abi.encodeWithSelector(IMandates.NotActive.selector, 5));
        nft.castVote(1, 2, true);
    }

    function test_refusesARevokedMember() public {
        vm.prank(OWNER);
        nft.revoke(2);
        vm.prank(wallets(1));
        vm.expectRevert(abi.encodeWithSelector(IMandates.MemberRevoked.selector, 1));
        nft.castVote(1, 2, true);
    }

    function test_refusesASecondVote() public {
        vote(1, 1, 2);
        vm.prank(wallets(1));
        vm.expectRevert(abi.encodeWithSelector(IMandates.AlreadyVoted.selector, 1, 1));
        nft.castVote(1, 3, true);
    }

    function test_refusesTheLeaderAsSuccessor() public {
        vm.prank(wallets(1));
        vm.expectRevert(abi.encodeWithSelector(IMandates.SuccessorIsLeader.selector, 0));
        nft.castVote(1, 0, true);
    }

    function testFuzz_refusesAnInactiveSuccessor(uint8 successor) public {
        successor = uint8(bound(successor, 5, 255));
        vm.prank(wallets(1));
        vm.expectRevert(abi.encodeWithSelector(IMandates.NotActive.selector, successor));
        nft.castVote(1, successor, true);
    }

    function test_refusesAPendingSuccessor() public {
        mintAndRegister(5);
        vm.prank(wallets(1));
        vm.expectRevert(abi.encodeWithSelector(IMandates.NotActive.selector, 5));
        nft.castVote(1, 5, true);
    }

    function test_refusesARevokedSuccessor() public {
        vm.prank(OWNER);
        nft.revoke(3);
        vm.prank(wallets(1));
        vm.expectRevert(abi.encodeWithSelector(IMandates.MemberRevoked.selector, 2));
        nft.castVote(1, 2, true);
    }

    function test_refusesToWithdrawAVoteThatWasNotCast() public {
        vm.prank(wallets(1));
        vm.expectRevert(abi.encodeWithSelector(IMandates.NotVoted.selector, 1, 1));
        nft.castVote(1, 0, false);
    }

    function test_recordsAVoteWithoutEndingTheMandate() public {
        vm.expectEmit(address(nft));
        emit IMandates.NoConfidenceCast(1, 1, 2);
        vote(1, 1, 2);

        assertEq(nft.votersOf(1), 1 << 1);
        assertMandate(1, 0);
    }

    /// @notice Whatever the votes before it named. Members that are in touch send a certificate.
    function test_startsTheNextMandateUnderTheSuccessorOfTheDecidingVote() public {
        vote(1, 1, 2);
        vote(2, 1, 3);

        vm.expectEmit(address(nft));
        emit IMandates.NoConfidenceCast(1, 3, 4);
        vm.expectEmit(address(nft));
        emit IRoster.MandateStarted(2, 4, MandateReason.NoConfidence);
        vote(3, 1, 4);
        assertMandate(2, 4);
    }

    function test_countsTheLeadersOwnVote() public {
        vote(0, 1, 1);
        vote(1, 1, 2);
        vote(2, 1, 1);
        assertMandate(2, 1);
    }

    function test_withdrawsAVoteSoThatItNoLongerCounts() public {
        vote(1, 1, 2);
        vote(2, 1, 3);
        vm.expectEmit(address(nft));
        emit IMandates.NoConfidenceWithdrawn(1, 1);
        vm.prank(wallets(1));
        nft.castVote(1, 255, false);
        assertEq(nft.votersOf(1), 1 << 2);

        vote(3, 1, 4);
        assertMandate(1, 0);
        vote(1, 1, 3);
        assertMandate(2, 3);
    }

    function test_doesNotCountAVoterRevokedSince() public {
        vote(1, 1, 2);
        vm.prank(OWNER);
        nft.revoke(2);
        vote(2, 1, 3);
        vote(3, 1, 4);
        assertMandate(1, 0);
        vote(4, 1, 3);
        assertMandate(2, 3);
    }

    function test_startsEachMandateWithoutVotes() public {
        vote(1, 1, 2);
        vm.prank(wallets(0));
        nft.handOver(1, 3);
        assertEq(nft.votersOf(2), 0);
        vote(1, 2, 2);
        vote(2, 2, 1);
        assertMandate(2, 3);
    }

    function test_doesNotCountAVoteForWhoeverGetsTheSlotLater() public {
        vote(4, 1, 2);
        removeNode(4);
        assertStanding(4, NodeStanding.Left);
        // n = 4 now, so 3 votes decide.
        vote(1, 2, 2);
        vote(2, 2, 3);
        assertMandate(2, 0);
    }

    function testFuzz_decidesWithExactlyAQuorum(uint8 sizeSeed, uint8 successorSeed) public {
        uint16 size = uint16(bound(sizeSeed, 2, 12));
        uint8 successor = uint8(bound(successorSeed, 1, size - 1));
        nft = deploy(configuration(size, 256));
        for (uint256 i = 0; i < size; ++i) {
            mintAndRegister(i);
        }
        uint256 quorum = size / 2 + 1;
        assertEq(nft.quorum(), quorum);
        for (uint256 i = 0; i < quorum; ++i) {
            assertMandate(1, 0);
            vote(i, 1, successor);
        }
        assertMandate(2, successor);
    }

    function vote(uint256 i, uint64 mandate, uint8 successor) private {
        vm.prank(wallets(i));
        nft.castVote(mandate, successor, true);
    }
}
