// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ICheckpoints} from "../src/interfaces/ICheckpoints.sol";
import {Checkpoint} from "../src/interfaces/MembershipTypes.sol";
import {ProvableRows} from "../src/ProvableRows.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

contract RowReader {
    function read(address membership, string calldata key, bytes calldata proof)
        external
        returns (bytes memory json, uint64 index)
    {
        return ProvableRows.read(membership, key, proof);
    }

    function decodeHex(bytes calldata json) external pure returns (bytes memory) {
        return ProvableRows.decodeHex(json);
    }
}

contract ProvableRowsTest is ClusterTest {
    string private constant KEY = "dstack-cluster/lots/prices/lamp";
    RowReader private reader;

    function setUp() public override {
        super.setUp();
        startCluster(3);
        reader = new RowReader();
    }

    function test_refusesAnotherKeyOrValue() public {
        ProvableRows.Proof memory proof = signedProof(entryAt(1));
        vm.expectRevert(abi.encodeWithSelector(ProvableRows.RowNotProved.selector, "other"));
        reader.read(address(nft), "other", abi.encode(proof));
        proof.value = "71";
        expectNotProved(proof);
    }

    function test_refusesASignedEntryThatStatesNothing() public {
        // The kind, the index, the layout, the write's kind, and its keyspace.
        uint8[5] memory positions = [0, 6, 19, 28, 29];
        for (uint256 i = 0; i < positions.length; ++i) {
            bytes memory entry = entryAt(1);
            entry[positions[i]] ^= 0x01;
            expectNotProved(signedProof(entry));
        }
        expectNotProved(signedProof(hex"02"));
    }

    function test_refusesAnEntryThatIsNotInTheLog() public {
        ProvableRows.Proof memory proof = signedProof(entryAt(1));
        proof.prevHash = "other";
        expectNotProved(proof);
    }

    function test_refusesTooFewSignersBeforeAndAfterTheAnchor() public {
        ProvableRows.Proof memory proof = signedProof(entryAt(1));
        bytes memory genuine = abi.encode(proof);
        proof.signerBitmap = 1;
        proof.signatures = sign(0, checkpointDigest(proof.checkpoint));
        for (uint256 i = 0; i < 2; ++i) {
            vm.expectPartialRevert(ICheckpoints.QuorumNotReached.selector);
            reader.read(address(nft), KEY, abi.encode(proof));
            reader.read(address(nft), KEY, genuine);
        }
    }

    function test_refusesALogThatAnotherHasOvertaken() public {
        bytes32 earlier = newestBeginning();
        coldStart("cold boots");
        Checkpoint memory other =
            Checkpoint(sha256(abi.encode(newestBeginning(), earlier)), 7, "root", "state");
        nft.anchor(other, 3, signatures(2, nobody(), checkpointDigest(other)));
        bytes memory proof = abi.encode(signedProof(entryAt(1)));
        vm.expectPartialRevert(ICheckpoints.LogOvertaken.selector);
        reader.read(address(nft), KEY, proof);
    }

    function test_returnsTheRowAndAnchorsItsCheckpoint() public {
        bytes memory proof = abi.encode(signedProof(entryAt(1)));
        (bytes memory json, uint64 index) = reader.read(address(nft), KEY, proof);
        assertEq(json, "70");
        assertEq(index, 1);
        assertEq(nft.latestAnchor().index, 1);
    }

    function test_refusesToDecodeOtherRows() public {
        string[4] memory rows = ["70", '"0x1"', '"0xAB"', '"0x1g"'];
        for (uint256 i = 0; i < rows.length; ++i) {
            vm.expectRevert(ProvableRows.RowNotHex.selector);
            reader.decodeHex(bytes(rows[i]));
        }
    }

    function testFuzz_decodesAnyHexString(bytes memory data) public view {
        assertEq(reader.decodeHex(abi.encodePacked('"', vm.toString(data), '"')), data);
    }

    function expectNotProved(ProvableRows.Proof memory proof) private {
        vm.expectRevert(abi.encodeWithSelector(ProvableRows.RowNotProved.selector, KEY));
        reader.read(address(nft), KEY, abi.encode(proof));
    }

    function entryAt(uint48 index) private pure returns (bytes memory) {
        bytes memory header = abi.encodePacked(uint8(2), index, uint96(0), uint8(2), uint64(0));
        bytes32 statement = sha256(abi.encodePacked(sha256(bytes(KEY)), "70"));
        return abi.encodePacked(header, hex"0001", uint32(41), "attested/", statement);
    }

    /// @dev The log has only this entry.
    function signedProof(bytes memory entry)
        private
        view
        returns (ProvableRows.Proof memory proof)
    {
        bytes32 entryHash = sha256(abi.encodePacked(bytes32(0), entry));
        bytes32 root = sha256(abi.encodePacked(uint8(0), entryHash));
        proof.value = "70";
        proof.entry = entry;
        proof.checkpoint = Checkpoint(newestBeginning(), 1, root, "state");
        proof.signerBitmap = 3;
        proof.signatures = signatures(2, nobody(), checkpointDigest(proof.checkpoint));
    }
}
