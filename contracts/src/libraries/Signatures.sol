// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ECDSA} from "@openzeppelin/contracts/utils/cryptography/ECDSA.sol";

/// @title Signatures of 65 bytes: r, s, v
library Signatures {
    uint256 internal constant SIGNATURE_BYTES = 65;
    /// The offset of v from the parity bit: 27 in Ethereum, 0 in dstack.
    uint8 internal constant ETHEREUM_V = 27;
    uint8 internal constant DSTACK_V = 0;

    /// @notice Recovers the signer of `messageHash`. Returns zero if the signature is malformed, or
    /// has a high s or a wrong v.
    function signerOf(bytes32 messageHash, bytes calldata signature, uint8 vOrigin)
        internal
        pure
        returns (address signer)
    {
        if (signature.length != SIGNATURE_BYTES) return address(0);
        uint8 v = uint8(signature[64]);
        // Unchecked: a v below the origin wraps around, and is refused like any other wrong one.
        unchecked {
            uint8 parity = v - vOrigin;
            if (parity > 1) return address(0);
            v = parity + ETHEREUM_V;
        }
        (signer,,) =
            ECDSA.tryRecover(messageHash, v, bytes32(signature[:32]), bytes32(signature[32:64]));
    }
}
