// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.27;

import {ICheckpointViews} from "./interfaces/ICheckpointViews.sol";
import {ICheckpoints} from "./interfaces/ICheckpoints.sol";
import {Anchor, Checkpoint} from "./interfaces/MembershipTypes.sol";
import {MerkleLog} from "./libraries/MerkleLog.sol";

/// @title Reads a row of a service, with the proof that the service's `proof` route returns
/// @notice Safety assumes that a quorum of the members runs allowed code. The proof is the receipt
/// of a log entry that states the row's value. It counts only in the log that the membership
/// contract has anchored, so no host can undo a row that a contract has read.
library ProvableRows {
    struct Proof {
        bytes value;
        bytes32 prevHash;
        bytes entry;
        bytes32[] path;
        Checkpoint checkpoint;
        uint256 signerBitmap;
        bytes signatures;
    }

    /// @notice The proof is for another key or value, or its entry is not in the signed log.
    error RowNotProved(string key);
    /// @notice The row is not a string of `0x` and pairs of lower-case hex digits.
    error RowNotHex();

    /// @notice Reverts unless the key had this value. If the proof is newer than the cluster's
    /// anchor, it becomes the anchor.
    /// @param membership the cluster's contract
    /// @param key `dstack-cluster/SERVICE/TABLE/ID`, or `dstack-cluster/SERVICE/VALUE`
    /// @return json the row as it is stored
    /// @return index the log entry at which the key had that value. A caller may submit an old proof.
    function read(address membership, string memory key, bytes calldata encoded)
        internal
        returns (bytes calldata json, uint64 index)
    {
        Proof calldata proof;
        // A struct with dynamic fields is encoded after its offset.
        assembly ("memory-safe") {
            proof := add(encoded.offset, 32)
        }
        bytes calldata entry = proof.entry;
        require(_states(entry, key, proof.value), RowNotProved(key));
        index = uint48(bytes6(entry[1:7]));
        bytes32 entryHash = MerkleLog.entryHash(proof.prevHash, entry);
        Checkpoint calldata checkpoint = proof.checkpoint;
        require(
            index != 0
                && MerkleLog.includes(
                    checkpoint.logRoot, checkpoint.index, index - 1, entryHash, proof.path
                ),
            RowNotProved(key)
        );
        _requireAnchored(membership, proof);
        json = proof.value;
    }

    /// @notice The bytes of a row that is one hex string, as viem's `encodeAbiParameters` returns.
    function decodeHex(bytes calldata json) internal pure returns (bytes memory data) {
        require(json.length % 2 == 0 && bytes3(json) == '"0x', RowNotHex());
        data = new bytes(json.length / 2 - 2);
        for (uint256 i = 0; i < data.length; ++i) {
            data[i] = bytes1(_digit(json[3 + 2 * i]) * 16 + _digit(json[4 + 2 * i]));
        }
    }

    /// @dev A command (2) has 18 more bytes of header, its layout (2), and two lengths. Its first
    /// write must be a put (0) of an internal key (1) of 41 bytes, which only the node can write.
    function _states(bytes calldata entry, string memory key, bytes calldata value)
        private
        pure
        returns (bool)
    {
        if (entry.length < 75 || entry[0] != 0x02 || entry[19] != 0x02) return false;
        bytes32 statement = sha256(abi.encodePacked(sha256(bytes(key)), value));
        return keccak256(entry[28:75])
            == keccak256(abi.encodePacked(hex"0001", uint32(41), "attested/", statement));
    }

    /// @dev Checkpoints with one `beginning` are of one log, so a later anchor covers this one.
    function _requireAnchored(address membership, Proof calldata proof) private {
        Anchor memory anchor = ICheckpointViews(membership).latestAnchor();
        Checkpoint calldata checkpoint = proof.checkpoint;
        if (checkpoint.index > anchor.index) {
            ICheckpoints(membership).anchor(checkpoint, proof.signerBitmap, proof.signatures);
            return;
        }
        require(
            checkpoint.beginning == anchor.beginning,
            ICheckpoints.LogOvertaken(checkpoint.beginning, anchor.beginning)
        );
        ICheckpointViews(membership)
            .requireCertified(checkpoint, proof.signerBitmap, proof.signatures);
    }

    function _digit(bytes1 character) private pure returns (uint8) {
        if (character >= "0" && character <= "9") return uint8(character) - 48;
        require(character >= "a" && character <= "f", RowNotHex());
        return uint8(character) - 87;
    }
}
