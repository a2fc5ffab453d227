// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {IColdStarts} from "../src/interfaces/IColdStarts.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract SetGuardianTest is ClusterTest {
    address private constant GUARDIAN = address(0x6a);

    function setUp() public override {
        super.setUp();
        startCluster(3);
        assertEq(nft.guardian(), address(0));
        setGuardian(GUARDIAN);
    }

    function test_refusesTheGuardianEveryOtherCallOfTheOwner() public {
        bytes[17] memory calls = [
            abi.encodeCall(nft.setGuardian, (STRANGER)),
            abi.encodeCall(Ownable2Step.transferOwnership, (STRANGER)),
            abi.encodeCall(Ownable.renounceOwnership, ()),
            abi.encodeCall(nft.mint, (STRANGER)),
            abi.encodeCall(nft.mintNodeAccess, (STRANGER, "node")),
            abi.encodeCall(nft.revoke, (1)),
            abi.encodeCall(nft.addComposeHash, (0)),
            abi.encodeCall(nft.removeComposeHash, (0)),
            abi.encodeCall(nft.addDevice, (0)),
            abi.encodeCall(nft.removeDevice, (0)),
            abi.encodeCall(nft.addOsImageHash, (0)),
            abi.encodeCall(nft.setAllowAnyDevice, (true)),
            abi.encodeCall(nft.setAllowAnyTeeVariant, (true)),
            abi.encodeCall(nft.setRequireTcbUpToDate, (true)),
            abi.encodeCall(nft.addKmsRoot, (STRANGER)),
            abi.encodeCall(nft.removeKmsRoot, (STRANGER)),
            abi.encodeCall(nft.setAppEpochs, (0, 1))
        ];
        for (uint256 i = 0; i < calls.length; ++i) {
            vm.prank(GUARDIAN);
            (bool done, bytes memory reason) = address(nft).call(calls[i]);
            assertFalse(done);
            assertEq(reason, unauthorized());
        }
    }

    function test_refusesAGuardianThatWasReplacedOrRemoved() public {
        address[2] memory successors = [STRANGER, address(0)];
        for (uint256 i = 0; i < successors.length; ++i) {
            vm.expectEmit(address(nft));
            emit IColdStarts.GuardianSet(successors[i]);
            setGuardian(successors[i]);
            assertEq(nft.guardian(), successors[i]);

            vm.prank(GUARDIAN);
            vm.expectRevert(unauthorized());
            nft.permitColdStart(4);
        }
    }

    function test_guardianGivesAndWithdrawsPermitsBesideTheOwner() public {
        address[] memory named = new address[](1);
        named[0] = wallets(2);
        vm.prank(GUARDIAN);
        nft.permitColdStartWithout(named);
        assertEq(nft.coldStartPermit(), 4);

        vm.prank(OWNER);
        nft.permitColdStart(2);
        vm.prank(GUARDIAN);
        nft.permitColdStart(0);
        assertEq(nft.coldStartPermit(), 0);
    }

    function test_guardianStaysWhenTheOwnerChanges() public {
        vm.prank(OWNER);
        Ownable2Step(address(nft)).transferOwnership(STRANGER);
        vm.prank(STRANGER);
        Ownable2Step(address(nft)).acceptOwnership();

        vm.prank(GUARDIAN);
        nft.permitColdStart(4);
        assertEq(nft.coldStartPermit(), 4);
    }

    function setGuardian(address guardian) private {
        vm.prank(OWNER);
        nft.setGuardian(guardian);
    }

    function unauthorized() private pure returns (bytes memory) {
        return abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, GUARDIAN);
    }
}
