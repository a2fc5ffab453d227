// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {EIP712} from "@openzeppelin/contracts/utils/cryptography/EIP712.sol";
import {ICheckpoints} from "./interfaces/ICheckpoints.sol";
import {IMandates} from "./interfaces/IMandates.sol";
import {Checkpoint} from "./interfaces/MembershipTypes.sol";
import {Signatures} from "./libraries/Signatures.sol";
import {SlotBitmap} from "./libraries/SlotBitmap.sol";
import {Roster} from "./Roster.sol";

/// @title Checks that a quorum of members signed a message
abstract contract Certificates is Roster, EIP712 {
    using SlotBitmap for uint256;

    bytes32 private constant CHECKPOINT_TYPEHASH =
        keccak256("Checkpoint(bytes32 beginning,uint64 index,bytes32 logRoot,bytes32 stateHash)");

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
                _signerOf(digest, signatures[offset:offset + Signatures.SIGNATURE_BYTES]);
            require(signer == _seats[slot].wallet, ICheckpoints.InvalidSignature(slot));
        }
    }

    /// @dev Returns zero, which is no member's wallet, if the signature is malformed or has a high
    /// s.
    function _signerOf(bytes32 digest, bytes calldata signature) internal pure returns (address) {
        return Signatures.signerOf(digest, signature, Signatures.ETHEREUM_V);
    }

    function _checkpointDigest(Checkpoint calldata checkpoint) internal view returns (bytes32) {
        return _hashTypedDataV4(keccak256(abi.encode(CHECKPOINT_TYPEHASH, checkpoint)));
    }
}
