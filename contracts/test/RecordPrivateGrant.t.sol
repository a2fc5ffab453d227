// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IMandates} from "../src/interfaces/IMandates.sol";
import {IPrivateGrants, PrivateGrant} from "../src/interfaces/IPrivateGrants.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract RecordPrivateGrantTest is ClusterTest {
    address private constant APP = address(0xA1);
    bytes32 private constant CODE = bytes32(uint256(0xC0));

    function setUp() public override {
        super.setUp();
        startCluster(3);
    }

    function test_refusesTheOwnerAndPendingAndRevokedNodes() public {
        mintAndRegister(3);
        vm.prank(OWNER);
        nft.revoke(2);
        expectRefusal(OWNER, abi.encodeWithSelector(IRoster.NotRegistered.selector, OWNER));
        expectRefusal(wallets(3), abi.encodeWithSelector(IMandates.NotActive.selector, 3));
        expectRefusal(wallets(1), abi.encodeWithSelector(IMandates.MemberRevoked.selector, 1));
    }

    function test_refusesARepeat() public {
        vm.prank(wallets(0));
        nft.recordPrivateGrant(APP, CODE);
        expectRefusal(
            wallets(1),
            abi.encodeWithSelector(IPrivateGrants.GrantAlreadyRecorded.selector, APP, CODE)
        );
    }

    function test_listsEachGrantWithItsBlock() public {
        vm.startPrank(wallets(2));
        nft.recordPrivateGrant(APP, 0);
        assertFalse(nft.isGrantRecorded(APP, CODE));
        vm.roll(77);
        vm.expectEmit(address(nft));
        emit IPrivateGrants.PrivateGrantRecorded(APP, CODE);
        nft.recordPrivateGrant(APP, CODE);

        assertTrue(nft.isGrantRecorded(APP, CODE));
        assertFalse(nft.isGrantRecorded(STRANGER, CODE));
        PrivateGrant[] memory grants = nft.privateGrants();
        assertEq(grants.length, 2);
        assertEq(abi.encode(grants[1]), abi.encode(APP, 77, CODE));
    }

    function expectRefusal(address caller, bytes memory reason) private {
        vm.expectRevert(reason);
        vm.prank(caller);
        nft.recordPrivateGrant(APP, CODE);
    }
}
