// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IMandates} from "../src/interfaces/IMandates.sol";
import {
    FormerMember,
    IRecoveries,
    Recovery,
    RecoveryRequest
} from "../src/interfaces/IRecoveries.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {
    Anchor,
    Checkpoint,
    ClusterView,
    NodeStanding
} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract DeclareRecoveryTest is ClusterTest {
    function setUp() public override {
        super.setUp();
        startCluster(3);
    }

    function test_refusesTheGuardianAndTheLeader() public {
        vm.prank(OWNER);
        nft.setGuardian(STRANGER);
        RecoveryRequest memory request = recoveryRequest(3);
        address[2] memory callers = [STRANGER, wallets(0)];
        for (uint256 i = 0; i < 2; ++i) {
            vm.expectRevert(
                abi.encodeWithSelector(Ownable.OwnableUnauthorizedAccount.selector, callers[i])
            );
            vm.prank(callers[i]);
            nft.declareRecovery(request);
        }
    }

    function test_refusesAClusterThatNeverStarted() public {
        nft = deploy(configuration(3, 5));
        mintAndRegister(0);
        expectRefusal(recoveryRequest(3), abi.encodeWithSelector(IMandates.NotStarted.selector));
    }

    function testFuzz_refusesEveryNumberButTheNext(uint64 number) public {
        declareRecovery(3);
        RecoveryRequest memory request = recoveryRequest(3);
        request.number = number == 2 ? 1 : number;
        expectRefusal(
            request,
            abi.encodeWithSelector(IRecoveries.WrongRecoveryNumber.selector, request.number, 2)
        );
    }

    function test_refusesThe65thRecovery() public {
        for (uint256 i = 0; i < 64; ++i) {
            declareRecovery(3);
        }
        expectRefusal(
            recoveryRequest(3), abi.encodeWithSelector(IRecoveries.TooManyRecoveries.selector, 64)
        );
    }

    function test_isValidOnlyInThe30DaysUpToItsExpiry() public {
        RecoveryRequest memory request = recoveryRequest(3);
        uint64 expiry = request.expiry;
        uint64[2] memory times = [expiry - 30 days - 1, expiry + 1];
        for (uint256 i = 0; i < 2; ++i) {
            vm.warp(times[i]);
            expectRefusal(
                request,
                abi.encodeWithSelector(IRecoveries.RecoveryOutOfTime.selector, expiry, times[i])
            );
        }
        vm.warp(expiry);
        vm.prank(OWNER);
        nft.declareRecovery(request);
    }

    function test_refusesAGenesisThatCouldNeverForm() public {
        nft = deploy(configuration(1, 5));
        mintAndRegister(0);
        for (uint16 size = 0; size <= 6; size += 6) {
            expectRefusal(
                recoveryRequest(size),
                abi.encodeWithSelector(IRoster.InvalidSizes.selector, size, 5)
            );
        }
    }

    function test_recordsTheRequestAndTakesOverTheAnchor() public {
        Checkpoint memory checkpoint = Checkpoint(newestBeginning(), 50, "root", "state");
        nft.anchor(checkpoint, 3, signatures(2, nobody(), checkpointDigest(checkpoint)));
        coldStart("boots");
        mintTo(STRANGER);
        vm.roll(77);
        Recovery memory expected =
            Recovery(recoveryRequest(5), nft.latestAnchor(), 2, 4, 77, 1_800_000_000);

        vm.expectEmit(address(nft));
        emit IRecoveries.RecoveryDeclared(1, "state hash", 2, 4);
        vm.prank(OWNER);
        nft.declareRecovery(expected.request);

        assertEq(abi.encode(nft.recoveries()[0]), abi.encode(expected));
        assertEq(abi.encode(nft.latestAnchor()), abi.encode(Anchor(0, 0, 0, 0, 0)));
    }

    function test_freesActiveAndPendingSeats() public {
        mintAndRegister(3);
        coldStart("boots");
        vm.prank(wallets(0));
        nft.handOver(2, 1);
        declareRecovery(5);

        ClusterView memory empty;
        empty.genesisSize = 5;
        assertEq(abi.encode(nft.cluster()), abi.encode(empty));
        assertEq(nft.pending().length, 0);
        assertEq(nft.totalActiveNodes(), 0);
        for (uint256 i = 0; i < 4; ++i) {
            assertStanding(i, NodeStanding.Left);
            assertTrue(nft.isVoid(i + 1));
            assertFalse(nft.locked(i + 1));
            assertFalse(nft.isRevoked(i + 1));
        }
    }

    function test_keepsTheAllowListsTheGrantsAndTheGuardian() public {
        vm.prank(wallets(0));
        nft.recordPrivateGrant(STRANGER, "workload");
        vm.startPrank(OWNER);
        nft.addComposeHash("code");
        nft.setGuardian(STRANGER);
        vm.stopPrank();
        declareRecovery(3);

        assertTrue(nft.isGrantRecorded(STRANGER, "workload"));
        assertTrue(nft.allowedComposeHashes("code"));
        assertEq(nft.guardian(), STRANGER);
    }

    function test_mayFollowARecoveryWhoseClusterNeverFormed() public {
        coldStart("boots");
        declareRecovery(3);
        mintAndRegister(3);
        recoverWith(4, 1);

        assertMandate(3, 4);
        assertStanding(3, NodeStanding.Left);
        assertEq(nft.recoveries()[1].lastMandate, 2);
        (bytes32[] memory beginnings, FormerMember[] memory members) = nft.abandonedCluster(2);
        assertEq(beginnings.length + members.length, 0);
    }

    function test_abandonedCluster_refusesAnUnknownNumber() public {
        declareRecovery(3);
        for (uint64 number = 0; number <= 2; number += 2) {
            vm.expectRevert(abi.encodeWithSelector(IRecoveries.UnknownRecovery.selector, number));
            nft.abandonedCluster(number);
        }
    }

    function test_abandonedCluster_hasTheActiveMembersAndAllBeginnings() public {
        removeNode(1);
        mintAndRegister(3);
        coldStart("boots");
        vm.prank(OWNER);
        nft.revoke(3);
        bytes32[] memory expected = nft.cluster().beginnings;
        recoverWith(4, 1);
        recoverWith(5, 1);

        (bytes32[] memory beginnings, FormerMember[] memory members) = nft.abandonedCluster(1);
        assertEq(beginnings, expected);
        assertEq(members.length, 2);
        assertEq(abi.encode(members[0]), abi.encode(0, wallets(0), false));
        assertEq(abi.encode(members[1]), abi.encode(2, wallets(2), true));
    }

    function expectRefusal(RecoveryRequest memory request, bytes memory reason) private {
        vm.expectRevert(reason);
        vm.prank(OWNER);
        nft.declareRecovery(request);
    }
}
