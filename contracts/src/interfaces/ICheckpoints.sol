// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.27;

import {Checkpoint} from "./MembershipTypes.sol";

/// @title Checkpoints that members sign: anchors, certificates and evidence of equivocation
interface ICheckpoints {
    /// @notice A quorum of the roster vouched for a checkpoint of the log.
    event Anchored(
        bytes32 indexed beginning, uint64 indexed index, bytes32 logRoot, bytes32 stateHash
    );
    /// @notice A member signed two different roots for one index. It was revoked. `slot` is the one
    /// that it has, or last had.
    event EquivocationProved(
        uint64 indexed mandate, uint8 indexed slot, bytes32 beginning, uint64 index, address wallet
    );

    /// @notice The checkpoint does not name the newest beginning.
    error StaleBeginning(bytes32 beginning, bytes32 newestBeginning);
    /// @notice An anchor needs a higher index than the last one.
    error AnchorNotNewer(uint64 index, uint64 anchoredIndex);
    /// @notice Another log has anchored since the last cold start.
    error LogOvertaken(bytes32 beginning, bytes32 anchoredBeginning);
    /// @notice Fewer members than a quorum signed.
    error QuorumNotReached(uint256 signers, uint256 quorum);
    /// @notice Each signature has 65 bytes, and there is one for each signer.
    error WrongSignaturesLength(uint256 length, uint256 expected);
    /// @notice The signature at this member's position is not by that member, or not over this
    /// message.
    error InvalidSignature(uint8 slot);
    /// @notice Evidence is two checkpoints of one beginning and index with different roots.
    error NotEquivocation();
    /// @notice The two checkpoints were signed by different keys.
    error SignersDiffer(address signerA, address signerB);
    /// @notice The checkpoints name a log that began with none of this contract's beginnings.
    error UnknownLog(bytes32 beginning);
    /// @notice The signer has left, and its token has since got a new holder or another node.
    error TokenPassedOn(uint256 tokenId);

    /// @notice Stores a checkpoint that a quorum signed (EIP-712 `Checkpoint`), if it is newer than
    /// the stored one. Anyone may submit it. Between two cold starts, only the log that anchors
    /// first may anchor again.
    /// @param signerBitmap bit i is set if the member in slot i signed
    /// @param signatures 65 bytes (r, s, v with v 27 or 28) for each signer, ascending by slot
    function anchor(
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external;

    /// @notice Revokes the token of a node that signed two roots for one index of a log of this
    /// cluster. If the node has left, it revokes its last token, unless that has since got a new
    /// holder or another node. Anyone may submit the evidence.
    /// @param signatureA the node's EIP-712 signature over `a`, 65 bytes
    /// @param signatureB the node's EIP-712 signature over `b`, 65 bytes
    function reportEquivocation(
        Checkpoint calldata a,
        bytes calldata signatureA,
        Checkpoint calldata b,
        bytes calldata signatureB
    ) external;
}
