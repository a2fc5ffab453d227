// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IColdStarts} from "../src/interfaces/IColdStarts.sol";
import {IMandates} from "../src/interfaces/IMandates.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

/// @notice `permitColdStart`, and `coldStartWithPermit`, which uses the permit.
contract PermitColdStartTest is ClusterTest {
    uint256 private constant SLOT_3 = 8;
    uint256 private constant SLOT_4 = 16;

    bytes32[] private keys;

    function setUp() public override {
        super.setUp();
        startCluster(5);
        keys = coldBootKeys("cold boots", 5);
    }

    function test_permit_refusesAnyoneButTheOwner() public {
        vm.prank(wallets(0));
        vm.expectPartialRevert(Ownable.OwnableUnauthorizedAccount.selector);
        nft.permitColdStart(SLOT_4);
    }

    function test_permit_refusesBeforeMandateOne() public {
        nft = deploy(configuration(3, 256));
        vm.expectRevert(IMandates.NotStarted.selector);
        permit(0);
    }

    function test_permit_refusesAPendingNode() public {
        mintAndRegister(5);
        vm.expectRevert(abi.encodeWithSelector(IMandates.NotActive.selector, 5));
        permit(SLOT_4 | 32);
    }

    function test_permit_refusesToLeaveLessThanAQuorum() public {
        vm.expectRevert(abi.encodeWithSelector(IColdStarts.PermitBelowQuorum.selector, 2, 3));
        permit(4 | SLOT_3 | SLOT_4);
    }

    function test_permit_lasts24Hours() public {
        vm.expectEmit(address(nft));
        emit IColdStarts.ColdStartPermitted(SLOT_4, 1_800_086_400);
        permit(SLOT_4);
        vm.warp(1_800_086_399);
        assertEq(nft.coldStartPermit(), SLOT_4);
        vm.warp(1_800_086_400);
        assertSlot4NotPermitted();
    }

    function test_permit_isWithdrawnByZero() public {
        permit(SLOT_4);
        vm.expectEmit(address(nft));
        emit IColdStarts.ColdStartPermitted(0, 0);
        permit(0);
        assertSlot4NotPermitted();
    }

    function test_permit_isUsedUpByAPlainColdStart() public {
        permit(SLOT_4);
        coldStart("all came back");
        assertSlot4NotPermitted();
    }

    function test_permit_outlastsAChangeOfLeaderAndDropsRemovedMembers() public {
        permit(SLOT_3 | SLOT_4);
        removeNode(4);
        vm.prank(wallets(0));
        nft.handOver(2, 1);
        assertEq(nft.coldStartPermit(), SLOT_3);
    }

    function test_coldStart_refusesExcusedMembersDespiteAPermit() public {
        permit(SLOT_4);
        keys[4] = EXCUSED;
        vm.prank(wallets(0));
        vm.expectRevert(abi.encodeWithSelector(IColdStarts.AbsenceNotPermitted.selector, 4));
        nft.coldStart(1, keys, 0);
    }

    function test_withPermit_refusesAnyoneButTheLeader() public {
        permit(SLOT_4);
        keys[4] = EXCUSED;
        vm.prank(OWNER);
        vm.expectRevert(abi.encodeWithSelector(IMandates.NotLeader.selector, OWNER));
        nft.coldStartWithPermit(1, keys, 0);
    }

    function test_withPermit_refusesAMemberThatThePermitDoesNotList() public {
        permit(SLOT_4);
        (keys[3], keys[4]) = (EXCUSED, EXCUSED);
        expectRefusal(abi.encodeWithSelector(IColdStarts.AbsenceNotPermitted.selector, 3));
    }

    function test_withPermit_refusesToExcuseNobody() public {
        permit(SLOT_4);
        expectRefusal(abi.encodeWithSelector(IColdStarts.NobodyExcused.selector));
    }

    function test_withPermit_refusesToExcuseTheLeader() public {
        permit(1);
        keys[0] = EXCUSED;
        expectRefusal(abi.encodeWithSelector(IColdStarts.LeaderBootKeyMissing.selector, 0));
    }

    function test_withPermit_doesNotCountExcusedMembersTowardsTheQuorum() public {
        permit(SLOT_3 | SLOT_4);
        (keys[2], keys[3], keys[4]) = (0, EXCUSED, EXCUSED);
        expectRefusal(abi.encodeWithSelector(IColdStarts.BootKeysBelowQuorum.selector, 2, 3));
    }

    function test_withPermit_storesHashesAndEmitsTheKeysAsGivenAndUsesThePermitUp() public {
        bytes32 genesis = newestBeginning();
        permit(SLOT_3 | SLOT_4);
        keys[4] = EXCUSED;
        vm.expectEmit(address(nft));
        emit IColdStarts.ColdStarted(2, keys, genesis);
        vm.prank(wallets(0));
        nft.coldStartWithPermit(1, keys, genesis);

        assertEq(nft.cluster().coldMandate, 2);
        assertEq(nft.cluster().members[3].bootKey, keys[3]);
        assertEq(nft.cluster().members[4].bootKey, EXCUSED);
        assertEq(newestBeginning(), sha256(abi.encodePacked(genesis, uint64(2), keys)));
        assertSlot4NotPermitted();
    }

    function permit(uint256 absentSlots) private {
        vm.prank(OWNER);
        nft.permitColdStart(absentSlots);
    }

    function assertSlot4NotPermitted() private {
        assertEq(nft.coldStartPermit(), 0);
        keys[4] = EXCUSED;
        expectRefusal(abi.encodeWithSelector(IColdStarts.AbsenceNotPermitted.selector, 4));
    }

    function expectRefusal(bytes memory reason) private {
        uint64 mandate = nft.mandate();
        vm.prank(wallets(0));
        vm.expectRevert(reason);
        nft.coldStartWithPermit(mandate, keys, 0);
    }
}
