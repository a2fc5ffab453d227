// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IColdStarts} from "../src/interfaces/IColdStarts.sol";
import {IMandates} from "../src/interfaces/IMandates.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

/// @notice Nodes 0 to 4 are members, and node 5 was one.
contract PermitColdStartWithoutTest is ClusterTest {
    address[] private none;

    function setUp() public override {
        super.setUp();
        startCluster(6);
        removeNode(5);
    }

    function test_refusesAnyoneButTheOwner() public {
        vm.prank(wallets(0));
        vm.expectPartialRevert(Ownable.OwnableUnauthorizedAccount.selector);
        nft.permitColdStartWithout(list(5));
    }

    function test_refusesBeforeMandateOne() public {
        nft = deploy(configuration(3, 256));
        mintAndRegister(0);
        vm.expectRevert(IMandates.NotStarted.selector);
        permit(list(0));
    }

    function test_refusesAWalletThatNeverRegistered() public {
        mintTo(wallets(6));
        vm.expectRevert(abi.encodeWithSelector(IRoster.NotRegistered.selector, wallets(6)));
        permit(list(5, 6));
    }

    function test_refusesToLeaveLessThanAQuorumOfActiveMembers() public {
        address[] memory named = new address[](3);
        (named[0], named[1], named[2]) = (wallets(2), wallets(3), wallets(4));
        vm.expectRevert(abi.encodeWithSelector(IColdStarts.PermitBelowQuorum.selector, 2, 3));
        permit(named);

        named[0] = wallets(5);
        permit(named);
        assertPermit(8 | 16, list(5));
    }

    function test_refusesMoreThan256Wallets() public {
        vm.expectRevert(abi.encodeWithSelector(IColdStarts.PermitTooLong.selector, 257, 256));
        permit(new address[](257));
    }

    function test_setsActiveAndFormerMembersFor24Hours() public {
        for (uint256 i = 4; i <= 5; ++i) {
            vm.expectEmit(address(nft));
            emit IColdStarts.AbsencePermitted(wallets(i));
        }
        vm.expectEmit(address(nft));
        emit IColdStarts.ColdStartPermitted(16, 1_800_086_400);
        permit(list(4, 5));
        vm.warp(1_800_086_399);
        assertPermit(16, list(5));
        vm.warp(1_800_086_400);
        assertPermit(0, none);
    }

    function test_coldStartUsesUpOnlyTheActiveMembers() public {
        permit(list(4, 5));
        bytes32[] memory keys = coldBootKeys("cold boots", 5);
        keys[4] = EXCUSED;
        vm.prank(wallets(0));
        nft.coldStartWithPermit(2, keys, 0);
        assertPermit(0, list(5));

        coldStart("again");
        assertPermit(0, list(5));
    }

    function test_activeMemberStaysExcusedOnceItIsRemoved() public {
        permit(list(3, 4));
        removeNode(4);
        assertPermit(8, list(4));

        coldStart("before the next removal");
        removeNode(3);
        assertPermit(0, list(3, 4));
    }

    function test_memberOfAPermitBySlotStaysExcusedOnceItIsRemoved() public {
        vm.prank(OWNER);
        nft.permitColdStart(16);
        removeNode(4);
        assertPermit(0, list(4));
    }

    function test_formerMemberIsNotExcusedOnceItIsAdmittedAgain() public {
        permit(list(5));
        register(5, 6);
        assertPermit(0, list(5));

        uint8 slot = slotOf(5);
        vm.prank(wallets(0));
        nft.admit(2, slot, bootKeyOf(5));
        assertPermit(0, none);
    }

    function test_nextPermitOfEitherKindReplacesTheFormerMembers() public {
        permit(list(5));
        permit(list(4));
        assertPermit(16, none);

        permit(list(5));
        vm.prank(OWNER);
        nft.permitColdStart(0);
        assertPermit(0, none);
    }

    function test_emptyListWithdrawsThePermit() public {
        permit(list(4, 5));
        vm.expectEmit(address(nft));
        emit IColdStarts.ColdStartPermitted(0, 0);
        permit(none);
        assertPermit(0, none);
    }

    function permit(address[] memory named) private {
        vm.prank(OWNER);
        nft.permitColdStartWithout(named);
    }

    function assertPermit(uint256 absentSlots, address[] memory former) private view {
        assertEq(nft.coldStartPermit(), absentSlots);
        assertEq(nft.excusedFormerMembers(), former);
    }

    function list(uint256 i) private pure returns (address[] memory named) {
        named = new address[](1);
        named[0] = wallets(i);
    }

    function list(uint256 i, uint256 j) private pure returns (address[] memory named) {
        named = new address[](2);
        (named[0], named[1]) = (wallets(i), wallets(j));
    }
}
