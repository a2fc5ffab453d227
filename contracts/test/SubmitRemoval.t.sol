// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ICheckpoints} from "../src/interfaces/ICheckpoints.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {IMandates} from "../src/interfaces/IMandates.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract SubmitRemovalTest is ClusterTest {
    uint64 private constant DEADLINE = 1_800_000_010;

    function setUp() public override {
        super.setUp();
        startCluster(5);
    }

    function test_refusesBeforeMandateOne() public {
        nft = deploy(configuration(3, 256));
        mintAndRegister(0);
        expectRefusal(0, 0, abi.encodeWithSelector(IMandates.NotStarted.selector));
    }

    function test_refusesAnotherMandate() public {
        expectRefusal(2, 1, abi.encodeWithSelector(IMandates.StaleMandate.selector, 2, 1));
    }

    function testFuzz_refusesAnExpiredDeadline(uint64 deadline) public {
        deadline = uint64(bound(deadline, 0, block.timestamp - 1));
        bytes memory proof = certificate(1, 1, deadline);
        vm.expectRevert(
            abi.encodeWithSelector(IMandates.DeadlineExpired.selector, deadline, block.timestamp)
        );
        nft.submitRemoval(1, 1, deadline, 7, proof);
    }

    function test_refusesAPendingSlotAndAFreeOne() public {
        mintAndRegister(5);
        expectRefusal(1, 5, abi.encodeWithSelector(IMandates.NotActive.selector, 5));
        expectRefusal(1, 9, abi.encodeWithSelector(IMandates.NotActive.selector, 9));
    }

    function test_refusesOneSignatureShortOfAQuorum() public {
        bytes memory proof = signatures(2, nobody(), digestOf(1, 1, DEADLINE));
        vm.expectRevert(abi.encodeWithSelector(ICheckpoints.QuorumNotReached.selector, 2, 3));
        nft.submitRemoval(1, 1, DEADLINE, 3, proof);
    }

    function testFuzz_refusesASignatureOverAnythingElse(
        uint64 mandate,
        address member,
        uint64 deadline
    ) public {
        vm.assume(mandate != 1 || member != wallets(1) || deadline != DEADLINE);
        bytes32 digest = typedDigest(removalHash(mandate, member, deadline));
        bytes memory proof = signatures(3, nobody(), digest);
        vm.expectRevert(abi.encodeWithSelector(ICheckpoints.InvalidSignature.selector, 0));
        nft.submitRemoval(1, 1, DEADLINE, 7, proof);
    }

    function test_refusesAMemberThatIsDepartingAlready() public {
        submit(1);
        expectRefusal(1, 1, abi.encodeWithSelector(IRoster.AlreadyDeparting.selector, 1));
    }

    function test_marksTheMemberForTheLeaderToRemove() public {
        bytes memory proof = certificate(1, 1, DEADLINE);
        vm.expectEmit(address(nft));
        emit IRoster.NodeDeparting(1, 1, 2);
        vm.prank(STRANGER);
        nft.submitRemoval(1, 1, DEADLINE, 7, proof);

        assertMandate(1, 0);
        assertTrue(nft.cluster().members[1].departing);
        vm.prank(wallets(0));
        nft.remove(1, 1);
        assertEq(nft.cluster().members.length, 4);
    }

    function test_sendsALeaderAwayOnceItHandedOver() public {
        submit(0);
        assertMandate(1, 0);
        vm.prank(wallets(0));
        nft.handOver(1, 1);
        vm.prank(wallets(1));
        nft.remove(2, 0);
        assertMandate(3, 1);
        assertEq(nft.cluster().members.length, 4);
    }

    function submit(uint8 slot) private {
        nft.submitRemoval(1, slot, DEADLINE, 7, certificate(1, slot, DEADLINE));
    }

    function expectRefusal(uint64 mandate, uint8 slot, bytes memory reason) private {
        bytes memory proof = certificate(mandate, slot, DEADLINE);
        vm.expectRevert(reason);
        nft.submitRemoval(mandate, slot, DEADLINE, 7, proof);
    }

    /// @dev By nodes 0 to 2.
    function certificate(uint64 mandate, uint8 slot, uint64 deadline)
        private
        view
        returns (bytes memory)
    {
        return signatures(3, nobody(), digestOf(mandate, slot, deadline));
    }

    /// @dev Node i is in slot i.
    function digestOf(uint64 mandate, uint8 slot, uint64 deadline) private view returns (bytes32) {
        return typedDigest(removalHash(mandate, wallets(slot), deadline));
    }
}
