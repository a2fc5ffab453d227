// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IMandates} from "../src/interfaces/IMandates.sol";
import {ICheckpoints} from "../src/interfaces/ICheckpoints.sol";
import {Anchor, Checkpoint} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract AnchorTest is ClusterTest {
    function setUp() public override {
        super.setUp();
        startCluster(3);
    }

    function test_refusesBeforeMandateOne() public {
        nft = deploy(configuration(3, 256));
        mintAndRegister(0);
        Checkpoint memory checkpoint = checkpointAt(1);
        bytes memory proof = sign(0, checkpointDigest(checkpoint));
        vm.expectRevert(IMandates.NotStarted.selector);
        nft.anchor(checkpoint, 1, proof);
    }

    function testFuzz_refusesEveryOtherBeginning(bytes32 beginning) public {
        vm.assume(beginning != newestBeginning());
        Checkpoint memory checkpoint = checkpointAt(1);
        checkpoint.beginning = beginning;
        bytes memory proof = certificate(checkpoint);
        vm.expectRevert(stale(beginning));
        nft.anchor(checkpoint, 3, proof);
    }

    function test_refusesACheckpointFromBeforeAColdStart() public {
        Checkpoint memory checkpoint = checkpointAt(1);
        bytes memory proof = certificate(checkpoint);
        coldStart("cold boots");
        vm.expectRevert(stale(checkpoint.beginning));
        nft.anchor(checkpoint, 3, proof);
    }

    /// @notice Its cold start had no result: the members go on with the log of the beginning before.
    function test_takesALogThatBeganWithAnEarlierBeginning() public {
        bytes32 genesis = newestBeginning();
        coldStart("cold boots");
        bytes32 newest = newestBeginning();
        Checkpoint memory checkpoint = checkpointAt(7);
        checkpoint.beginning = sha256(abi.encode(newest, genesis));
        nft.anchor(checkpoint, 3, certificate(checkpoint));
        assertEq(nft.latestAnchor().beginning, checkpoint.beginning);

        coldStart("colder boots");
        checkpoint.index = 8;
        bytes memory proof = certificate(checkpoint);
        vm.expectRevert(stale(checkpoint.beginning));
        nft.anchor(checkpoint, 3, proof);
    }

    function testFuzz_refusesASecondLogUntilTheNextColdStart(bool keptIsFirst, bool hadAnchor)
        public
    {
        if (hadAnchor) anchorAt(5);
        bytes32 genesis = newestBeginning();
        coldStart("cold boots");
        Checkpoint memory first = checkpointAt(7);
        Checkpoint memory second = checkpointAt(20);
        (keptIsFirst ? first : second).beginning = sha256(abi.encode(newestBeginning(), genesis));
        nft.anchor(first, 3, certificate(first));

        bytes memory proof = certificate(second);
        vm.expectRevert(
            abi.encodeWithSelector(
                ICheckpoints.LogOvertaken.selector, second.beginning, first.beginning
            )
        );
        nft.anchor(second, 3, proof);

        first.index = 8;
        nft.anchor(first, 3, certificate(first));
        coldStart("colder boots");
        anchorAt(9);
        assertEq(nft.latestAnchor().beginning, newestBeginning());
    }

    /// @notice Endpoints may have shown a quorum a cluster that never was.
    function testFuzz_refusesALogWhoseBeginningItDoesNotKeep(bytes32 madeUp) public {
        vm.assume(madeUp != newestBeginning());
        Checkpoint memory checkpoint = checkpointAt(7);
        checkpoint.beginning = sha256(abi.encode(newestBeginning(), madeUp));
        bytes memory proof = certificate(checkpoint);
        vm.expectRevert(stale(checkpoint.beginning));
        nft.anchor(checkpoint, 3, proof);
    }

    function testFuzz_refusesAnIndexThatDoesNotGrow(uint64 first, uint64 second) public {
        first = uint64(bound(first, 1, type(uint64).max));
        second = uint64(bound(second, 0, first));
        anchorAt(first);
        Checkpoint memory checkpoint = checkpointAt(second);
        bytes memory proof = certificate(checkpoint);
        vm.expectRevert(
            abi.encodeWithSelector(ICheckpoints.AnchorNotNewer.selector, second, first)
        );
        nft.anchor(checkpoint, 3, proof);
    }

    function test_refusesToGoBackwardsAcrossAColdStart() public {
        anchorAt(10);
        coldStart("cold boots");
        Checkpoint memory checkpoint = checkpointAt(9);
        bytes memory proof = certificate(checkpoint);
        vm.expectRevert(abi.encodeWithSelector(ICheckpoints.AnchorNotNewer.selector, 9, 10));
        nft.anchor(checkpoint, 3, proof);

        checkpoint.index = 11;
        nft.anchor(checkpoint, 3, certificate(checkpoint));
        assertEq(nft.latestAnchor().beginning, newestBeginning());
    }

    function test_refusesOneSignatureShortOfAQuorum() public {
        Checkpoint memory checkpoint = checkpointAt(1);
        bytes memory proof = sign(1, checkpointDigest(checkpoint));
        vm.expectRevert(abi.encodeWithSelector(ICheckpoints.QuorumNotReached.selector, 1, 2));
        nft.anchor(checkpoint, 2, proof);
    }

    function test_refusesAnyChangeToWhatWasSigned() public {
        Checkpoint memory signed = checkpointAt(5);
        bytes memory proof = certificate(signed);
        Checkpoint[3] memory changed = [checkpointAt(5), checkpointAt(5), checkpointAt(5)];
        changed[0].index = 6;
        changed[1].logRoot = 0;
        changed[2].stateHash = 0;
        for (uint256 i = 0; i < changed.length; ++i) {
            vm.expectRevert(abi.encodeWithSelector(ICheckpoints.InvalidSignature.selector, 0));
            nft.anchor(changed[i], 3, proof);
        }
    }

    function test_refusesSignersThatAreNoLongerMembers() public {
        Checkpoint memory checkpoint = checkpointAt(5);
        bytes memory proof = certificate(checkpoint);
        removeNode(1);
        vm.expectRevert(abi.encodeWithSelector(IMandates.NotActive.selector, 1));
        nft.anchor(checkpoint, 3, proof);
    }

    function test_refusesARevokedSigner() public {
        vm.prank(OWNER);
        nft.revoke(1);
        Checkpoint memory checkpoint = checkpointAt(5);
        bytes memory proof = certificate(checkpoint);
        vm.expectRevert(abi.encodeWithSelector(IMandates.MemberRevoked.selector, 0));
        nft.anchor(checkpoint, 3, proof);
    }

    function testFuzz_refusesASignatureWithAnyBitFlipped(uint256 bitSeed) public {
        Checkpoint memory checkpoint = checkpointAt(5);
        bytes memory proof = certificate(checkpoint);
        uint256 bit = bound(bitSeed, 0, proof.length * 8 - 1);
        proof[bit / 8] = proof[bit / 8] ^ bytes1(uint8(uint256(1) << (bit % 8)));
        vm.expectRevert(
            abi.encodeWithSelector(ICheckpoints.InvalidSignature.selector, bit / 8 / 65)
        );
        nft.anchor(checkpoint, 3, proof);
    }

    function test_keepsTheLatestCheckpoint() public {
        assertEq(abi.encode(nft.latestAnchor()), abi.encode(Anchor(0, 0, 0, 0, 0)));
        anchorAt(5);
        vm.roll(77);
        Checkpoint memory checkpoint = checkpointAt(6);
        bytes memory proof = certificate(checkpoint);
        vm.expectEmit(address(nft));
        emit ICheckpoints.Anchored(
            checkpoint.beginning, 6, checkpoint.logRoot, checkpoint.stateHash
        );
        vm.prank(STRANGER);
        nft.anchor(checkpoint, 3, proof);
        assertEq(
            abi.encode(nft.latestAnchor()),
            abi.encode(
                Anchor(checkpoint.beginning, 6, 77, checkpoint.logRoot, checkpoint.stateHash)
            )
        );
    }

    function test_signsWhatViemWouldHaveSigned() public view {
        string memory json = vm.readFile("contracts/test/vectors.json");
        uint256 chainId = vm.parseJsonUint(json, ".digests.chainId");
        address verifyingContract = vm.parseJsonAddress(json, ".digests.verifyingContract");
        address member = address(0xaa);
        Checkpoint memory checkpoint = Checkpoint({
            beginning: keccak256("beginning"),
            index: 4000,
            logRoot: keccak256("log root"),
            stateHash: keccak256("state hash")
        });
        assertEq(
            typedDigestFor(
                chainId, verifyingContract, noConfidenceHash(7, member, 2, 1_800_000_000)
            ),
            vm.parseJsonBytes32(json, ".digests.noConfidence")
        );
        assertEq(
            typedDigestFor(chainId, verifyingContract, removalHash(7, member, 1_800_000_000)),
            vm.parseJsonBytes32(json, ".digests.removal")
        );
        assertEq(
            typedDigestFor(chainId, verifyingContract, checkpointHash(checkpoint)),
            vm.parseJsonBytes32(json, ".digests.checkpoint")
        );
    }

    function checkpointAt(uint64 index) private view returns (Checkpoint memory) {
        bytes32[] memory beginnings = nft.cluster().beginnings;
        return Checkpoint({
            beginning: beginnings.length == 0 ? bytes32(0) : newestBeginning(),
            index: index,
            logRoot: keccak256(abi.encode("root", index)),
            stateHash: keccak256(abi.encode("state", index))
        });
    }

    /// @dev By nodes 0 and 1.
    function certificate(Checkpoint memory checkpoint) private view returns (bytes memory) {
        return signatures(2, nobody(), checkpointDigest(checkpoint));
    }

    function anchorAt(uint64 index) private {
        Checkpoint memory checkpoint = checkpointAt(index);
        nft.anchor(checkpoint, 3, certificate(checkpoint));
    }

    function stale(bytes32 beginning) private view returns (bytes memory) {
        return
            abi.encodeWithSelector(
                ICheckpoints.StaleBeginning.selector, beginning, newestBeginning()
            );
    }
}
