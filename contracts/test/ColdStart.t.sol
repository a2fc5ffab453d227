// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IColdStarts} from "../src/interfaces/IColdStarts.sol";
import {IMandates} from "../src/interfaces/IMandates.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {
    Checkpoint,
    KeyProof,
    Member,
    NodeRecord,
    MandateReason
} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract ColdStartTest is ClusterTest {
    function setUp() public override {
        super.setUp();
        startCluster(3);
    }

    function test_refusesBeforeMandateOne() public {
        nft = deploy(configuration(3, 256));
        mintAndRegister(0);
        expectRefusal(0, 0, bootKeys(1), abi.encodeWithSelector(IMandates.NotStarted.selector));
    }

    function test_refusesAStaleMandate() public {
        expectRefusal(
            0, 3, bootKeys(3), abi.encodeWithSelector(IMandates.StaleMandate.selector, 3, 1)
        );
    }

    function test_refusesAnyoneButTheLeader() public {
        expectRefusal(
            1, 1, bootKeys(3), abi.encodeWithSelector(IMandates.NotLeader.selector, wallets(1))
        );
    }

    function test_refusesARevokedLeader() public {
        vm.prank(OWNER);
        nft.revoke(1);
        expectRefusal(
            0, 1, bootKeys(3), abi.encodeWithSelector(IMandates.MemberRevoked.selector, 0)
        );
    }

    function testFuzz_refusesAnyOtherNumberOfBootKeys(uint8 count) public {
        vm.assume(count != 3);
        expectRefusal(
            0,
            1,
            bootKeys(count),
            abi.encodeWithSelector(IColdStarts.WrongBootKeyCount.selector, count, 3)
        );
    }

    function test_refusesToNameFewerThanAQuorum() public {
        bytes32[] memory keys = bootKeys(3);
        keys[1] = 0;
        keys[2] = 0;
        expectRefusal(
            0, 1, keys, abi.encodeWithSelector(IColdStarts.BootKeysBelowQuorum.selector, 1, 2)
        );
    }

    function test_refusesToLeaveTheLeaderUnnamed() public {
        bytes32[] memory keys = bootKeys(3);
        keys[0] = 0;
        expectRefusal(
            0, 1, keys, abi.encodeWithSelector(IColdStarts.LeaderBootKeyMissing.selector, 0)
        );
    }

    function testFuzz_refusesToFollowABeginningThatTheContractDoesNotKeep(bytes32 other) public {
        vm.assume(other != 0 && other != newestBeginning());
        vm.prank(wallets(0));
        vm.expectRevert(abi.encodeWithSelector(IColdStarts.UnknownBeginning.selector, other));
        nft.coldStart(1, bootKeys(3), other);
    }

    function test_refusesToFollowTheEmptyLogOnceThereIsAnAnchor() public {
        Checkpoint memory checkpoint = Checkpoint(newestBeginning(), 1, 0, 0);
        nft.anchor(checkpoint, 3, signatures(2, nobody(), checkpointDigest(checkpoint)));
        vm.prank(wallets(0));
        vm.expectRevert(abi.encodeWithSelector(IColdStarts.UnknownBeginning.selector, 0));
        nft.coldStart(1, bootKeys(3), 0);
    }

    function test_refusesMoreThan256InARowAndThenAllowsOneEveryTenMinutes() public {
        // Idle time does not raise the allowance above 256.
        vm.warp(2_000_000_000);
        bytes32[] memory keys = bootKeys(3);
        vm.startPrank(wallets(0));
        for (uint64 mandate = 1; mandate <= 256; ++mandate) {
            nft.coldStart(mandate, keys, 0);
        }
        vm.warp(2_000_000_599);
        vm.expectRevert(
            abi.encodeWithSelector(IColdStarts.TooManyColdStarts.selector, 2_000_000_600)
        );
        nft.coldStart(257, keys, 0);

        vm.warp(2_000_000_600);
        nft.coldStart(257, keys, 0);
        vm.expectRevert(
            abi.encodeWithSelector(IColdStarts.TooManyColdStarts.selector, 2_000_001_200)
        );
        nft.coldStart(258, keys, 0);
        assertEq(nft.cluster().beginnings.length, 258);
    }

    function test_replacesTheBootKeysUnderTheSameLeader() public {
        bytes32 genesis = newestBeginning();
        vm.expectEmit(address(nft));
        emit IRoster.MandateStarted(2, 0, MandateReason.ColdStart);
        vm.expectEmit(address(nft));
        emit IColdStarts.ColdStarted(2, bootKeys(3), genesis);
        vm.prank(wallets(0));
        nft.coldStart(1, bootKeys(3), genesis);

        assertMandate(2, 0);
        assertEq(nft.cluster().coldMandate, 2);
        Member[] memory members = nft.cluster().members;
        for (uint256 i = 0; i < 3; ++i) {
            assertEq(members[i].bootKey, bootKeys(3)[i]);
        }
    }

    function test_mayLeaveAMinorityUnnamed() public {
        bytes32[] memory keys = bootKeys(3);
        keys[1] = 0;
        vm.prank(wallets(0));
        nft.coldStart(1, keys, 0);
        assertEq(nft.cluster().members[1].bootKey, 0);
        assertEq(nft.cluster().members[2].bootKey, keys[2]);
    }

    function test_mayFollowTheEmptyLogWhileNothingIsAnchored() public {
        vm.prank(wallets(0));
        nft.coldStart(1, bootKeys(3), 0);
        assertEq(newestBeginning(), beginning(0, 2, bootKeys(3)));
    }

    function test_mayFollowAnyBeginningThatTheContractKeeps() public {
        bytes32 genesis = newestBeginning();
        coldStart("came to nothing");
        vm.prank(wallets(0));
        nft.coldStart(2, bootKeys(3), genesis);
        assertEq(nft.cluster().beginnings.length, 3);
        assertEq(newestBeginning(), beginning(genesis, 3, bootKeys(3)));
    }

    /// @notice A leader that tries again with the same boots must not be taken for the first time.
    function test_keepsTwoBeginningsForTwoColdStartsOfTheSameBoots() public {
        bytes32 genesis = newestBeginning();
        vm.startPrank(wallets(0));
        nft.coldStart(1, bootKeys(3), genesis);
        nft.coldStart(2, bootKeys(3), genesis);
        bytes32[] memory beginnings = nft.cluster().beginnings;
        assertEq(beginnings.length, 3);
        assertEq(beginnings[0], genesis);
        assertNotEq(beginnings[1], beginnings[2]);
    }

    function test_hashesBeginningsAsReplicasDo() public {
        string memory json = vm.readFile("contracts/test/vectors.json");
        nft = deploy(configuration(3, 256));
        bytes32[] memory keys = vm.parseJsonBytes32Array(json, ".beginnings.bootKeys");
        for (uint256 i = 0; i < 3; ++i) {
            uint256 tokenId = mintTo(wallets(i));
            NodeRecord memory record = recordOf(i);
            record.bootKey = keys[i];
            KeyProof memory proof = proofOf(i);
            vm.prank(wallets(i));
            nft.register(tokenId, record, proof);
        }
        assertEq(newestBeginning(), vm.parseJsonBytes32(json, ".beginnings.genesis"));

        keys = vm.parseJsonBytes32Array(json, ".beginnings.coldKeys");
        bytes32 genesis = newestBeginning();
        vm.prank(wallets(0));
        nft.coldStart(1, keys, genesis);
        assertEq(newestBeginning(), vm.parseJsonBytes32(json, ".beginnings.coldStart"));
    }

    function test_keepsToTheOrderOfSlotsWhereOneIsMissing() public {
        removeNode(1);
        admitNode(3);
        vm.prank(wallets(0));
        nft.coldStart(3, bootKeys(3), 0);
        Member[] memory members = nft.cluster().members;
        assertEq(members[0].slot, 0);
        assertEq(members[1].slot, 2);
        assertEq(members[2].slot, 3);
        assertEq(members[1].bootKey, bootKeys(3)[1]);
        assertEq(members[2].bootKey, bootKeys(3)[2]);
        assertEq(nft.cluster().coldMandate, 4);
    }

    function bootKeys(uint256 count) private pure returns (bytes32[] memory) {
        return coldBootKeys("cold boots", count);
    }

    function beginning(bytes32 former, uint64 mandate, bytes32[] memory keys)
        private
        pure
        returns (bytes32)
    {
        return sha256(abi.encodePacked(former, mandate, keys));
    }

    function expectRefusal(uint256 i, uint64 mandate, bytes32[] memory keys, bytes memory reason)
        private
    {
        vm.prank(wallets(i));
        vm.expectRevert(reason);
        nft.coldStart(mandate, keys, 0);
    }
}
