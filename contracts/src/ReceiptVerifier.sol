// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ICheckpointViews} from "./interfaces/ICheckpointViews.sol";
import {Anchor, Checkpoint} from "./interfaces/MembershipTypes.sol";
import {MerkleLog} from "./libraries/MerkleLog.sol";
import {Held, StateLeaf, StatePath, StateTree} from "./libraries/StateTree.sol";

/// @title Verifies proofs about a cluster's log and keys
/// @notice For contracts that act on what a cluster did. It has no state, and trusts the membership
/// contract for anchors and certificates. Anyone may deploy one for any cluster.
/// @dev The caller chooses the certificate, and may choose an old one. A proof shows only what a
/// key held at `path.revision`. So refuse revisions older than the last one that you acted on, or
/// use the latest anchor. After a recovery no earlier proof is accepted. Revisions still grow, but
/// values may have gone back, and the log's indexes start at 1 again.
contract ReceiptVerifier {
    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;

    /// @notice The membership contract of the cluster.
    ICheckpointViews public immutable MEMBERSHIP;

    constructor(ICheckpointViews membership) {
        MEMBERSHIP = membership;
    }

    /// @notice Whether a log entry is under the latest anchor.
    /// @param index of the entry, from 1
    /// @param prevHash hash of the entry before
    /// @param entry its bytes; its hash is sha256(prevHash, entry)
    /// @param path RFC 9162 inclusion proof, from the leaf upwards
    function verifyReceipt(
        uint64 index,
        bytes32 prevHash,
        bytes calldata entry,
        bytes32[] calldata path
    ) external view returns (bool) {
        Anchor memory anchor = MEMBERSHIP.latestAnchor();
        return _includes(anchor.logRoot, anchor.index, index, prevHash, entry, path);
    }

    /// @notice Whether a log entry is under a checkpoint that a quorum of the present roster signed
    /// since the last cold start.
    /// @dev Reverts with the membership contract's reason when the certificate is not valid;
    /// returns false when the path does not lead from the entry to the root.
    function verifyReceipt(
        uint64 index,
        bytes32 prevHash,
        bytes calldata entry,
        bytes32[] calldata path,
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external view returns (bool) {
        MEMBERSHIP.requireCertified(checkpoint, signerBitmap, signatures);
        return _includes(checkpoint.logRoot, checkpoint.index, index, prevHash, entry, path);
    }

    /// @notice Whether a key held this value in the state under the latest anchor.
    /// @param path from the key's leaf upwards
    function verifyValue(bytes calldata key, Held calldata held, StatePath calldata path)
        external
        view
        returns (bool)
    {
        return StateTree.holds(MEMBERSHIP.latestAnchor().stateHash, key, held, path);
    }

    /// @notice Whether a key held this value in the state under a checkpoint that a quorum of the
    /// present roster signed since the last cold start.
    /// @dev Reverts with the membership contract's reason when the certificate is not valid.
    function verifyValue(
        bytes calldata key,
        Held calldata held,
        StatePath calldata path,
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external view returns (bool) {
        MEMBERSHIP.requireCertified(checkpoint, signerBitmap, signatures);
        return StateTree.holds(checkpoint.stateHash, key, held, path);
    }

    /// @notice Whether a key held nothing in the state under the latest anchor.
    /// @param neighbour the only leaf in the subtree where this key would be; zeros if that subtree
    /// is empty
    function verifyAbsence(
        bytes calldata key,
        StateLeaf calldata neighbour,
        StatePath calldata path
    ) external view returns (bool) {
        return StateTree.lacks(MEMBERSHIP.latestAnchor().stateHash, key, neighbour, path);
    }

    /// @notice Whether a key held nothing in the state under a checkpoint that a quorum of the
    /// present roster signed since the last cold start.
    /// @dev Reverts with the membership contract's reason when the certificate is not valid.
    function verifyAbsence(
        bytes calldata key,
        StateLeaf calldata neighbour,
        StatePath calldata path,
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external view returns (bool) {
        MEMBERSHIP.requireCertified(checkpoint, signerBitmap, signatures);
        return StateTree.lacks(checkpoint.stateHash, key, neighbour, path);
    }

    /// @dev Entry i, counted from 1, is leaf i - 1.
    function _includes(
        bytes32 logRoot,
        uint64 treeSize,
        uint64 index,
        bytes32 prevHash,
        bytes calldata entry,
        bytes32[] calldata path
    ) private view returns (bool) {
        if (index == 0) return false;
        bytes32 entryHash = MerkleLog.entryHash(prevHash, entry);
        return MerkleLog.includes(logRoot, treeSize, index - 1, entryHash, path);
    }
}
