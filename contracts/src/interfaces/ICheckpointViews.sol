// SPDX-License-Identifier: Apache-2.0
pragma solidity ^0.8.27;

import {Anchor, Checkpoint} from "./MembershipTypes.sol";

/// @title The read-only functions that `CheckpointViews` implements
/// @notice Call them at the address of the membership contract, as that contract itself does.
interface ICheckpointViews {
    /// @notice The latest anchor; all zero if there is none.
    function latestAnchor() external view returns (Anchor memory);

    /// @notice Reverts unless a quorum of the present roster has signed the checkpoint since the
    /// last cold start.
    function requireCertified(
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external view;

    /// @notice Reverts unless `reportEquivocation` would accept this evidence.
    function requireEquivocation(
        Checkpoint calldata a,
        bytes calldata signatureA,
        Checkpoint calldata b,
        bytes calldata signatureB
    ) external view returns (address signer);
}
