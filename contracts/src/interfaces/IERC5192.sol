// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title ERC-5192: tokens that report when they cannot be transferred
/// @dev ERC-165 id 0xb45a3c0e.
interface IERC5192 {
    /// @notice A node registered with the token.
    event Locked(uint256 tokenId);
    /// @notice The token was minted, or its node is no longer registered.
    event Unlocked(uint256 tokenId);

    /// @notice Whether a transfer would revert. Reverts if the token does not exist.
    function locked(uint256 tokenId) external view returns (bool);
}
