// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ICheckpoints} from "./interfaces/ICheckpoints.sol";
import {IMandates} from "./interfaces/IMandates.sol";
import {Signatures} from "./libraries/Signatures.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";
import {TypedData} from "./libraries/TypedData.sol";
import {MembershipStorage} from "./MembershipStorage.sol";

/// @title Checks that a quorum of members signed a message
/// @dev `MembershipViews` uses this for checkpoints. The membership contract has its own copy, so
/// that an election needs no further call.
abstract contract Certificates is MembershipStorage {
    using SlotBitmap for uint256;

    /// @dev Reverts unless `signers` is a quorum and each of them signed. No member can count
    /// twice: it has one bit, and one signature at the position of its slot.
    function _requireCertificate(bytes32 digest, uint256 signers, bytes calldata signatures)
        internal
        view
    {
        uint256 strangers = signers & ~_activeSlots;
        require(strangers == 0, IMandates.NotActive(strangers.lowest()));
        uint256 revoked = signers & _revokedSlots;
        require(revoked == 0, IMandates.MemberRevoked(revoked.lowest()));
        uint256 signerCount = signers.count();
        uint256 quorum_ = _quorum();
        require(signerCount >= quorum_, ICheckpoints.QuorumNotReached(signerCount, quorum_));
        uint256 expectedLength = signerCount * Signatures.SIGNATURE_BYTES;
        require(
            signatures.length == expectedLength,
            ICheckpoints.WrongSignaturesLength(signatures.length, expectedLength)
        );

        for (uint256 offset = 0; offset < expectedLength; offset += Signatures.SIGNATURE_BYTES) {
            uint8 slot = signers.lowest();
            signers = signers.withoutLowest();
            address signer =
                TypedData.signerOf(digest, signatures[offset:offset + Signatures.SIGNATURE_BYTES]);
            require(signer == _seats[slot].wallet, ICheckpoints.InvalidSignature(slot));
        }
    }
}
