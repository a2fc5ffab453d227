// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {Certificates} from "./Certificates.sol";
import {ICheckpoints} from "./interfaces/ICheckpoints.sol";
import {IMandates} from "./interfaces/IMandates.sol";
import {Anchor, Checkpoint} from "./interfaces/MembershipTypes.sol";

/// @title Anchors checkpoints, and revokes members that sign conflicting ones
abstract contract Checkpoints is Certificates, ICheckpoints {
    Anchor internal _anchor;

    /// @inheritdoc ICheckpoints
    function anchor(
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external {
        requireCertified(checkpoint, signerBitmap, signatures);
        (bytes32 beginning, uint64 index) = (checkpoint.beginning, checkpoint.index);
        (bytes32 logRoot, bytes32 stateHash) = (checkpoint.logRoot, checkpoint.stateHash);
        require(index > _anchor.index, AnchorNotNewer(index, _anchor.index));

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
        // Different state hashes alone prove nothing: a newer version of an application may encode
        // the same state differently.
        require(
            a.beginning == b.beginning && a.index == b.index && a.logRoot != b.logRoot,
            NotEquivocation()
        );
        address signer = _signerOf(_checkpointDigest(a), signatureA);
        address signerB = _signerOf(_checkpointDigest(b), signatureB);
        require(signer == signerB, SignersDiffer(signer, signerB));
        Wallet memory wallet = _wallets[signer];
        uint256 tokenId = wallet.tokenId;
        require(tokenId != 0, NotRegistered(signer));
        require(!_tokens[tokenId].revoked, IMandates.MemberRevoked(wallet.slot));
        // A former member's key must not cost a buyer its token, or a later node its seat.
        require(_tokens[tokenId].generation == wallet.tokenGeneration, TokenPassedOn(tokenId));
        require(_isLogName(a.beginning), UnknownLog(a.beginning));

        emit EquivocationProved(_cluster.mandate, wallet.slot, a.beginning, a.index, signer);
        _revoke(tokenId);
    }

    /// @inheritdoc ICheckpoints
    function latestAnchor() external view returns (Anchor memory) {
        return _anchor;
    }

    /// @inheritdoc ICheckpoints
    function requireCertified(
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) public view {
        // There is no roster before mandate 1, and so no quorum.
        require(_cluster.mandate != 0, IMandates.NotStarted());
        _requireNewest(checkpoint.beginning);
        _requireCertificate(_checkpointDigest(checkpoint), signerBitmap, signatures);
    }

    /// @dev Accepts the newest beginning, or its hash together with an earlier one for a log that
    /// began there. So a signature under a log that a host made up is not valid here.
    function _requireNewest(bytes32 beginning) private view {
        uint256 position = _beginnings.length - 1;
        bytes32 newest = _beginnings[position];
        if (beginning == newest || _isPairedWithEarlier(position, beginning)) return;
        revert StaleBeginning(beginning, newest);
    }

    /// @dev Whether `_requireNewest` accepts this name, or once did. Pairs are tried last and newest
    /// first, because their number is quadratic in the number of beginnings.
    function _isLogName(bytes32 name) private view returns (bool) {
        if (_isBeginning(name)) return true;
        for (uint256 i = _beginnings.length; i != 0; --i) {
            if (_isPairedWithEarlier(i - 1, name)) return true;
        }
        return false;
    }

    /// @dev Whether `name` is the hash of the beginning at this position and an earlier one.
    function _isPairedWithEarlier(uint256 position, bytes32 name) private view returns (bool) {
        bytes32 later = _beginnings[position];
        while (position != 0) {
            if (sha256(abi.encode(later, _beginnings[--position])) == name) return true;
        }
        return false;
    }
}
