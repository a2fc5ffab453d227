// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {KeyProof} from "../interfaces/MembershipTypes.sol";
import {Signatures} from "./Signatures.sol";

/// @title Checks dstack's key derivation: the signature chain from the KMS root to a node's key
/// @notice The KMS signs `"dstack-kms-issued:" + app id + app key`, or from app epoch 1 on
/// `"dstack-kms-issued-v2:" + app id + epoch + app key`. The app key signs
/// `purpose + ":" + hex(node key)`. Both are raw keccak256 messages over compressed keys, without
/// Ethereum's prefix. The purpose binds the instance, which the derivation path would not: dstack
/// does not sign the path.
library KmsSignatureChain {
    uint256 private constant PUBLIC_KEY_BYTES = 64;
    bytes16 private constant HEX_DIGITS = "0123456789abcdef";

    /// @notice A public key is uncompressed and without its leading 04: 64 bytes.
    error InvalidPublicKeyLength(uint256 length, uint256 expected);
    /// @notice The node key that the proof is about is not the caller's.
    error KeyNotCallers(address key, address caller);
    /// @notice The signature by the app key is malformed, or by another key, or over another
    /// purpose or node key. `signer` is zero if it is malformed.
    error InvalidAppSignature(address signer, address expected);
    /// @notice The signature by the KMS root is malformed, or by another root, or over another app
    /// or app key. `signer` is zero if it is malformed.
    error InvalidKmsSignature(address signer, address expected);

    /// @notice Reverts unless the proof's app key derived `caller`'s key for this instance. That is
    /// worthless unless the caller also checks the result of `recoverKmsRoot`.
    function requireDerivedKey(KeyProof calldata proof, address caller, bytes20 instanceId)
        internal
        pure
    {
        address key = _addressOf(proof.derivedPublicKey);
        require(key == caller, KeyNotCallers(key, caller));

        address appKey = _addressOf(proof.appPublicKey);
        address appSigner = Signatures.signerOf(
            appMessageHash(proof.derivedPublicKey, instanceId),
            proof.appSignature,
            Signatures.DSTACK_V
        );
        require(appSigner == appKey, InvalidAppSignature(appSigner, appKey));
    }

    /// @notice The root that signed the proof's app key, if it did so for this app and epoch; zero
    /// if that signature is malformed.
    function recoverKmsRoot(KeyProof calldata proof, address appId, uint32 appEpoch)
        internal
        pure
        returns (address)
    {
        return Signatures.signerOf(
            kmsMessageHash(proof.appPublicKey, appId, appEpoch),
            proof.kmsSignature,
            Signatures.DSTACK_V
        );
    }

    /// @notice The hash that the app key signs for a node key.
    function appMessageHash(bytes calldata derivedPublicKey, bytes20 instanceId)
        internal
        pure
        returns (bytes32)
    {
        // encodePacked: dstack's own format. All parts have fixed lengths.
        return keccak256(
            abi.encodePacked(
                "cluster-node:",
                _hex(abi.encodePacked(instanceId)),
                ":",
                _hex(_compress(derivedPublicKey))
            )
        );
    }

    /// @notice The hash that the KMS root signs for an app key.
    function kmsMessageHash(bytes calldata appPublicKey, address appId, uint32 appEpoch)
        internal
        pure
        returns (bytes32)
    {
        // encodePacked: dstack's own format. All parts have fixed lengths.
        bytes memory prefix = appEpoch == 0
            ? abi.encodePacked("dstack-kms-issued:", appId)
            : abi.encodePacked("dstack-kms-issued-v2:", appId, appEpoch);
        return keccak256(abi.encodePacked(prefix, _compress(appPublicKey)));
    }

    /// @dev Does not check that the point is on the curve: a point off the curve has no private
    /// key, so it can neither sign nor call.
    function _addressOf(bytes calldata publicKey) private pure returns (address) {
        require(
            publicKey.length == PUBLIC_KEY_BYTES,
            InvalidPublicKeyLength(publicKey.length, PUBLIC_KEY_BYTES)
        );
        return address(uint160(uint256(keccak256(publicKey))));
    }

    /// @dev SEC 1, 2.3.3: the parity of y in the first byte, then x.
    function _compress(bytes calldata publicKey) private pure returns (bytes memory) {
        bytes1 prefix = uint8(publicKey[63]) % 2 == 0 ? bytes1(0x02) : bytes1(0x03);
        return abi.encodePacked(prefix, publicKey[:32]);
    }

    function _hex(bytes memory data) private pure returns (bytes memory text) {
        text = new bytes(2 * data.length);
        // Unchecked: the positions are below the length of `text`.
        unchecked {
            for (uint256 i = 0; i < data.length; ++i) {
                uint8 value = uint8(data[i]);
                text[2 * i] = HEX_DIGITS[value >> 4];
                text[2 * i + 1] = HEX_DIGITS[value & 0x0f];
            }
        }
    }
}
