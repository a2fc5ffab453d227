// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Certificates} from "./Certificates.sol";
import {ICheckpointViews} from "./interfaces/ICheckpointViews.sol";
import {ICheckpoints} from "./interfaces/ICheckpoints.sol";
import {IMandates} from "./interfaces/IMandates.sol";
import {INodeAccess} from "./interfaces/INodeAccess.sol";
import {IRoster} from "./interfaces/IRoster.sol";
import {Anchor, Checkpoint} from "./interfaces/MembershipTypes.sol";
import {TypedData} from "./libraries/TypedData.sol";

/// @title Reads the anchor, and checks signed checkpoints
/// @notice This is a part of `MembershipViews`. `Checkpoints` and other contracts call it.
abstract contract CheckpointViews is Certificates, ICheckpointViews {
    /// @inheritdoc ICheckpointViews
    function latestAnchor() external view returns (Anchor memory) {
        return _anchor;
    }

    /// @inheritdoc ICheckpointViews
    function requireCertified(
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external view {
        // There is no roster before a genesis, and so no quorum.
        require(_cluster.mandate != 0, IMandates.NotStarted());
        _requireNewest(checkpoint.beginning);
        _requireCertificate(TypedData.checkpointDigest(checkpoint), signerBitmap, signatures);
    }

    /// @inheritdoc ICheckpointViews
    function requireEquivocation(
        Checkpoint calldata a,
        bytes calldata signatureA,
        Checkpoint calldata b,
        bytes calldata signatureB
    ) external view returns (address signer) {
        // Different state hashes alone prove nothing: a newer version of an application may encode
        // the same state differently.
        require(
            a.beginning == b.beginning && a.index == b.index && a.logRoot != b.logRoot,
            ICheckpoints.NotEquivocation()
        );
        signer = TypedData.signerOf(TypedData.checkpointDigest(a), signatureA);
        address signerB = TypedData.signerOf(TypedData.checkpointDigest(b), signatureB);
        require(signer == signerB, ICheckpoints.SignersDiffer(signer, signerB));
        _requireConvictable(signer, a.beginning);
    }

    function _requireConvictable(address signer, bytes32 beginning) private view {
        Wallet storage wallet = _wallets[signer];
        uint256 tokenId = wallet.tokenId;
        require(tokenId != 0, IRoster.NotRegistered(signer));
        require(!_tokens[tokenId].revoked, IMandates.MemberRevoked(wallet.slot));
        require(!_isVoid(tokenId), INodeAccess.TokenVoid(tokenId));
        // A former member's key must not cost a buyer its token, or a later node its seat.
        require(
            _tokens[tokenId].generation == wallet.tokenGeneration,
            ICheckpoints.TokenPassedOn(tokenId)
        );
        require(_isLogName(beginning), ICheckpoints.UnknownLog(beginning));
    }

    /// @dev Accepts the newest beginning, or its hash together with an earlier one for a log that
    /// began there. So a signature under a log that a host made up is not valid here.
    function _requireNewest(bytes32 beginning) private view {
        bytes32[] storage beginnings = _beginnings();
        uint256 position = beginnings.length - 1;
        bytes32 newest = beginnings[position];
        if (beginning == newest || _isPairedWithEarlier(position, beginning)) return;
        revert ICheckpoints.StaleBeginning(beginning, newest);
    }

    /// @dev Whether `_requireNewest` accepts this name, or once did. Pairs are tried last and newest
    /// first, because their number is quadratic in the number of beginnings.
    function _isLogName(bytes32 name) private view returns (bool) {
        if (_isBeginning(name)) return true;
        for (uint256 i = _beginnings().length; i != 0; --i) {
            if (_isPairedWithEarlier(i - 1, name)) return true;
        }
        return false;
    }

    /// @dev Whether `name` is the hash of the beginning at this position and an earlier one.
    function _isPairedWithEarlier(uint256 position, bytes32 name) private view returns (bool) {
        bytes32[] storage beginnings = _beginnings();
        bytes32 later = beginnings[position];
        while (position != 0) {
            if (sha256(abi.encode(later, beginnings[--position])) == name) return true;
        }
        return false;
    }
}
