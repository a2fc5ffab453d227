// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IMandates} from "../src/interfaces/IMandates.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {MandateReason} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract HandOverTest is ClusterTest {
    function setUp() public override {
        super.setUp();
        startCluster(3);
    }

    function test_refusesBeforeMandateOneEvenTheFirstSlot() public {
        nft = deploy(configuration(3, 256));
        mintAndRegister(0);
        mintAndRegister(1);
        expectRefusal(0, 0, 1, abi.encodeWithSelector(IMandates.NotStarted.selector));
    }

    function test_refusesAStaleMandate() public {
        expectRefusal(0, 2, 1, abi.encodeWithSelector(IMandates.StaleMandate.selector, 2, 1));
    }

    function test_refusesAnyoneButTheLeader() public {
        expectRefusal(1, 1, 2, abi.encodeWithSelector(IMandates.NotLeader.selector, wallets(1)));
    }

    function test_refusesTheLeaderOfBefore() public {
        vm.prank(wallets(0));
        nft.handOver(1, 1);
        expectRefusal(0, 2, 2, abi.encodeWithSelector(IMandates.NotLeader.selector, wallets(0)));
    }

    function test_refusesTheLeaderItself() public {
        expectRefusal(0, 1, 0, abi.encodeWithSelector(IMandates.SuccessorIsLeader.selector, 0));
    }

    function test_refusesAnInactiveSuccessor() public {
        mintAndRegister(3);
        expectRefusal(0, 1, 3, abi.encodeWithSelector(IMandates.NotActive.selector, 3));
    }

    function test_refusesARevokedSuccessor() public {
        vm.prank(OWNER);
        nft.revoke(2);
        expectRefusal(0, 1, 1, abi.encodeWithSelector(IMandates.MemberRevoked.selector, 1));
    }

    function test_startsTheNextMandateUnderTheSuccessor() public {
        vm.expectEmit(address(nft));
        emit IRoster.MandateStarted(2, 2, MandateReason.HandOver);
        vm.prank(wallets(0));
        nft.handOver(1, 2);
        assertMandate(2, 2);
    }

    function test_letsARevokedLeaderGo() public {
        vm.prank(OWNER);
        nft.revoke(1);
        vm.prank(wallets(0));
        nft.handOver(1, 2);
        assertMandate(2, 2);
    }

    function expectRefusal(uint256 i, uint64 mandate, uint8 successor, bytes memory reason)
        private
    {
        vm.prank(wallets(i));
        vm.expectRevert(reason);
        nft.handOver(mandate, successor);
    }
}
