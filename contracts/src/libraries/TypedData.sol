// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {MessageHashUtils} from "@openzeppelin/contracts/utils/cryptography/MessageHashUtils.sol";
import {Checkpoint} from "../interfaces/MembershipTypes.sol";
import {Signatures} from "./Signatures.sol";

/// @title The EIP-712 domain in which members sign
/// @dev OpenZeppelin's `EIP712` would put `eip712Domain` and its strings into the membership
/// contract. With constants, that function can be in `MembershipViews`.
library TypedData {
    string internal constant NAME = "DstackMembershipNFT";
    /// @dev The membership contract's `VERSION`.
    string internal constant VERSION = "2";

    bytes32 private constant DOMAIN_TYPEHASH = keccak256(
        "EIP712Domain(string name,string version,uint256 chainId,address verifyingContract)"
    );
    bytes32 private constant CHECKPOINT_TYPEHASH =
        keccak256("Checkpoint(bytes32 beginning,uint64 index,bytes32 logRoot,bytes32 stateHash)");

    function digest(bytes32 structHash) internal view returns (bytes32) {
        bytes memory domain = abi.encode(
            DOMAIN_TYPEHASH,
            keccak256(bytes(NAME)),
            keccak256(bytes(VERSION)),
            block.chainid,
            address(this)
        );
        return MessageHashUtils.toTypedDataHash(keccak256(domain), structHash);
    }

    function checkpointDigest(Checkpoint calldata checkpoint) internal view returns (bytes32) {
        return digest(keccak256(abi.encode(CHECKPOINT_TYPEHASH, checkpoint)));
    }

    /// @notice Returns zero, which is no member's wallet, if the signature is malformed or has a
    /// high s.
    function signerOf(bytes32 digest_, bytes calldata signature) internal pure returns (address) {
        return Signatures.signerOf(digest_, signature, Signatures.ETHEREUM_V);
    }
}
