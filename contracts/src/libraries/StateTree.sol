// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {MerkleLog} from "./MerkleLog.sol";

/// @notice A key's value and etcd's metadata.
struct Held {
    uint48 createRevision;
    uint48 modRevision;
    /// The number of writes since the key was created, from 1.
    uint48 version;
    /// 0: none.
    uint64 lease;
    bytes16 salt;
    bytes value;
}

/// @notice The leaf of an existing key.
struct StateLeaf {
    bytes32 keyHash;
    bytes32 recordHash;
}

/// @notice The Merkle path from a key to the state's hash.
struct StatePath {
    /// The store's revision in this state.
    uint48 revision;
    uint48 compacted;
    /// From the leaf upwards.
    bytes32[] siblings;
}

/// @title The SHA-256 Merkle tree over the keys of the replicated state
/// @dev A binary trie over the bits of the keys' hashes. A subtree with one leaf has that leaf's
/// hash, and an empty one has zero. Every hashed input starts with a byte that gives its type.
library StateTree {
    /// @notice Whether a key holds this in the state with that hash.
    function holds(
        bytes32 stateHash,
        bytes calldata key,
        Held calldata held,
        StatePath calldata path
    ) internal view returns (bool) {
        bytes32 keyHash = _keyHash(key);
        return _stateHash(keyHash, _leafHash(keyHash, _recordHash(held)), path) == stateHash;
    }

    /// @notice Whether a key holds nothing in the state with that hash.
    /// @param neighbour the only leaf in the subtree where this key would be; zeros if that subtree
    /// is empty
    function lacks(
        bytes32 stateHash,
        bytes calldata key,
        StateLeaf calldata neighbour,
        StatePath calldata path
    ) internal view returns (bool) {
        bytes32 keyHash = _keyHash(key);
        if (neighbour.keyHash == 0) return _stateHash(keyHash, 0, path) == stateHash;
        if (neighbour.keyHash == keyHash) return false;
        // Both hashes must start with the same bits, one for each sibling.
        uint256 difference = uint256(neighbour.keyHash ^ keyHash);
        if (difference >> (256 - path.siblings.length) != 0) return false;
        bytes32 leaf = _leafHash(neighbour.keyHash, neighbour.recordHash);
        return _stateHash(keyHash, leaf, path) == stateHash;
    }

    function _stateHash(bytes32 keyHash, bytes32 node, StatePath calldata path)
        private
        view
        returns (bytes32)
    {
        bytes32[] calldata siblings = path.siblings;
        // At each step up, the lowest bit says on which side the node is.
        uint256 way = uint256(keyHash) >> (256 - siblings.length);
        for (uint256 i = 0; i < siblings.length; ++i) {
            bytes32 sibling = siblings[i];
            node = way % 2 == 1 ? MerkleLog.parent(sibling, node) : MerkleLog.parent(node, sibling);
            way >>= 1;
        }
        return sha256(abi.encodePacked(uint8(2), path.revision, path.compacted, node));
    }

    function _keyHash(bytes calldata key) private pure returns (bytes32) {
        return sha256(abi.encodePacked(uint8(4), key));
    }

    function _recordHash(Held calldata held) private pure returns (bytes32) {
        bytes32 valueHash = sha256(abi.encodePacked(held.salt, held.value));
        return sha256(
            abi.encodePacked(
                uint8(3),
                held.createRevision,
                held.modRevision,
                held.version,
                held.lease,
                valueHash
            )
        );
    }

    function _leafHash(bytes32 keyHash, bytes32 recordHash) private pure returns (bytes32) {
        return sha256(abi.encodePacked(uint8(0), keyHash, recordHash));
    }
}
