// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {KeyProof, NodeRecord} from "./MembershipTypes.sol";

/// @title The read-only functions that `RegistrationChecks` implements
/// @notice Call them at the address of the membership contract, as that contract itself does.
interface IRegistrationChecks {
    /// @notice Reverts unless the wallet may use this token and instance, the endpoints are well
    /// formed, and the proof leads from an allowed KMS root to the wallet.
    function requireRegistrable(
        address wallet,
        uint256 tokenId,
        NodeRecord calldata record,
        KeyProof calldata proof
    ) external view;

    /// @notice Reverts unless this can be the URL that clients use.
    function requireEndpoint(string calldata endpoint) external pure;

    /// @notice Reverts unless this can be the address that members dial.
    function requirePeerEndpoint(string calldata peerEndpoint) external pure;

    /// @notice The wallet that may register with the token: the assigned one, else the holder.
    function nodeWalletOf(uint256 tokenId) external view returns (address);
}
