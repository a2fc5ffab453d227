// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IMandates} from "../src/interfaces/IMandates.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {NodeStanding, MandateReason} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract AdmitTest is ClusterTest {
    function setUp() public override {
        super.setUp();
        startCluster(3);
        mintAndRegister(3);
    }

    function test_refusesBeforeMandateOne() public {
        nft = deploy(configuration(3, 256));
        mintAndRegister(0);
        expectRefusal(0, 0, 0, abi.encodeWithSelector(IMandates.NotStarted.selector));
    }

    function test_refusesAPastMandate() public {
        vm.prank(wallets(0));
        nft.admit(1, 3, bootKeyOf(3));
        mintAndRegister(4);
        expectRefusal(0, 1, 4, abi.encodeWithSelector(IMandates.StaleMandate.selector, 1, 2));
    }

    function test_refusesAnyoneButTheLeader() public {
        expectRefusal(1, 1, 3, abi.encodeWithSelector(IMandates.NotLeader.selector, wallets(1)));
    }

    function test_refusesTheOwner() public {
        vm.prank(OWNER);
        vm.expectRevert(abi.encodeWithSelector(IMandates.NotLeader.selector, OWNER));
        nft.admit(1, 3, bootKeyOf(3));
    }

    function test_refusesARevokedLeader() public {
        vm.prank(OWNER);
        nft.revoke(1);
        expectRefusal(0, 1, 3, abi.encodeWithSelector(IMandates.MemberRevoked.selector, 0));
    }

    function test_refusesAFreeSlotAndAnActiveOne() public {
        expectRefusal(0, 1, 9, abi.encodeWithSelector(IMandates.NotPending.selector, 9));
        expectRefusal(0, 1, 1, abi.encodeWithSelector(IMandates.NotPending.selector, 1));
    }

    function test_refusesANodeThatLeftOrWasRevokedMeanwhile() public {
        mintAndRegister(4);
        vm.prank(wallets(3));
        nft.leave();
        vm.prank(OWNER);
        nft.revoke(5);
        expectRefusal(0, 1, 3, abi.encodeWithSelector(IMandates.NotPending.selector, 3));
        expectRefusal(0, 1, 4, abi.encodeWithSelector(IMandates.NotPending.selector, 4));
    }

    /// @notice The leader's call is on its way when the node's host restarts it.
    function test_refusesAnotherBootThanTheLeaderFoundFit() public {
        vm.prank(wallets(3));
        nft.reregister(keccak256("boot with an empty log"), 0);
        expectRefusal(0, 1, 3, abi.encodeWithSelector(IMandates.NotPending.selector, 3));
    }

    /// @notice Two nodes register; the chain takes that back, and then has them the other way round.
    function test_refusesAnotherNodeThatAReorganisationPutIntoTheSlot() public {
        uint256 chosen = mintTo(wallets(4));
        uint256 other = mintTo(wallets(5));
        uint256 fork = vm.snapshotState();
        register(4, chosen);
        register(5, other);
        assertEq(slotOf(4), 4);

        vm.revertToState(fork);
        register(5, other);
        register(4, chosen);
        expectRefusal(0, 1, 4, abi.encodeWithSelector(IMandates.NotPending.selector, 4));
    }

    function test_refusesMoreThanMaxMembers() public {
        nft = deploy(configuration(2, 3));
        for (uint256 i = 0; i < 4; ++i) {
            mintAndRegister(i);
        }
        vm.prank(wallets(0));
        nft.admit(1, 2, bootKeyOf(2));
        expectRefusal(0, 2, 3, abi.encodeWithSelector(IMandates.MaxMembersReached.selector, 3));

        removeNode(1);
        vm.prank(wallets(0));
        nft.admit(3, 3, bootKeyOf(3));
        assertEq(nft.cluster().members.length, 3);
    }

    function test_makesThePendingNodeAMemberOfTheNextMandate() public {
        vm.expectEmit(address(nft));
        emit IRoster.MandateStarted(2, 0, MandateReason.Admit);
        vm.expectEmit(address(nft));
        emit IMandates.MemberAdmitted(2, 3, 4);
        vm.prank(wallets(0));
        nft.admit(1, 3, bootKeyOf(3));

        assertMandate(2, 0);
        assertStanding(3, NodeStanding.Active);
        assertEq(nft.pending().length, 0);
        assertEq(nft.cluster().members.length, 4);
        assertMember(nft.cluster().members[3], 3);
        assertEq(nft.quorum(), 3);
    }

    /// @notice 256 is more than a byte holds.
    function test_goesUpTo256Members() public {
        nft = deploy(configuration(1, 256));
        mintAndRegister(0);
        for (uint256 i = 1; i < 256; ++i) {
            admitNode(i);
        }
        assertMandate(256, 0);
        assertEq(nft.quorum(), 129);
        assertEq(nft.cluster().members.length, 256);

        bytes memory proof =
            signatures(256, nobody(), noConfidenceDigest(256, 1, type(uint64).max));
        nft.submitNoConfidence(256, 1, type(uint64).max, type(uint256).max, proof);
        assertMandate(257, 1);
    }

    function expectRefusal(uint256 i, uint64 mandate, uint8 slot, bytes memory reason) private {
        vm.prank(wallets(i));
        vm.expectRevert(reason);
        nft.admit(mandate, slot, bootKeyOf(slot));
    }
}
