// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ReceiptVerifier} from "../../src/ReceiptVerifier.sol";
import {Checkpoint} from "../../src/interfaces/MembershipTypes.sol";
import {Held, StatePath} from "../../src/libraries/StateTree.sol";
import {ClusterTest} from "./ClusterTest.sol";

/// @notice A cluster with three members, and what these would prove of their state.
abstract contract StateProofTest is ClusterTest {
    /// @dev A key's value, its path in the state, and a signed checkpoint of that state.
    struct Proof {
        Held held;
        StatePath path;
        Checkpoint checkpoint;
        uint256 signers;
        bytes signatures;
    }

    /// The length of a proof's path in a state with a million keys.
    uint256 private constant PATH_LENGTH = 21;

    ReceiptVerifier internal verifier;

    function setUp() public virtual override {
        super.setUp();
        startCluster(3);
        verifier = ReceiptVerifier(vm.deployCode("ReceiptVerifier.sol", abi.encode(nft)));
    }

    function proofThat(string memory key, string memory value)
        internal
        view
        returns (Proof memory proof)
    {
        bytes32 stateHash;
        (proof.held, proof.path, stateHash) = stateWith(bytes(key), bytes(value));
        proof.checkpoint = Checkpoint(newestBeginning(), 1000, keccak256("log"), stateHash);
        proof.signers = 7;
        proof.signatures = signatures(3, nobody(), checkpointDigest(proof.checkpoint));
    }

    /// @dev After a recovery whose only member is node 3.
    function signInNewLog(Proof memory proof) internal view {
        (proof.checkpoint.beginning, proof.checkpoint.index) = (newestBeginning(), 1);
        (proof.signers, proof.signatures) = (8, sign(3, checkpointDigest(proof.checkpoint)));
    }

    /// @dev The tree as its documentation has it, from the leaf upwards; what else it holds is made up.
    function stateWith(bytes memory key, bytes memory value)
        private
        pure
        returns (Held memory held, StatePath memory path, bytes32 node)
    {
        held = Held(5, 5, 1, 0, bytes16("salt"), value);
        path = StatePath(9, 3, new bytes32[](PATH_LENGTH));
        bytes32 keyHash = sha256(abi.encodePacked(uint8(4), key));
        bytes memory counts = abi.encodePacked(uint48(5), uint48(5), uint48(1), uint64(0));
        bytes32 valueHash = sha256(abi.encodePacked(held.salt, value));
        bytes32 recordHash = sha256(abi.encodePacked(uint8(3), counts, valueHash));
        node = sha256(abi.encodePacked(uint8(0), keyHash, recordHash));
        for (uint256 i = 0; i < PATH_LENGTH; ++i) {
            bytes32 sibling = keccak256(abi.encode("sibling", i));
            path.siblings[i] = sibling;
            bool isRight = (uint256(keyHash) >> (256 - PATH_LENGTH + i)) & 1 == 1;
            node = isRight
                ? sha256(abi.encodePacked(uint8(1), sibling, node))
                : sha256(abi.encodePacked(uint8(1), node, sibling));
        }
        node = sha256(abi.encodePacked(uint8(2), path.revision, path.compacted, node));
    }
}
