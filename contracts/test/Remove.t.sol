// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IMandates} from "../src/interfaces/IMandates.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {NodeStanding, MandateReason} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract RemoveTest is ClusterTest {
    function setUp() public override {
        super.setUp();
        startCluster(3);
    }

    function test_refusesBeforeMandateOne() public {
        nft = deploy(configuration(3, 256));
        mintAndRegister(0);
        mintAndRegister(1);
        expectRefusal(0, 0, 1, abi.encodeWithSelector(IMandates.NotStarted.selector));
    }

    function test_refusesAPastMandate() public {
        removeNode(1);
        expectRefusal(0, 1, 2, abi.encodeWithSelector(IMandates.StaleMandate.selector, 1, 2));
    }

    function test_refusesAnyoneButTheLeader() public {
        expectRefusal(2, 1, 1, abi.encodeWithSelector(IMandates.NotLeader.selector, wallets(2)));
    }

    function test_refusesARevokedLeader() public {
        vm.prank(OWNER);
        nft.revoke(1);
        expectRefusal(0, 1, 1, abi.encodeWithSelector(IMandates.MemberRevoked.selector, 0));
    }

    function test_refusesTheLeadersOwnSlotEvenIfItIsDeparting() public {
        vm.prank(wallets(0));
        nft.leave();
        expectRefusal(0, 1, 0, abi.encodeWithSelector(IMandates.LeaderNotRemovable.selector, 0));
    }

    function test_refusesAFreeSlot() public {
        expectRefusal(0, 1, 9, abi.encodeWithSelector(IMandates.NotActive.selector, 9));
    }

    /// @notice A leader that its host lied to cannot strip the cluster of its members.
    function test_refusesAMemberThatNeitherLeavesNorWasRevoked() public {
        expectRefusal(0, 1, 1, abi.encodeWithSelector(IMandates.NotLeaving.selector, 1));
    }

    function test_dropsADepartingMemberFromTheNextMandate() public {
        vm.prank(wallets(1));
        nft.leave();
        vm.expectEmit(address(nft));
        emit IRoster.MandateStarted(2, 0, MandateReason.Remove);
        vm.expectEmit(address(nft));
        emit IMandates.MemberRemoved(2, 1, 2);
        vm.prank(wallets(0));
        nft.remove(1, 1);

        assertMandate(2, 0);
        assertStanding(1, NodeStanding.Left);
        assertEq(nft.nodeOf(wallets(1)).tokenId, 2);
        assertEq(nft.cluster().members.length, 2);
        assertMember(nft.cluster().members[1], 2);
    }

    function test_dropsAPendingNodeWithoutANewMandate() public {
        uint256 tokenId = mintAndRegister(3);
        vm.expectEmit(address(nft));
        emit IRoster.NodeDropped(1, 3, tokenId);
        vm.prank(wallets(0));
        nft.remove(1, 3);

        assertMandate(1, 0);
        assertEq(nft.pending().length, 0);
        assertStanding(3, NodeStanding.Left);
    }

    function test_makesRoomForAnInvitedNodeWhateverOthersRegistered() public {
        for (uint256 i = 3; i < 256; ++i) {
            mintAndRegister(i);
        }
        vm.prank(wallets(0));
        nft.remove(1, 100);
        mintAndRegister(256);
        assertEq(slotOf(256), 100);
    }

    function test_letsTheRemovedNodeComeBackAsAPendingOne() public {
        removeNode(1);
        register(1, 2);
        assertStanding(1, NodeStanding.Pending);
        assertEq(slotOf(1), 3);
        assertFalse(nft.pending()[0].departing);
    }

    function test_letsTheTokenOfTheRemovedNodeChangeHands() public {
        removeNode(1);
        vm.prank(wallets(1));
        nft.transferFrom(wallets(1), STRANGER, 2);
        assertEq(nft.ownerOf(2), STRANGER);
    }

    function test_keepsARemovedMemberRevokedButNotItsSlot() public {
        vm.prank(OWNER);
        nft.revoke(2);
        vm.prank(wallets(0));
        nft.remove(1, 1);
        assertStanding(1, NodeStanding.Revoked);

        for (uint256 i = 3; i < 257; ++i) {
            mintAndRegister(i);
        }
        assertEq(slotOf(256), 1);
        vm.prank(wallets(0));
        nft.admit(2, 1, bootKeyOf(256));
        assertFalse(nft.cluster().members[1].revoked);
        vm.prank(wallets(256));
        nft.castVote(3, 2, true);
    }

    function test_canGoDownToTheLeaderAlone() public {
        removeNode(1);
        removeNode(2);
        assertEq(nft.quorum(), 1);
        assertEq(nft.cluster().members.length, 1);
    }

    function expectRefusal(uint256 i, uint64 mandate, uint8 slot, bytes memory reason) private {
        vm.prank(wallets(i));
        vm.expectRevert(reason);
        nft.remove(mandate, slot);
    }
}
