// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ICheckpointViews} from "./interfaces/ICheckpointViews.sol";
import {ICheckpoints} from "./interfaces/ICheckpoints.sol";
import {Anchor, Checkpoint} from "./interfaces/MembershipTypes.sol";
import {Roster} from "./Roster.sol";

/// @title Anchors checkpoints, and revokes members that sign conflicting ones
/// @dev The fallback function serves `CheckpointViews`.
abstract contract Checkpoints is Roster, ICheckpoints {
    /// @inheritdoc ICheckpoints
    function anchor(
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external {
        ICheckpointViews(address(this)).requireCertified(checkpoint, signerBitmap, signatures);
        (bytes32 beginning, uint64 index) = (checkpoint.beginning, checkpoint.index);
        (bytes32 logRoot, bytes32 stateHash) = (checkpoint.logRoot, checkpoint.stateHash);
        require(index > _anchor.index, AnchorNotNewer(index, _anchor.index));
        // Hosts can run two logs after a cold start: the new one, and that of processes which they
        // kept. The signers of each have checked only the anchor from before the cold start.
        bytes32 anchoredLog = _anchor.beginning;
        if (beginning != anchoredLog) {
            require(
                anchoredLog == 0 || _cluster.mayChangeLog, LogOvertaken(beginning, anchoredLog)
            );
            _cluster.mayChangeLog = false;
        }

        _anchor = Anchor(beginning, index, uint64(block.number), logRoot, stateHash);
        emit Anchored(beginning, index, logRoot, stateHash);
    }

    /// @inheritdoc ICheckpoints
    function reportEquivocation(
        Checkpoint calldata a,
        bytes calldata signatureA,
        Checkpoint calldata b,
        bytes calldata signatureB
    ) external {
        address signer = ICheckpointViews(address(this))
            .requireEquivocation(a, signatureA, b, signatureB);

        Wallet storage wallet = _wallets[signer];
        emit EquivocationProved(_cluster.mandate, wallet.slot, a.beginning, a.index, signer);
        _revoke(wallet.tokenId);
    }
}
