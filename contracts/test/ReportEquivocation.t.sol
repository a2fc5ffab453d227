// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IMandates} from "../src/interfaces/IMandates.sol";
import {IRoster} from "../src/interfaces/IRoster.sol";
import {ICheckpoints} from "../src/interfaces/ICheckpoints.sol";
import {Checkpoint, NodeStanding} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract ReportEquivocationTest is ClusterTest {
    Checkpoint private a;
    Checkpoint private b;

    function setUp() public override {
        super.setUp();
        startCluster(3);
        a = checkpointAt(9, "root a");
        b = checkpointAt(9, "root b");
    }

    function test_refusesTwoCheckpointsThatDoNotContradictEachOther() public {
        Checkpoint[4] memory others = [a, a, b, b];
        others[1].stateHash = keccak256("another state");
        others[2].index = 10;
        others[3].beginning = keccak256("another beginning");
        for (uint256 i = 0; i < others.length; ++i) {
            b = others[i];
            expectRefusal(1, 1, abi.encodeWithSelector(ICheckpoints.NotEquivocation.selector));
        }
    }

    /// @notice Mandate 2 is a cold start; the chain takes that back, and then it is another one, which
    /// has its own log. Members signed in both.
    function test_refusesWhatHonestMembersSignedBeforeAndAfterAReorganisation() public {
        uint256 fork = vm.snapshotState();
        coldStart("first boots");
        Checkpoint memory before = checkpointAt(9, "first log");
        bytes memory signatureBefore = sign(1, checkpointDigest(before));

        vm.revertToState(fork);
        coldStart("second boots");
        Checkpoint memory later = checkpointAt(9, "second log");
        bytes memory signatureLater = sign(1, checkpointDigest(later));
        vm.expectRevert(ICheckpoints.NotEquivocation.selector);
        nft.reportEquivocation(before, signatureBefore, later, signatureLater);
    }

    /// @notice An endpoint showed the member a cluster that never was, with the true beginning behind a
    /// made-up one. There it signed what contradicts the true log, under that log's own name.
    function test_refusesWhatWasSignedInAClusterThatNeverWas() public {
        b.beginning = sha256(abi.encode(newestBeginning(), keccak256("a made-up genesis")));
        expectRefusal(1, 1, abi.encodeWithSelector(ICheckpoints.NotEquivocation.selector));
    }

    function test_refusesTwoLogsOfABeginningThatTheContractNeverRecorded() public {
        bytes32 genesis = newestBeginning();
        coldStart("boots");
        bytes32 madeUp = keccak256("a made-up genesis");
        bytes32[4] memory names = [
            madeUp,
            sha256(abi.encode(newestBeginning(), madeUp)),
            sha256(abi.encode(madeUp, genesis)),
            sha256(abi.encode(genesis, newestBeginning()))
        ];
        for (uint256 i = 0; i < names.length; ++i) {
            (a.beginning, b.beginning) = (names[i], names[i]);
            expectRefusal(1, 1, abi.encodeWithSelector(ICheckpoints.UnknownLog.selector, names[i]));
        }
    }

    function test_refusesAFormerMemberWhoseTokenHasANewHolder() public {
        removeNode(1);
        vm.prank(wallets(1));
        nft.transferFrom(wallets(1), STRANGER, 2);
        expectRefusal(1, 1, abi.encodeWithSelector(ICheckpoints.TokenPassedOn.selector, 2));
    }

    /// @notice The key of a retired wallet may leak, for example with a replaced KMS root.
    function test_refusesAFormerMemberWhoseTokenHasAnotherNode() public {
        removeNode(1);
        vm.prank(wallets(1));
        nft.assign(2, wallets(7));
        register(7, 2);
        expectRefusal(1, 1, abi.encodeWithSelector(ICheckpoints.TokenPassedOn.selector, 2));
    }

    /// @notice To a contract of version 1, members name the newest beginning alone: that is worth nothing
    /// here, even if an endpoint told them that this is one.
    function test_refusesSignaturesForAnotherVersion() public {
        bytes32 digest = digestFor("DstackMembershipNFT", address(nft), checkpointHash(b));
        bytes memory signatureA = sign(1, checkpointDigest(a));
        vm.expectPartialRevert(ICheckpoints.SignersDiffer.selector);
        nft.reportEquivocation(a, signatureA, b, sign(1, digest));
    }

    function test_refusesTwoMembersThatDisagree() public {
        expectRefusal(
            1,
            2,
            abi.encodeWithSelector(ICheckpoints.SignersDiffer.selector, wallets(1), wallets(2))
        );
    }

    function test_refusesASignerThatIsNotRegistered() public {
        expectRefusal(7, 7, abi.encodeWithSelector(IRoster.NotRegistered.selector, wallets(7)));
    }

    function test_refusesMalformedSignatures() public {
        vm.expectRevert(abi.encodeWithSelector(IRoster.NotRegistered.selector, address(0)));
        nft.reportEquivocation(a, "", b, new bytes(65));
    }

    function test_refusesASecondReport() public {
        report(1);
        expectRefusal(1, 1, abi.encodeWithSelector(IMandates.MemberRevoked.selector, 1));
    }

    function testFuzz_refusesEvidenceWithAnyBitFlipped(uint256 bitSeed) public {
        bytes memory proof = sign(1, checkpointDigest(b));
        uint256 bit = bound(bitSeed, 0, proof.length * 8 - 1);
        proof[bit / 8] = proof[bit / 8] ^ bytes1(uint8(uint256(1) << (bit % 8)));
        bytes memory genuine = sign(1, checkpointDigest(a));
        vm.expectPartialRevert(ICheckpoints.SignersDiffer.selector);
        nft.reportEquivocation(a, genuine, b, proof);
    }

    function test_revokesTheMemberThatSignedTwoRoots() public {
        vm.expectEmit(address(nft));
        emit ICheckpoints.EquivocationProved(1, 1, a.beginning, 9, wallets(1));
        vm.expectEmit(address(nft));
        emit IRoster.NodeRevoked(1, 2, wallets(1));
        report(1);

        assertStanding(1, NodeStanding.Revoked);
        assertTrue(nft.isRevoked(2));
        assertTrue(nft.cluster().members[1].revoked);
        assertMandate(1, 0);
    }

    function test_acceptsLogsFromBeforeLaterColdStarts() public {
        coldStart("came to nothing");
        bytes32 pair = sha256(abi.encode(newestBeginning(), a.beginning));
        coldStart("boots");
        report(1);
        (a.beginning, b.beginning) = (pair, pair);
        report(2);
        assertStanding(1, NodeStanding.Revoked);
        assertStanding(2, NodeStanding.Revoked);
    }

    function test_revokesTheLastTokenOfAMemberThatHasLeft() public {
        removeNode(1);
        vm.startPrank(wallets(1));
        nft.transferFrom(wallets(1), wallets(1), 2);
        nft.assign(2, wallets(7));
        vm.stopPrank();

        vm.expectEmit(address(nft));
        emit ICheckpoints.EquivocationProved(2, 1, a.beginning, 9, wallets(1));
        report(1);
        assertTrue(nft.isRevoked(2));
        assertStanding(1, NodeStanding.Revoked);
    }

    function test_dropsAPendingNodeThatSignedTwoRootsAsAMemberBefore() public {
        mintAndRegister(3);
        report(3);
        assertEq(nft.pending().length, 0);
        assertStanding(3, NodeStanding.Revoked);
    }

    function test_convictsWhoeverComesBackWithAnotherToken() public {
        removeNode(1);
        uint256 another = mintTo(wallets(1));
        register(1, another);
        report(1);
        assertTrue(nft.isRevoked(another));
    }

    function checkpointAt(uint64 index, string memory log)
        private
        view
        returns (Checkpoint memory)
    {
        return Checkpoint(newestBeginning(), index, keccak256(bytes(log)), keccak256("state"));
    }

    function report(uint256 i) private {
        bytes memory signatureA = sign(i, checkpointDigest(a));
        bytes memory signatureB = sign(i, checkpointDigest(b));
        vm.prank(STRANGER);
        nft.reportEquivocation(a, signatureA, b, signatureB);
    }

    function expectRefusal(uint256 i, uint256 j, bytes memory reason) private {
        bytes memory signatureA = sign(i, checkpointDigest(a));
        bytes memory signatureB = sign(j, checkpointDigest(b));
        vm.expectRevert(reason);
        nft.reportEquivocation(a, signatureA, b, signatureB);
    }
}
