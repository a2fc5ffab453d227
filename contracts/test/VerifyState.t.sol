// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ICheckpoints} from "../src/interfaces/ICheckpoints.sol";
import {IMandates} from "../src/interfaces/IMandates.sol";
import {Checkpoint} from "../src/interfaces/MembershipTypes.sol";
import {Held, StateLeaf, StatePath} from "../src/libraries/StateTree.sol";
import {ReceiptVerifier} from "../src/ReceiptVerifier.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract VerifyStateTest is ClusterTest {
    struct State {
        bytes32 hash;
        bytes[] present;
        bytes[] absent;
    }

    uint256 private constant STATES = 5;
    /// Has 40 keys. It is parsed once, because a fuzz test would do that in every run.
    State private largest;
    ReceiptVerifier private verifier;

    function setUp() public override {
        super.setUp();
        startCluster(3);
        verifier = new ReceiptVerifier(nft);
        largest = stateAt(STATES - 1);
    }

    function test_acceptsWhatEachKeyHoldsAndThatOthersHoldNothing() public {
        for (uint256 i = 0; i < STATES; ++i) {
            State memory state = stateAt(i);
            anchorState(state, uint64(i + 1));
            for (uint256 j = 0; j < state.present.length; ++j) {
                assertTrue(holds(state, state.present[j]));
                (bytes memory key, Held memory held, StatePath memory path) = value(state, j);
                assertTrue(verifier.verifyValue(key, held, path));
            }
            for (uint256 j = 0; j < state.absent.length; ++j) {
                assertTrue(lacks(state, state.absent[j]));
                (bytes memory key, StateLeaf memory next, StatePath memory path) =
                    absence(state, j);
                assertTrue(verifier.verifyAbsence(key, next, path));
            }
        }
    }

    function test_refusesEverythingBeforeTheFirstAnchor() public view {
        State memory state = largest;
        (bytes memory key, Held memory held, StatePath memory path) = value(state, 0);
        assertFalse(verifier.verifyValue(key, held, path));
        assertFalse(verifier.verifyAbsence(key, leafOf(key, held), path));
        assertFalse(verifier.verifyAbsence(key, StateLeaf(0, 0), path));
    }

    function testFuzz_refusesAnyOtherKey(uint256 j, bytes memory other) public {
        State memory state = anchoredState();
        j = bound(j, 0, 39);
        (bytes memory key, Held memory held, StatePath memory path) = value(state, j);
        vm.assume(keccak256(other) != keccak256(key));
        assertFalse(verifier.verifyValue(other, held, path));
    }

    function testFuzz_refusesAnyOtherRecord(uint256 j, Held memory other) public {
        State memory state = anchoredState();
        j = bound(j, 0, 39);
        (bytes memory key, Held memory held, StatePath memory path) = value(state, j);
        vm.assume(keccak256(other.value) != keccak256(held.value));
        assertFalse(verifier.verifyValue(key, other, path));
        held.value = other.value;
        assertFalse(verifier.verifyValue(key, held, path));
    }

    function test_refusesAbsenceOfAKeyThatIsThere() public {
        State memory state = anchoredState();
        for (uint256 j = 0; j < state.present.length; ++j) {
            (bytes memory key, Held memory held, StatePath memory path) = value(state, j);
            assertFalse(verifier.verifyAbsence(key, StateLeaf(0, 0), path));
            assertFalse(verifier.verifyAbsence(key, leafOf(key, held), path));
            for (uint256 k = 0; k < state.present.length; ++k) {
                if (k == j) continue;
                // Another key's leaf, true by itself, with its own path or with this one's.
                (bytes memory other, Held memory others, StatePath memory way) = value(state, k);
                assertFalse(verifier.verifyAbsence(key, leafOf(other, others), path));
                assertFalse(verifier.verifyAbsence(key, leafOf(other, others), way));
            }
        }
    }

    function test_refusesAValueOfAKeyThatIsNotThere() public {
        State memory state = anchoredState();
        (, Held memory held,) = value(state, 0);
        for (uint256 j = 0; j < state.absent.length; ++j) {
            (bytes memory key,, StatePath memory path) = absence(state, j);
            assertFalse(verifier.verifyValue(key, held, path));
        }
    }

    function testFuzz_refusesAPathWithAnythingChanged(uint256 j, uint256 node, bytes32 other)
        public
    {
        State memory state = anchoredState();
        j = bound(j, 0, 39);
        (bytes memory key, Held memory held, StatePath memory path) = value(state, j);
        node = bound(node, 0, path.siblings.length - 1);
        bytes32 sibling = path.siblings[node];
        vm.assume(sibling != other);
        path.siblings[node] = other;
        assertFalse(verifier.verifyValue(key, held, path));
        path.siblings[node] = sibling;
        path.revision += 1;
        assertFalse(verifier.verifyValue(key, held, path));
        path.revision -= 1;
        path.compacted += 1;
        assertFalse(verifier.verifyValue(key, held, path));
    }

    function test_refusesAPathThatIsTooLongOrTooShort() public {
        State memory state = anchoredState();
        for (uint256 j = 0; j < state.present.length; ++j) {
            (bytes memory key, Held memory held, StatePath memory path) = value(state, j);
            bytes32[] memory siblings = path.siblings;
            for (uint256 length = 0; length < siblings.length + 3; ++length) {
                if (length == siblings.length) continue;
                path.siblings = resized(siblings, length);
                assertFalse(verifier.verifyValue(key, held, path));
            }
        }
        for (uint256 j = 0; j < state.absent.length; ++j) {
            (bytes memory key, StateLeaf memory next, StatePath memory path) = absence(state, j);
            bytes32[] memory siblings = path.siblings;
            for (uint256 length = 0; length < siblings.length + 3; ++length) {
                if (length == siblings.length) continue;
                path.siblings = resized(siblings, length);
                assertFalse(verifier.verifyAbsence(key, next, path));
            }
        }
    }

    function test_neverAnswersWrongWhereGasRunsOut() public {
        State memory state = anchoredState();
        (bytes memory key, Held memory held, StatePath memory path) = value(state, 0);
        uint256 answered = 0;
        // Steps too small to miss where a hash alone lacks its gas.
        for (uint256 limit = 5000; limit < 40_000; limit += 50) {
            try verifier.verifyValue{gas: limit}(key, held, path) returns (bool holds_) {
                assertTrue(holds_);
                ++answered;
            } catch {}
        }
        assertGt(answered, 0);
    }

    function test_withCertificate_refusesTooFewSignersAndDuplicates() public {
        State memory state = largest;
        (bytes memory key, Held memory held, StatePath memory path) = value(state, 0);
        Checkpoint memory checkpoint = checkpointOf(state, 1);
        bytes memory one = signatures(1, nobody(), checkpointDigest(checkpoint));
        vm.expectRevert(abi.encodeWithSelector(ICheckpoints.QuorumNotReached.selector, 1, 2));
        verifier.verifyValue(key, held, path, checkpoint, 1, one);

        bytes memory twice = bytes.concat(one, one);
        vm.expectRevert(abi.encodeWithSelector(ICheckpoints.InvalidSignature.selector, 1));
        verifier.verifyValue(key, held, path, checkpoint, 3, twice);
        vm.expectRevert(abi.encodeWithSelector(ICheckpoints.InvalidSignature.selector, 1));
        verifier.verifyAbsence(key, StateLeaf(0, 0), path, checkpoint, 3, twice);
    }

    function test_withCertificate_refusesWhoIsNoMemberAnyMore() public {
        State memory state = largest;
        (bytes memory key, Held memory held, StatePath memory path) = value(state, 0);
        Checkpoint memory checkpoint = checkpointOf(state, 1);
        bytes memory signed = signatures(2, nobody(), checkpointDigest(checkpoint));
        assertTrue(verifier.verifyValue(key, held, path, checkpoint, 3, signed));
        removeNode(1);
        vm.expectRevert(abi.encodeWithSelector(IMandates.NotActive.selector, 1));
        verifier.verifyValue(key, held, path, checkpoint, 3, signed);
    }

    function holds(State memory state, bytes memory given) private view returns (bool) {
        (bytes memory key, Held memory held, StatePath memory path) =
            abi.decode(given, (bytes, Held, StatePath));
        Checkpoint memory checkpoint = checkpointOf(state, 1);
        bytes memory signed = signatures(2, nobody(), checkpointDigest(checkpoint));
        return verifier.verifyValue(key, held, path, checkpoint, 3, signed);
    }

    function lacks(State memory state, bytes memory given) private view returns (bool) {
        (bytes memory key, StateLeaf memory neighbour, StatePath memory path) =
            abi.decode(given, (bytes, StateLeaf, StatePath));
        Checkpoint memory checkpoint = checkpointOf(state, 1);
        bytes memory signed = signatures(2, nobody(), checkpointDigest(checkpoint));
        return verifier.verifyAbsence(key, neighbour, path, checkpoint, 3, signed);
    }

    function value(State memory state, uint256 j)
        private
        pure
        returns (bytes memory, Held memory, StatePath memory)
    {
        return abi.decode(state.present[j], (bytes, Held, StatePath));
    }

    function absence(State memory state, uint256 j)
        private
        pure
        returns (bytes memory, StateLeaf memory, StatePath memory)
    {
        return abi.decode(state.absent[j], (bytes, StateLeaf, StatePath));
    }

    /// @dev A present key's own, as its neighbours' proofs of absence show it.
    function leafOf(bytes memory key, Held memory held) private pure returns (StateLeaf memory) {
        bytes32 valueHash = sha256(abi.encodePacked(held.salt, held.value));
        bytes memory counts =
            abi.encodePacked(held.createRevision, held.modRevision, held.version, held.lease);
        return StateLeaf(
            sha256(abi.encodePacked(uint8(4), key)),
            sha256(abi.encodePacked(uint8(3), counts, valueHash))
        );
    }

    function resized(bytes32[] memory siblings, uint256 length)
        private
        pure
        returns (bytes32[] memory changed)
    {
        changed = new bytes32[](length);
        for (uint256 i = 0; i < length && i < siblings.length; ++i) {
            changed[i] = siblings[i];
        }
    }

    function anchoredState() private returns (State memory state) {
        state = largest;
        anchorState(state, 1);
    }

    function anchorState(State memory state, uint64 index) private {
        Checkpoint memory checkpoint = checkpointOf(state, index);
        nft.anchor(checkpoint, 3, signatures(2, nobody(), checkpointDigest(checkpoint)));
    }

    function checkpointOf(State memory state, uint64 index)
        private
        view
        returns (Checkpoint memory)
    {
        return Checkpoint(newestBeginning(), index, keccak256("log"), state.hash);
    }

    function stateAt(uint256 i) private view returns (State memory state) {
        string memory json = vm.readFile("contracts/test/vectors.json");
        string memory at = string.concat(".states[", vm.toString(i), "]");
        state.hash = vm.parseJsonBytes32(json, string.concat(at, ".hash"));
        if (i > 0) state.present = vm.parseJsonBytesArray(json, string.concat(at, ".present"));
        state.absent = vm.parseJsonBytesArray(json, string.concat(at, ".absent"));
    }
}
